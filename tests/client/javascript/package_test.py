"""The npm package, as `run` has installed it into an empty project. The conformance suite has the clients' rules."""
import json
import re
import subprocess
import tarfile
import unittest
from pathlib import Path

from http_api import Cluster, SharedClusterTest
from nodes import TIMEOUT, free_address
from setting_cases import setting_cases

ROOT = Path(__file__).resolve().parents[3]
MODULES = ROOT / "build/js/node_modules"  # The project finds node-cron and Node's types here.
PROJECT = ROOT / "build/js/project"
# The class for programs that intercept their requests by replacing the global `fetch`.
WITH_FETCH = """class extends lockd.Client {
    constructor(options) { super({...options, fetch: (url, init) => globalThis.fetch(url, init)}); }
}"""


class Package(SharedClusterTest):
    def node(self, *words):
        done = subprocess.run(["node", *words], cwd=PROJECT, capture_output=True, text=True, timeout=3 * TIMEOUT)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        return done.stdout

    def run_program(self, program, cluster=None):
        urls = ", ".join(f"http://{address}/" for address in (cluster or self.cluster).apis)
        return self.node("--input-type=module", "-e", f"""
            import lockd from "lockd-client"; import assert from "node:assert/strict"; import {{once}} from "node:events";
            const Client = {WITH_FETCH if "globalThis.fetch =" in program else "lockd.Client"};
            const log = [], name = "{self.name}", urls = "{urls}";
            const client = new Client({{endpoints: urls, ttlMs: 60_000, timeoutMs: 60_000, log: (line) => log.push(line)}});
            {program}""")

    def guide(self):
        text = (ROOT / "docs/javascript.md").read_text().replace("127.0.0.1:7423", self.cluster.apis[0])
        return re.findall(r"(?s)```[jt]s\n(.*?)```", text)

    def test_endpoints_follow_the_common_grammar(self):
        cases = [(re.sub(r"[^,\s][^,]*", r"http://\g<0>", text), result) for text, result in setting_cases("endpoints")]
        self.node("--input-type=module", "-e", f"""
            import {{parseEndpoints}} from "./node_modules/lockd-client/connection.mjs"; import assert from "node:assert/strict";
            const address = (url) => `${{new URL(url).hostname}}:${{new URL(url).port || 7420}}`;
            for (const [text, result] of {json.dumps(cases)}) {{
              for (const given of [text, text.split(",")]) {{
                if (result === "refused") assert.throws(() => parseEndpoints(given), {{code: "invalid"}}, text);
                else assert.equal(parseEndpoints(given).map(address).join(), result);
              }}
            }}""")

    def test_a_port_without_a_host_is_skipped_with_a_warning(self) -> None:
        self.node("--input-type=module", "-e", f"""
            import {{connection}} from "./node_modules/lockd-client/connection.mjs"; import assert from "node:assert/strict";
            for (const [text, result] of {json.dumps(list(setting_cases("ports")))}) {{
              process.env.LOCKD_ENDPOINTS = text;
              const log = [];
              assert.equal(connection({{}}, (line) => log.push(line)).endpoints.join(), `http://${{result.replace(7420, 7423)}}`);
              assert.match(log[0], /a port without a host/);
            }}""")

    def test_the_guide_compiles_strictly_and_runs(self):
        (PROJECT / "guide.mts").write_text("".join(self.guide()[:-1]) + "// @ts-expect-error\n() => client.lock('x', {wait: 5});")
        self.node(MODULES / "typescript/bin/tsc", "--strict", "--target", "es2022", "--module", "node16", "--types", "node",
                  "--skipLibCheck", "guide.mts")
        self.assertRegex(self.node("guide.mjs"), r"^(page \d with token \d+\n){2}locked with token \d+\nfree \[\] 0\nthe leader is host-a:8080\n$")
        self.assertEqual(self.leader.holders("prices"), [])

    def test_the_promises_of_a_returned_array_are_part_of_the_work(self):
        self.run_program("""
            for (const form of ["withLock", "elect"]) {
              const seen = [], step = (lock) => new Promise((done) => setTimeout(() => done(seen.push(lock.held())), 200));
              const query = {then: () => assert.fail("a lazy query would run twice")};
              const result = await client[form](name, (lock) => [step(lock), query]);
              assert(result[0] instanceof Promise && result[1] === query);
              await assert.rejects(client[form](name, (lock) => [Promise.reject(new Error("first")), step(lock)]), /first/);
              assert.deepEqual(seen, [true, true]);
            }""")

    def test_a_returned_subclass_of_array_is_not_constructed_again(self):
        self.run_program("""
            class Rows extends Array {
              constructor(rows) { super(...rows); }
            }
            for (const form of ["withLock", "elect"]) {
              const rows = new Rows(["a", "b"]);
              assert.equal(await client[form](name, () => rows), rows);
              await assert.rejects(client[form](name, () => new Rows(["a", Promise.reject(new RangeError())])), RangeError);
            }
            assert(await client.once(name, () => new Rows(["a", "b"]), {period: "p", keepMs: 600_000}));""")

    def test_get_describes_free_held_and_delayed_locks(self):
        self.run_program("""
            const odd = name + "/é\\n";
            assert.deepEqual(await client.get(odd), {name: odd, status: "free", holders: [], waiters: 0, previous: "released"});
            await client.withLock(odd, async ({token}) => {
              const {status, holders: [{since, owner, ...rest}]} = await client.get(odd);
              assert.deepEqual([status, rest], ["held", {value: "ä\\n", token, mode: "permits", permits: 2, of: 3}]);
              assert(Math.abs(since - Date.now()) < 60_000 && owner.endsWith(`:${process.pid}`));
            }, {permits: 2, of: 3, value: "ä\\n", atLeastMs: 60_000});
            const {status, holders} = await client.get(odd);
            assert.deepEqual([status, holders], ["delayed", []]);
            await assert.rejects(client.lock([name, odd], {waitMs: 0}), {message: /^lock ".*", ".*é.*" is busy/});
            await assert.rejects(client.lock(odd, {waitMs: 0}), {code: "busy", message: /^lock ".*" is busy: .*delayed.*lockctl explain$/});""")

    def test_text_that_was_cut_inside_a_character_is_invalid(self):
        self.run_program("""
            const whole = name + String.fromCodePoint(0x1f512), cut = whole.slice(0, -1);
            const invalid = (what) => ({code: "invalid", message: new RegExp(`${what} must be valid Unicode`)});
            for (const method of ["get", "leader", "tryLock"]) await assert.rejects(client[method](cut), invalid("name"));
            await assert.rejects(client.tryLock(name, {value: cut}), invalid("value"));
            await assert.rejects(new Client({endpoints: urls, owner: cut}).tryLock(name), invalid("owner"));
            assert.equal((await client.withLock(whole, () => client.get(whole), {value: whole})).holders[0].value, whole);""")

    def test_an_outage_is_described_in_words_with_one_address(self):
        cluster = Cluster(self, 3)
        for node in 1, 2:
            cluster.kill(node)
        self.run_program(f"""
            for (const address of {cluster.apis[:2]}) {{
              const {{message}} = await new Client({{endpoints: `http://${{address}}`, timeoutMs: 8000}}).get("a").catch((error) => error);
              assert(!message.includes("{{") && message.split(address).length <= 2, message);
            }}""")

    def test_a_nested_reader_does_not_queue_behind_a_writer(self) -> None:
        self.run_program("""
            const {detach} = await import("lockd-client"), shared = {mode: "shared"};
            let writer;
            await client.withLock(name, async () => {
              for (const names of [name, [name, `${name}/other`]]) await client.withLock(names, () => {}, shared);
              writer = detach(() => client.withLock(name, () => {}));
              while ((await client.get(name)).waiters === 0);
              for (const names of [name, [name, `${name}/other`]]) {
                await assert.rejects(client.withLock(names, assert.fail, shared), {code: "deadlock"});
              }
            }, shared);
            await writer;""")

    def test_a_nested_request_still_waits_for_other_names_and_for_permits(self) -> None:
        self.run_program("""
            const parent = {name, mode: "intent-exclusive"}, child = {name: `${name}/child`}, permit = {name, of: 2};
            for (const [outer, inner, busy] of [[parent, [parent, child], child], [permit, permit, permit]]) {
              const rival = await client.lock(busy);
              await client.withLock(outer, async () => {
                const nested = client.withLock(inner, () => {});
                while ((await client.get(busy.name)).waiters === 0);
                await rival.release();
                await nested;
              });
            }""")

    def test_a_nested_request_in_another_mode_waits_for_a_rival(self) -> None:
        self.run_program("""
            const cases = [["shared", "update", "update"], ["intent-shared", "shared", "intent-exclusive"],
                           ["intent-shared", "intent-exclusive", "shared"]];
            for (const [outer, inner, other] of cases) {
              const rival = await client.lock(name, {mode: other});
              await client.withLock(name, () => Promise.all([client.withLock(name, () => {}, {mode: inner}), (async () => {
                while ((await client.get(name)).waiters === 0);
                await rival.release();
              })()]), {mode: outer});
            }""")

    def test_a_nested_request_in_an_incompatible_mode_is_a_deadlock(self) -> None:
        self.run_program("""
            const modes = ["exclusive", "shared", "update", "intent-shared", "intent-exclusive", "shared-intent-exclusive"];
            const all = [...modes.map((mode) => ({mode})), {permits: 1, of: 2}];
            for (const outer of all) {
              for (const inner of all) {
                await client.withLock(name, async () => {
                  const isBusy = await client.withLock(name, () => false, {...inner, waitMs: 0}).catch(() => true);
                  if (isBusy) await assert.rejects(client.lock(name, inner), {code: "deadlock"});
                }, outer);
              }
            }""")

    def test_endpoints_are_compared_unless_they_are_dead_or_name_no_cluster(self):
        self.run_program(f"""
            const [own, other, dead] = {[f"http://{it}" for it in (self.cluster.apis[0], Cluster(self, 1).apis[0], free_address(self))]};
            const send = fetch, create = (...endpoints) => new Client({{endpoints, timeoutMs: 60_000, log: assert.fail}});
            await create(dead, own).withLock(name, () => {{}});
            const late = create(own, other);
            globalThis.fetch = (url, init) => (url.startsWith(other) ? Promise.reject(new Error("down")) : send(url, init));
            await late.withLock(name, () => {{}});
            let failures = 2; // The other cluster appears while this one is briefly down.
            globalThis.fetch = (url, init) => (url.startsWith(own) && failures-- > 0 ? Promise.reject(new Error("down")) : send(url, init));
            await late.withLock(name, async (lock) => {{
              assert.equal((await client.leader(name)).token, lock.token);
              failures = 1;
            }});
            assert.equal(await client.leader(name), null);
            globalThis.fetch = (...words) => send(...words).then(({{body, status}}) => new Response(body, {{status}}));
            await create(own, other).withLock(name, () => {{}});""")

    def test_a_wrong_clock_costs_only_a_retry(self):
        self.run_program("""
            const {now} = Date, send = fetch, refusals = [];
            let isHidden = false;
            globalThis.fetch = async (...words) => {
              const response = await send(...words);
              if (response.status === 408) refusals.push(words[0]);
              return isHidden ? new Response(response.body, {status: response.status}) : response;
            };
            Date.now = () => now() - 3_600_000;
            for (let i = 0; i < 5; i++) await client.withLock(name, () => {});
            assert.equal(refusals.length, 1);
            isHidden = true; // A proxy removes the node's time.
            Date.now = () => 0;
            await client.withLock(name, () => {});
            assert.equal(refusals.length, 2);""")

    def test_once_repeats_an_unanswered_probe_unless_its_wait_is_over(self) -> None:
        self.run_program("""
            const tryLock = client.tryLock.bind(client), options = {period: "p", keepMs: 600_000};
            let outages = 2;
            client.tryLock = (...words) => outages-- > 0 ? Promise.reject({code: "unavailable"}) : tryLock(...words);
            await assert.rejects(client.once(name, () => {}, {...options, waitMs: 0}), {code: "unavailable"});
            assert.equal(await client.once(name, () => {}, options), true);""")

    def test_the_tarball_has_only_the_package_and_its_readme_runs(self) -> None:
        [tarball] = PROJECT.glob("*.tgz")
        with tarfile.open(tarball) as archive:
            names = {name.removeprefix("package/") for name in archive.getnames()}
        core = {f"core/{path.name}" for path in (ROOT / "client/javascript/core").iterdir()}
        self.assertEqual(names, {"LICENSE", "README.md", "package.json", "types.d.ts", "index.cjs", "index.mjs",
                                 "connection.mjs", "lockd.mjs", "once.mjs", "request.mjs", *core})
        version = json.loads(self.node("-p", 'JSON.stringify(require("lockd-client/package.json").version)'))
        self.assertIn(f"project(lockd VERSION {version}", (ROOT / "CMakeLists.txt").read_text())
        readme = (PROJECT / "node_modules/lockd-client/README.md").read_text().replace("127.0.0.1:7423", self.cluster.apis[0])
        self.assertNotIn("](", readme)
        [example] = re.findall(r"(?s)```js\n(.*?)```", readme)
        self.assertRegex(self.node("--input-type=module", "-e", example), r"^locked with token \d+\n$")

    def test_periods_follow_the_shared_table(self):
        rows = [line.split() for line in (ROOT / "tests/once/periods.txt").read_text().splitlines() if not line.startswith("#")]
        output = self.run_program(f"""
            const {{periodOf}} = await import("./node_modules/lockd-client/once.mjs");
            for (const [every, now] of {rows}) {{
              const {{key, age, keep}} = periodOf({{everyMs: Number(every)}}, Number(now));
              console.log(every, now, key, Math.max(0, -age), keep);
            }}""")
        self.assertEqual([line.split() for line in output.splitlines()], rows)

    def test_the_recipe_for_node_cron(self):
        recipe = self.guide()[-1]
        frequent = recipe.partition("\n")[2].replace("0 5 * * *", "* * * * * *").rstrip(";\n")
        output = self.run_program(f"let firings = 0; {recipe}{frequent}"
                                  '.on("execution:finished", () => ++firings === 3 && process.exit())', Cluster(self, 1))
        periods = re.findall(r"report for (\d{4}-\d\d-\d\d)\n", output)  # two at midnight
        self.assertTrue(periods)
        self.assertEqual(periods, sorted(set(periods)))

    def test_a_long_ttl_does_not_extend_a_wait_during_which_the_cluster_dies(self):
        cluster = Cluster(self, 1)
        self.run_program(f"""
            await client.lock(name);
            const waiter = new Client({{endpoints: "http://{cluster.apis[0]}", ttlMs: 3_600_000, log() {{}}}});
            const options = {{waitMs: 1000, signal: AbortSignal.timeout(60_000)}};
            const waits = [waiter.lock(name, options), waiter.once(name, assert.fail, {{...options, everyMs: 60_000}})];
            process.kill({cluster.nodes[0].pid}, "SIGKILL");
            await Promise.all(waits.map((wait) => assert.rejects(wait, {{code: "unavailable"}})));
            process.exit();""", cluster)

    def test_timeout_limits_a_try_and_a_read_and_the_process_then_exits(self):
        self.run_program(f"""
            const options = {{endpoints: "http://{free_address(self)}", ttlMs: 3_600_000}};
            assert.throws(() => new Client({{...options, timeoutMs: 0}}), {{code: "invalid", message: /timeoutMs/}});
            const hasty = new Client({{...options, timeoutMs: 200}});
            await assert.rejects(hasty.tryLock(name), {{code: "unavailable"}});
            await assert.rejects(hasty.leader(name), {{code: "unavailable"}});""")

    def test_a_release_during_an_outage_warns_after_the_timeout_and_lets_the_process_exit(self) -> None:
        """Neither the releases nor the undoing of a cancelled request may keep the process alive for the TTL of an hour."""
        # The second fault imitates a frozen node. With a real one, the fetch of Debian 12 can miss the abort.
        for fault in ('process.kill(pid, "SIGKILL")', "globalThis.fetch = (url, {signal}) => sleep(3_600_000, null, {signal})"):
            cluster = Cluster(self, 1)
            self.run_program(f"""
                const pid = {cluster.nodes[0].pid}, {{setTimeout: sleep}} = await import("node:timers/promises");
                const options = {{endpoints: "http://{cluster.apis[0]}", ttlMs: 3_600_000, timeoutMs: 3000}};
                const other = new Client({{...options, log: (line) => log.push(line)}});
                const second = await other.lock("second", {{waitMs: 60_000}});
                await other.withLock(name, () => {{ {fault}; }}, {{waitMs: 60_000}});
                await second.release();
                await assert.rejects(other.lock(name, {{atLeastMs: 1000, signal: AbortSignal.timeout(100)}}));
                assert.equal(log.filter((line) => /may stay locked.*no lockd node replied/.test(line)).length, 2);""", cluster)

    def test_a_period_key_that_would_never_change_is_refused(self) -> None:
        rows = [line.split() for line in (ROOT / "tests/once/period_keys.txt").read_text().splitlines() if not line.startswith("#")]
        self.run_program(f"""
            for (const [period, result] of {json.dumps(rows)}) {{
              const run = client.once(name, () => {{}}, {{period, keepMs: 600_000}});
              if (result === "accepted") assert(await run, period);
              else await assert.rejects(run, {{code: "invalid", message: new RegExp(result)}}, period);
            }}""")

    def test_a_period_key_with_the_part_of_a_marker_runs_with_one_warning(self) -> None:
        self.run_program("""
            const keys = ["undone/1", "done/1", "a/failed/1", "a/done/2"];
            for (const period of keys) {
              for (const isDue of [true, false]) assert.equal(await client.once(name, () => {}, {period, keepMs: 600_000}), isDue);
            }
            assert.deepEqual(log.map((line) => line.split('"')[1]), keys.slice(1, 3));
            assert.match(log.join(), /under another job/);""")

    def test_an_unconfirmed_resignation_is_logged(self) -> None:
        self.run_program("""
            const stop = new AbortController();
            await client.elect(name, () => {
              globalThis.fetch = async () => new Response("no leader", {status: 503});
              stop.abort();
            }, {signal: stop.signal});
            assert.match(log.join(), /may stay locked.*no leader/);""")

    def test_a_release_that_is_refused_is_logged(self) -> None:
        self.run_program("""
            await client.withLock(name, () => {
              globalThis.fetch = async () => new Response('{"error": "denied", "message": "not allowed"}', {status: 403});
            });
            assert.match(log.join(), /may stay locked.*not allowed/);""")

    def test_a_crowd_of_waiters_sends_few_requests_and_all_get_the_lock(self) -> None:
        self.run_program("""
            const {fetch} = globalThis, first = await client.lock(name), secrets = new Set();
            globalThis.fetch = (url, init) => (url.endsWith("/leases") && secrets.add(JSON.parse(init.body).secret), fetch(url, init));
            const crowd = Array.from({length: 100}, () => client.withLock(name, () => {}));
            assert.equal(await client.tryLock(name), null);
            assert.equal(secrets.size, 32 + 1);
            await assert.rejects(client.lock(name, {waitMs: 50}), {code: "busy"});
            await assert.rejects(client.lock(name, {signal: AbortSignal.timeout(50)}), {name: "TimeoutError"});
            await client.withLock(`${name}/other`, () => {});
            await first.release();
            await Promise.all(crowd);""")

    def test_a_crowd_can_share_a_lock_or_give_up_together(self) -> None:
        self.run_program("""
            const crowd = (options) => Array.from({length: 70}, () => client.lock(name, options));
            const readers = await Promise.all(crowd({mode: "shared"}));
            const ends = [new AbortController(), new AbortController()];
            (await import("node:events")).setMaxListeners(0, ...ends.map(({signal}) => signal));
            const [early, late] = ends.map(({signal}) => Promise.allSettled(crowd({signal}))), last = client.lock(name);
            ends[1].abort();
            await late;
            ends[0].abort();
            await early;
            await Promise.all(readers.map((lock) => lock.release()));
            await (await last).release();""")

    def test_a_cancelled_wait_is_undone_before_it_fails_so_that_the_program_may_exit(self) -> None:
        """The request gets no reply, and the lock is free when the client undoes it."""
        self.run_program("""
            const end = new AbortController(), answered = [];
            globalThis.fetch = async (url) => {
              if (url.endsWith("/leases") && !end.signal.aborted) throw end.abort();
              await new Promise(setImmediate);
              answered.push(url.split("/v1/")[1]);
              return new Response('{"lease": "l", "previous": "released"}');
            };
            await assert.rejects(client.lock(name, {signal: end.signal}), {name: "AbortError"});
            assert.deepEqual(answered.slice(-2), ["leases", "leases/release"]);""")

    def test_a_cancelled_wait_is_undone_at_a_live_node_and_without_waiting_for_an_outage(self) -> None:
        self.run_program("""
            const {setTimeout: sleep} = await import("node:timers/promises");
            // Cancels a wait at the node "a", while some nodes freeze. Returns the nodes that were asked to undo it.
            async function cancel(freezing, reason) {
              const end = new AbortController(), asked = [];
              globalThis.fetch = async (url, {body, signal}) => {
                const node = new URL(url).pathname[1];
                if (url.endsWith("/leases") && JSON.parse(body).wait_ms) end.abort(reason);
                else if (url.endsWith("/leases")) asked.push(node);
                if (end.signal.aborted && freezing.includes(node)) await sleep(3_600_000, null, {signal});
                return new Response('{"lease": "l", "previous": "released"}');
              };
              const pair = new Client({endpoints: ["http://127.0.0.1/a", "http://127.0.0.1/b"], ttlMs: 60_000, log() {}});
              await assert.rejects(pair.lock(name, {signal: end.signal}), reason);
              return asked.join();
            }
            // A pause of this process can end the search for a live node.
            for (let tries = 1; await cancel("a", new Error()) !== "b"; tries++) assert(tries < 5);
            // A lock's own signal has the code "lost", which must not look like the loss of this request.
            assert.doesNotMatch(await cancel("ab", Object.assign(new Error(), {code: "lost"})), /,.*,/);
            process.exit();""")

    def test_a_request_that_has_reached_no_node_is_not_undone(self) -> None:
        """The retries would keep the process alive."""
        self.run_program(f"""
            const {{fetch}} = globalThis, hasty = new Client({{endpoints: "http://{free_address(self)}", timeoutMs: 2000}});
            let error, isOver = false, late = 0;
            globalThis.fetch = (url, init) => (late += isOver, error ? Promise.reject(error) : fetch(url, init).catch((e) => {{ throw error = e; }}));
            await assert.rejects(hasty.tryLock(name), {{code: "unavailable"}});
            await assert.rejects(hasty.lock(name, {{signal: AbortSignal.timeout(200)}}), {{name: "TimeoutError"}});
            isOver = true;
            process.on("exit", () => assert.equal(late, 0));""")

    def test_fake_timers_do_not_stop_acquires(self) -> None:
        self.run_program("""
            (await import("node:timers/promises")).default.setImmediate = () => new Promise(() => {});
            for (let count = 0; count < 20; count++) await client.withLock(name, () => {});""")
        self.run_program("""
            (await import("node:timers/promises")).default.setTimeout = () => new Promise(() => {});
            (await import("node:timers")).default.setTimeout = () => {};
            Date.now = () => 1e12;
            await client.withLock(name, () => {});""")

    def test_names_and_values_mean_the_same_as_in_other_clients(self):
        texts = [self.name + text for text in ("out\\x64", "\\", "Å/../ +%\n😀")]
        python = self.binary_client("python")
        for text in texts:
            self.enterContext(python.lock(text, value=text))
        self.run_program("""
            for (const text of %s) {
              assert.equal(await client.tryLock(text), null);
              assert.equal((await client.leader(text)).value, text);
              assert.equal(await client.withLock(name, async () => (await client.leader(name)).value, {value: text}), text);
            }""" % json.dumps(texts))

    def test_only_an_exclusive_holder_is_a_leader(self):
        self.run_program("""
            assert.equal(await client.leader(name), null);
            assert.equal(await client.withLock(name, () => client.leader(name), {mode: "shared"}), null);
            await client.withLock(name, () => {}, {atLeastMs: 60_000});
            assert.equal(await client.leader(name), null);""")

    def test_wrong_arguments_are_refused_by_name(self):
        self.run_program("""
            for (const options of [{wait: 5}, {waitMs: NaN}, {waitMs: -1}, {maxHoldMs: NaN}, {atLeastMs: "5s"}, {mode: "x"}]) {
              await assert.rejects(client.tryLock(name, options), {code: "invalid", message: RegExp(Object.keys(options)[0])});
            }
            await assert.rejects(client.lock(name, {waitMs: "50"}), /'50'/);
            for (const names of [undefined, "", 5, [], [{name, of: NaN}]]) await assert.rejects(client.lock(names), {code: "invalid"});
            await assert.rejects(client.withLock(name, {}, assert.fail), /options come last/);
            for (const endpoints of [undefined, [], "node:7423"]) assert.throws(() => new Client({endpoints}), /URLs/);""")

    def test_a_long_wait_causes_no_error_status_and_confirms_its_grant(self):
        self.run_program("""
            const first = await client.lock(name), {fetch} = globalThis, statuses = [], ttls = [];
            globalThis.fetch = async (url, init) => {
              const response = await fetch(url, init);
              if (url.endsWith("/leases") && statuses.push(response.status) === 3) await first.release();
              ttls.push((await response.clone().json()).ttl_ms);
              return response;
            };
            await client.withLock(name, () => {});
            assert.deepEqual(new Set(statuses), new Set([202, 201]));
            assert.deepEqual([...new Set(ttls.filter(Boolean))], [10_000, 60_000]);""")

    def test_a_limit_does_not_end_a_wait_that_is_in_the_queue(self):
        self.run_program("""
            const first = await client.lock(name), {fetch} = globalThis;
            let isQueued = false;
            globalThis.fetch = async (url, init) => {
              if (!isQueued) return fetch(url, init).then((response) => (isQueued = response.status === 202, response));
              globalThis.fetch = fetch;
              first.release();
              return new Response('{"error": "limit"}', {status: 429});
            };
            await client.withLock(name, () => {});""")

    def test_a_wait_without_replies_logs_the_cause(self):
        self.run_program("""
            const {setTimeout, fetch} = globalThis, end = new AbortController();
            let warn, attempts = 0;
            globalThis.setTimeout = (run, ms, ...words) => (ms === 10_000 && (warn ??= run), setTimeout(run, ms, ...words));
            globalThis.fetch = (...words) => fetch(...words).finally(() => ++attempts === 5 && (warn(), end.abort()));
            const wrong = new Client({endpoints: "http://%s", ttlMs: 1000, log: (line) => log.push(line)});
            await assert.rejects(wrong.lock(name, {signal: end.signal}), {name: "AbortError"});
            assert.match(log.join(), /still waiting.*ECONNREFUSED/);""" % free_address(self))

    def test_a_crowd_of_waiters_logs_one_warning_and_a_later_crowd_another(self) -> None:
        self.run_program("""
            const {setTimeout} = globalThis;
            for (const count of [1, 2]) {
              const first = await client.lock(name), timers = [];
              globalThis.setTimeout = (run) => void timers.push(run);
              const crowd = Array.from({length: 5}, () => client.withLock(name, () => {}));
              globalThis.setTimeout = setTimeout;
              for (const run of timers) run();
              assert.equal(log.length, count);
              await Promise.all([first.release(), ...crowd]);
            }""")

    def test_the_warning_of_a_wait_names_this_client_only_while_it_has_a_hold_of_that_name(self) -> None:
        self.run_program("""
            const {setTimeout} = globalThis, shared = {mode: "shared"}, rival = await new Client({endpoints: urls}).lock(name, shared);
            for (const reader of [await client.lock(name, shared), await client.lock(name, shared)]) {
              await reader.release();
              let warn;
              globalThis.setTimeout = (run) => void (warn ??= run);
              const writer = client.tryLock(name);
              globalThis.setTimeout = setTimeout;
              warn();
              assert.equal(await writer, null);
              assert.deepEqual(log, [`lockd: still waiting for "${name}", which this client holds`]);
            }
            await rival.release();""")

    def test_the_options_apply_to_a_claim_without_a_kind_of_its_own(self):
        self.run_program("""
            assert.equal(await client.withLock([{name}], () => client.leader(name), {mode: "shared"}), null);
            assert(await client.withLock([{name, mode: "exclusive"}], () => client.leader(name), {of: 3}));""")

    def test_it_omits_the_confirmation_if_the_minimum_ttl_is_longer(self) -> None:
        cluster = Cluster(self, 1)
        cluster.ask("settings", "set", "session_ttl_ms_min=20000")
        self.run_program("assert(await client.withLock(name, (lock) => lock.held()));", cluster)

    def test_replies_that_name_no_cluster_are_logged_once(self) -> None:
        self.run_program("""
            const {fetch} = globalThis;
            await client.withLock(name, () => {});
            assert.deepEqual(log, []);
            globalThis.fetch = (...words) => fetch(...words).then(({body, status}) => new Response(body, {status}));
            for (const _ of [1, 2]) assert(await client.withLock(name, (lock) => lock.held()));
            assert.equal(log.length, 1);
            assert.match(log[0], /127.0.0.1.* lacks the header Lockd-Cluster.*proxy.*before 0.8.0.*upgrade the nodes/);""")

    def test_a_maximum_hold_that_is_over_at_once_ends_an_unlimited_wait(self):
        self.run_program('await assert.rejects(client.withLock(name, (lock) => lock.held() && once(lock.signal, "abort"),'
                         '{maxHoldMs: 1}), {code: "lost"});')

    def test_the_page_of_a_proxy_is_reported_with_its_status_and_retries_print_nothing(self):
        self.run_program("""
            globalThis.fetch = async () => new Response("<html>", {status: 403});
            const error = await new Client({endpoints: "http://127.0.0.1", ttlMs: 1000}).tryLock(name).catch((it) => it);
            assert.match(error.cause.message, /status 403/);
            let count = 0;
            globalThis.fetch = async () => new Response('{"holders": []}', {status: ++count < 15 ? 503 : 200});
            await client.leader(name);""")

    def test_a_refused_connection_does_not_hide_a_loss_at_the_release(self):
        self.run_program("""
            const lock = await client.lock(name), errors = [new TypeError("fetch failed", {cause: {code: "ECONNREFUSED"}})];
            globalThis.fetch = async () => errors.length ? Promise.reject(errors.pop()) : new Response('{"error": "lost"}', {status: 410});
            await assert.rejects(lock.release(), {code: "lost"});""")

    def test_once_outwaits_a_stale_probe_and_reports_a_loss_only_after_the_job(self):
        self.run_program("""
            const options = {period: "p", keepMs: 600_000}, probe = await client.lock(`${name}/done/p`, {mode: "shared"});
            assert(await client.once(name, () => setTimeout(probe.release, 300), options));
            await assert.rejects(client.once(name, assert.fail, {...options, period: "q", maxHoldMs: 1}), {code: "unavailable"});""")

    def test_once_marks_the_period_although_the_release_of_its_probe_is_lost(self) -> None:
        self.run_program("""
            const {fetch} = globalThis, options = {period: "p", keepMs: 600_000};
            const hasty = new Client({endpoints: ENDPOINT, ttlMs: 60_000, timeoutMs: 3000, log: () => {}});
            let probe;
            globalThis.fetch = async (url, init) => {
              const {lease} = JSON.parse(init.body);
              if (url.endsWith("/release") && lease === (probe ??= lease)) throw new TypeError("fetch failed");
              return fetch(url, init);
            };
            assert(await hasty.once(name, () => {}, options));
            assert(!await hasty.once(name, assert.fail, options));""".replace("ENDPOINT", f'"http://{self.cluster.apis[0]}"'))

    def test_once_marks_the_period_although_its_probe_outlasts_a_restart_of_the_cluster(self) -> None:
        """The probe does not age while the cluster is down, so it is still there when the first wait for the marker ends."""
        self.run_program("""
            const {fetch} = globalThis, options = {period: "p", keepMs: 600_000};
            const probe = await client.lock(`${name}/done/p`, {mode: "shared"});
            globalThis.fetch = (url, init) => {
              const body = JSON.parse(init.body);
              if (!body.at_least_ms) return fetch(url, init);
              globalThis.fetch = fetch;
              return fetch(url, {...init, body: JSON.stringify({...body, wait_ms: 0, poll_ms: undefined})}).finally(probe.release);
            };
            assert(await client.once(name, () => {}, options));
            assert(!await client.once(name, assert.fail, options));""")

    def test_once_does_not_wait_for_the_end_of_a_marker_that_another_replica_has_written(self) -> None:
        self.run_program("""
            const {fetch} = globalThis, mark = () => client.withLock(`${name}/done/p`, () => {}, {atLeastMs: 600_000});
            globalThis.fetch = (url, init) => fetch(url, {...init, body: init.body?.replace(/"wait_ms":\\d+/, '"wait_ms":1')});
            await assert.rejects(client.once(name, mark, {period: "p", keepMs: 600_000}), {code: "lost", message: /not marked/});""")

    def test_a_generator_does_not_count_as_work(self) -> None:
        self.run_program("""
            const options = {period: "p", keepMs: 600_000}, refusal = {code: "invalid", message: /generator/};
            for (const generate of [function* () {}, async function* () {}]) {
              await assert.rejects(client.once(name, generate, options), refusal);
              await assert.rejects(client.once(name, async () => generate(), options), refusal);
              for (const work of [generate, () => generate(), () => [1, generate()], () => [Promise.resolve(generate())]]) {
                await assert.rejects(client.withLock(name, work), refusal);
                await assert.rejects(client.elect(name, work), refusal);
              }
              assert((await client.withLock(name, () => ({rows: generate()}))).rows.next);
            }
            assert(await client.once(name, () => {}, options));""")

    def test_once_awaits_a_returned_array_of_promises(self) -> None:
        self.run_program("""
            const options = {period: "p", keepMs: 600_000}, {setTimeout: sleep} = await import("node:timers/promises");
            const fail = async (ms) => { await sleep(ms); throw new RangeError(); };
            await assert.rejects(client.once(name, () => [10, 20].map(fail), options), RangeError);
            assert(await client.once(name, () => [sleep(10)], options));""")

    def test_once_runs_a_lazy_query_in_a_returned_array_only_once(self) -> None:
        self.run_program("""
            let runs = 0;
            assert(await client.once(name, () => [{then: (done) => done(++runs)}], {period: "p", keepMs: 600_000}));
            assert.equal(runs, 1);""")

    def test_a_killed_standby_does_not_delay_the_next_leader(self) -> None:
        """Its request is made to outlast the test, so only a withdrawal can remove it."""
        for caller in (self.leader, self.follower):
            term = caller.hold(name=self.name)
            standby = self.enterContext(subprocess.Popen(["node", "-e", f"""
                const {{Client}} = require("lockd-client"), times = {{ttl_ms: 600_000, poll_ms: 600_000}};
                const stretch = (url, init) => fetch(url, {{...init, body: JSON.stringify({{...JSON.parse(init.body), ...times}})}});
                new Client({{endpoints: "http://{caller.address}", owner: "standby", fetch: stretch}}).elect("{self.name}", () => {{}});"""], cwd=PROJECT))
            self.addCleanup(standby.kill)
            self.expect_soon(lambda: self.other.queue(self.name), ["standby"])
            standby.kill()
            self.expect_soon(lambda: self.other.queue(self.name), [])
            self.other.queue_up(self.name, "next")
            self.expect(caller.release(term), "200")
            self.assertEqual(self.other.holders(self.name), ["next"])
            self.name += "x"

    def test_a_signal_ends_a_term_and_a_campaign(self):
        self.run_program("""
            const end = new AbortController(), {signal} = end;
            assert(await client.elect(name, (lock, stop) => (end.abort(), stop.aborted && lock.held()), {signal}));
            await assert.rejects(client.elect(name, assert.fail, {signal}), {name: "AbortError"});
            await assert.rejects(client.elect(name, () => { throw new RangeError(); }), RangeError);
            assert.deepEqual(log, []);""")

    def test_the_error_of_a_lost_term_is_logged_unless_it_is_the_loss(self) -> None:
        self.run_program("""
            const {setTimeout: sleep} = await import("node:timers/promises");
            const terms = [(stop) => sleep(60_000, null, {signal: stop}), (stop) => once(stop, "abort").then(() => stop.throwIfAborted()),
                           (stop) => once(stop, "abort").then(() => Promise.reject(new RangeError("disk full"))), () => {}];
            await client.elect(name, (lock, stop) => terms.shift()(stop), {maxHoldMs: 1000});
            assert.match(log.filter((line) => !line.includes("lockd: lost")).join("|"), /^[^|]*RangeError: disk full[^|]*$/);""")

    def test_a_request_that_is_cancelled_at_the_grant_keeps_the_record_of_a_crash(self) -> None:
        self.run_program("""
            await once((await client.lock(name, {maxHoldMs: 1000})).signal, "abort");
            const {fetch} = globalThis;
            for (const isReplyLost of [false, true]) {
              const end = new AbortController();
              globalThis.fetch = async (url, init) => {
                const response = await fetch(url, init);
                if (isReplyLost ? response.status !== 201 : !url.endsWith("/renew")) return response;
                globalThis.fetch = fetch;
                end.abort();
                throw end.signal.reason;
              };
              await assert.rejects(client.elect(name, assert.fail, {signal: end.signal}), {name: "AbortError"});
            }
            assert.equal(await client.withLock(name, (lock) => lock.previous), "max_hold");""")


unittest.main()
