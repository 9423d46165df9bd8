"""What the JavaScript example promises beyond the conformance scenarios. It needs Node.js."""
import shutil
import signal
import socket
import subprocess
import unittest
from pathlib import Path

from http_api import Cluster, SharedClusterTest
from nodes import TIMEOUT, free_address

EXAMPLE = Path(__file__).resolve().parents[3] / "client/examples/javascript/lockd.mjs"
TWO_ADDRESSES = """
    import dns from "node:dns";
    const {lookup} = dns, addresses = ["127.0.0.2", "127.0.0.1"].map((address) => ({address, family: 4}));
    dns.lookup = (host, options, done) => host === "lockd.test" && options.all
      ? setImmediate(done, null, addresses) : lookup(host.replace("lockd.test", addresses[0].address), options, done);"""

# `changePauses(change)` makes each pause of the client last `change(ms)`. If given, `onEnd(ms)` is called when one has passed.
CHANGE_PAUSES = """
    import timers from "node:timers";
    import promises, {setTimeout as changeableSleep} from "node:timers/promises";
    import {syncBuiltinESMExports} from "node:module";
    const sleep = changeableSleep;
    function changePauses(change, onEnd) {
      timers.setTimeout = (run, ms) => setTimeout(() => (onEnd?.(ms), run()), change(ms));
      promises.setTimeout = (ms, ...words) => sleep(change(ms), ...words).then(() => void onEnd?.(ms));
      syncBuiltinESMExports();
    }"""


class Example(SharedClusterTest):
    def start(self, program, ttl_ms=60_000, endpoints=()):
        """Runs a program that can use `withLock`, `call`, `cluster`, `name`, `once`, `os`, `setClocks` and `assert`."""
        urls = [f"http://{address}" for address in endpoints or self.cluster.apis]
        copy = Path(shutil.copy(EXAMPLE, self.cluster.folder))
        head = (f'import {{call, withLock}} from "{copy.as_uri()}"; import assert from "node:assert/strict";'
                'import {once} from "node:events"; import os from "node:os";'
                'const setClocks = (now) => { os.uptime = () => now() / 1000; Date.now = now;'
                '  Object.defineProperty(performance, "now", {value: now}); };'
                f'const cluster = {{endpoints: {urls}, ttl_ms: {ttl_ms}}}, name = "{self.name}";')
        process = self.enterContext(subprocess.Popen(["node", "--input-type=module", "-e", head + program], text=True,
                                                     stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        """The program must exit by itself, long before a TTL of a minute, and without a warning."""
        self.assertEqual((process.communicate(timeout=TIMEOUT / 2)[0], process.returncode), ("", 0))

    def test_results_and_exceptions_pass_through_and_the_lock_is_released(self):
        self.finish(self.start("""
            const lock = await withLock(cluster, {name}, async (lock) => {
              await assert.rejects(withLock(cluster, {name, wait_ms: 50}, assert.fail), {code: "busy"});
              assert(lock.held() && !lock.signal.aborted);
              return lock;
            });
            assert(!lock.held() && lock.signal.aborted);
            await assert.rejects(withLock(cluster, {name}, () => { throw new RangeError(); }), RangeError);
            await assert.rejects(withLock(cluster, {name, mode: "wrong"}, assert.fail), {code: "invalid", message: /mode/});
            await assert.rejects(withLock({endpoints: cluster.endpoints}, {name}, assert.fail), /ttl_ms/);
            assert(BigInt(await withLock(cluster, {name}, ({token}) => token)) > BigInt(lock.token));
        """, endpoints=[free_address(self), *self.cluster.apis]))
        self.assertEqual(self.leader.holders(self.name), [])

    def test_an_unreachable_cluster_is_reported_with_its_cause(self):
        self.finish(self.start("""
            const error = await withLock(cluster, {name}, assert.fail).catch((error) => error);
            assert.deepEqual([error.code, error.cause.cause.code], ["unavailable", "ECONNREFUSED"]);
        """, ttl_ms=2000, endpoints=[free_address(self)]))

    def test_the_signal_reports_a_loss_without_the_network(self):
        cluster = Cluster(self, 1)
        process = self.start("""
            await assert.rejects(withLock(cluster, {name}, async (lock) => {
              console.log("held");
              await once(lock.signal, "abort");
              assert(!lock.held());
            }), {code: "lost"});
        """, ttl_ms=2000, endpoints=cluster.apis)
        self.assertEqual(process.stdout.readline(), "held\n")
        cluster.nodes[0].send_signal(signal.SIGSTOP)
        self.finish(process)

    def test_a_fetch_with_a_cache_is_told_to_store_nothing_and_sees_no_request_twice(self) -> None:
        self.finish(self.start("""
            const keys = new Set(), modes = new Set();
            globalThis.fetch = async (url, {headers, body, cache}) => {
              keys.add(JSON.stringify([url, [...headers], body]));
              modes.add(cache);
              return new Response("{}");
            };
            for (const body of [{lease: "x"}, {lease: "x"}, undefined, undefined]) await call(cluster, "path", body, 60_000);
            assert.deepEqual([keys.size, ...modes], [4, "no-store"]);
        """))

    def test_the_refusal_of_a_proxy_is_not_a_renewal(self):
        self.finish(self.start("""
            await assert.rejects(withLock(cluster, {name}, async (lock) => {
              globalThis.fetch = async () => new Response('{"message": "slow down"}', {status: 429});
              await once(lock.signal, "abort");
            }), {code: "lost"});
        """, ttl_ms=4000))

    def test_a_renewal_is_repeated_after_the_refusal_of_one_node_or_proxy_but_an_acquire_reports_a_limit(self):
        self.finish(self.start("""
            const {fetch} = globalThis, refusals = [404, 408, 421, 429];
            await withLock(cluster, {name}, (lock) => new Promise((resolve) => {
              lock.signal.onabort = resolve;
              globalThis.fetch = async (url, init) => refusals.length > 0
                ? new Response("{}", {status: refusals.pop()}) : fetch(url, init).finally(resolve);
            }));
            globalThis.fetch = async () => new Response('{"error": "limit"}', {status: 429});
            await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "limit"});
        """, ttl_ms=12_000))

    def test_a_renewal_outlasts_four_attempts_that_get_no_response(self):
        """Behind a load balancer, each attempt can reach the same frozen node. The TTL is the default."""
        self.finish(self.start("""
            const {fetch} = globalThis;
            let attempts = 0;
            await withLock(cluster, {name}, (lock) => new Promise((resolve) => {
              lock.signal.onabort = resolve;
              globalThis.fetch = (url, init) => ++attempts <= 4 ? new Promise(() => {}) : fetch(url, init).finally(resolve);
            }));
        """, ttl_ms=10_000))

    def test_a_crowd_of_renewals_is_repeated_less_often_until_any_node_responds(self):
        """Each further attempt opens a connection, and the TLS handshakes would delay the responses when an outage ends."""
        self.finish(self.start(CHANGE_PAUSES + """
            const pauses = [];
            changePauses((ms) => pauses.push(ms) && ms / 100);
            setClocks(() => 0);
            for (let outage = 0; outage < 2; outage++) {
              globalThis.fetch = () => new Promise(() => {});
              pauses.length = 0;
              const renewals = Array.from({length: 16}, () => call(cluster, "leases/renew", {lease: "x"}, 9000));
              while (pauses.length < 32) await sleep(1);
              assert.deepEqual([pauses[0], pauses[15], pauses[31]], [500, 1600, 2000]);
              globalThis.fetch = async () => new Response("{}");
              await Promise.all(renewals);
            }
        """, ttl_ms=10_000))

    def test_a_renewal_is_not_repeated_while_it_takes_as_long_as_usual(self) -> None:
        """At round trips of 100 ms, a follower needs 0.7 s, because it first dials the leader."""
        self.finish(self.start(CHANGE_PAUSES + """
            const pauses = [];
            let time = 0;
            setClocks(() => time);
            changePauses((ms) => pauses.push(ms) && 60_000);
            for (const duration of [700, 5000, 10, 10]) {
              globalThis.fetch = () => sleep(1).then(() => (time += duration, new Response("{}")));
              await call(cluster, "leases/renew", {lease: "x"}, 9000);
            }
            assert.deepEqual(pauses, [500, 1000, 1000, 500]);
        """, ttl_ms=10_000))

    def test_a_renewal_overtakes_a_crowd_of_requests_for_different_locks(self) -> None:
        self.finish(self.start("""
            let sent = 0;
            globalThis.fetch = async (url) => {
              await new Promise(setImmediate);
              return url.endsWith("/renew") ? new Response("{}") : (sent++, new Response('{"error": "busy"}', {status: 409}));
            };
            const crowd = Array.from({length: 600}, (_, index) =>
              assert.rejects(withLock(cluster, {name: `${name}/${index}`, wait_ms: -1}, assert.fail), {code: "busy"}));
            await new Promise(setImmediate);
            await call(cluster, "leases/renew", {lease: "x"}, 60_000);
            assert(sent < 100, `${sent} requests came first`);
            await Promise.all(crowd);
        """, endpoints=self.cluster.apis[:1]))

    def test_a_lock_survives_an_outage_of_six_seconds_that_begins_with_a_renewal(self):
        """After 3 s of silence, TCP can take as long again to resend. Only the timers and the outage move the clocks."""
        self.finish(self.start(CHANGE_PAUSES + """
            const {fetch} = globalThis;
            let time = 0;
            setClocks(() => time);
            changePauses((ms) => ms, (ms) => (time += ms));
            await withLock(cluster, {name}, (lock) => new Promise((resolve) => {
              lock.signal.onabort = resolve;
              globalThis.fetch = async () => {
                time += 6400;
                globalThis.fetch = (url, init) => (resolve(), fetch(url, init));
                return new Response('{"ttl_ms": 10000}');
              };
            }));
        """, ttl_ms=10_000))

    def test_a_wait_is_repeated_before_fetch_hangs_up(self):
        """The program makes every timer a thousand times as fast. fetch hangs up after 300 s without a response."""
        self.finish(self.start(CHANGE_PAUSES + """
            const pauses = [];
            changePauses((ms) => pauses.push(ms) && ms / 1000);
            globalThis.fetch = async () => pauses.length > 0
              ? new Response('{"error": "busy"}', {status: 409}) : new Promise(() => {});
            await assert.rejects(withLock(cluster, {name, wait_ms: -1}, assert.fail), {code: "busy"});
            assert.equal(pauses[0], 4000);
        """, ttl_ms=1_800_000, endpoints=self.cluster.apis[:1]))

    def test_a_new_client_sends_its_acquire_only_to_a_node_that_has_responded(self):
        self.finish(self.start("""
            const {fetch} = globalThis, ignored = [], served = [];
            globalThis.fetch = (url, init) => url.startsWith(`${cluster.endpoints[0]}/`)
              ? new Promise(() => ignored.push(init.method)) : (served.push(init.method), fetch(url, init));
            await withLock(cluster, {name, wait_ms: -1}, () => {});
            assert.deepEqual(ignored, ["GET"]);
            served.length = 0;
            await withLock(cluster, {name}, () => {});
            assert(!served.includes("GET"));
        """))

    def test_a_lock_is_acquired_renewed_and_released_although_the_first_address_of_the_name_is_frozen(self):
        cluster = Cluster(self, 1, "--http-hosts=lockd.test")
        port = int(cluster.apis[0].split(":")[1])
        self.enterContext(socket.create_server(("127.0.0.2", port)))
        self.finish(self.start(TWO_ADDRESSES + """
            await withLock(cluster, {name}, (lock) => once(AbortSignal.timeout(cluster.ttl_ms), "abort"));
        """, ttl_ms=10_000, endpoints=[f"lockd.test:{port}"]))
        self.assertEqual(self.caller(cluster, 0).holders(self.name), [])

    def test_another_address_gets_the_same_headers_and_its_refusal_is_not_final(self):
        """The caller's own fetch may add credentials, which a request to another address lacks."""
        self.finish(self.start(TWO_ADDRESSES + """
            import {createServer} from "node:http";
            const seen = [], proxy = createServer(({headers}, response) => {
              response.writeHead(seen.push([headers.host, headers["x-caller"]]) === 1 ? 401 : 403).end('{"error": "denied"}');
            });
            await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
            const host = `lockd.test:${proxy.address().port}`, init = {headers: {"X-Caller": "shop"}};
            globalThis.fetch = async () => new Response('{"error": "busy"}', {status: seen.length < 2 ? 503 : 409});
            await assert.rejects(withLock({...cluster, endpoints: [`http://${host}`], init}, {name}, assert.fail), {code: "busy"});
            assert.deepEqual(seen.slice(0, 2), [[host, "shop"], [host, "shop"]]);
        """))

    def test_a_wrong_request_is_refused_at_once(self):
        self.finish(self.start("""
            for (const [key, values] of Object.entries({ttl_ms: [5000], secret: ["x"], wait_ms: ["5s", NaN, null, -2]})) {
              for (const value of values) {
                await assert.rejects(withLock(cluster, {name, [key]: value}, assert.fail),
                                     {name: "TypeError", message: RegExp(key)});
              }
            }
        """))

    def test_a_call_that_is_already_cancelled_sends_nothing(self):
        self.finish(self.start("""
            let requests = 0;
            globalThis.fetch = async () => { requests++; return new Response("{}", {status: 400}); };
            await assert.rejects(withLock(cluster, {name}, assert.fail, AbortSignal.abort()), {name: "AbortError"});
            assert.equal(requests, 0);
        """))

    def test_a_lease_whose_first_renewal_is_refused_is_released(self):
        self.finish(self.start("""
            const {fetch} = globalThis, refusals = ["denied", "lost"];
            globalThis.fetch = async (url, init) => url.endsWith("/renew") && refusals.length > 0
              ? new Response(JSON.stringify({error: refusals.pop()}), {status: 400}) : fetch(url, init);
            await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "denied"});
        """))
        self.assertEqual(self.leader.holders(self.name), [])

    def test_a_grant_that_is_old_when_it_arrives_is_renewed_before_the_work(self) -> None:
        self.finish(self.start("""
            const {fetch} = globalThis, paths = [];
            let time = Date.now() + 60_000; // No acquire arrives too late.
            setClocks(() => time);
            globalThis.fetch = (url, init) => fetch(url, init).finally(() => paths.push(url.split("/v1/")[1]) === 1 && (time += 2500));
            await withLock(cluster, {name}, () => assert.deepEqual(paths, ["leases", "leases/renew"]));
        """, ttl_ms=10_000, endpoints=self.cluster.apis[:1]))

    def test_a_grant_that_its_maximum_hold_limits_is_renewed_before_the_work(self) -> None:
        """Otherwise the wait would count against the maximum hold, which starts only with the grant."""
        self.finish(self.start("""
            const {fetch} = globalThis, paths = [], time = Date.now() + 60_000;
            setClocks(() => time);
            globalThis.fetch = (url, init) => (paths.push(url.split("/v1/")[1]), fetch(url, init));
            await withLock(cluster, {name, max_hold_ms: 9000}, () => assert.deepEqual(paths, ["leases", "leases/renew"]));
        """, ttl_ms=10_000, endpoints=self.cluster.apis[:1]))

    def test_a_lease_is_renewed_until_its_maximum_hold_ends(self) -> None:
        self.finish(self.start("""
            const error = await withLock(cluster, {name, max_hold_ms: 8000}, async (lock) => {
              await once(AbortSignal.timeout(cluster.ttl_ms + 500), "abort");
              await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "busy"});
              assert(lock.held());
              await once(lock.signal, "abort");
            }).catch((error) => error);
            assert.equal(error.code, "lost", error.stack);
            assert.equal(error.cause, "the maximum hold time has passed");
        """, ttl_ms=4000))

    def test_an_uptime_in_whole_seconds_neither_ends_a_lease_nor_hides_a_sleep(self) -> None:
        """Node.js has such an uptime if it cannot read /proc/uptime. The holder may use 8,550 ms of this TTL."""
        self.finish(self.start("""
            let time = 0, asleep = 0;
            setClocks(() => time);
            os.uptime = () => Math.floor((time + asleep + 999) / 1000);
            Date.now = () => time + asleep;
            await assert.rejects(withLock(cluster, {name}, (lock) => {
              time = 8100;
              assert(lock.held());
            }).then(() => withLock(cluster, {name}, (lock) => {
              asleep = 8600;
              assert(!lock.held());
            })), (error) => error.code === "lost" && asleep > 0);
        """, ttl_ms=9500, endpoints=self.cluster.apis[:1]))

    def test_a_release_stops_waiting_and_succeeds_after_the_outage(self) -> None:
        """Timers are ten times as fast, and each attempt takes 5 s. The TTL is an hour."""
        self.finish(self.start(CHANGE_PAUSES + """
            const {fetch} = globalThis, {uptime} = os;
            let skipped = 0;
            os.uptime = () => uptime() + skipped / 1000;
            await withLock(cluster, {name}, () => {
              changePauses((ms) => ms / 10);
              globalThis.fetch = async () => (skipped += 5000, new Response("", {status: 503}));
            });
            assert(skipped <= 15_000);
            globalThis.fetch = fetch;
            await withLock(cluster, {name, wait_ms: -1}, () => {});
        """, ttl_ms=3_600_000))

    def test_a_release_in_the_background_does_not_wait_for_the_next_turn_of_fetch(self) -> None:
        """The steady clock stands still, so that turn never comes. Each attempt with fetch takes 5 s."""
        self.finish(self.start("""
            import timers from "node:timers/promises";
            import {syncBuiltinESMExports} from "node:module";
            const {fetch} = globalThis, {setTimeout} = timers, pauses = [];
            let skipped = 0;
            setClocks(() => 0);
            os.uptime = () => skipped / 1000;
            await withLock(cluster, {name}, () => {
              timers.setTimeout = (ms, value, options) => (options?.ref === false && pauses.push(ms), setTimeout(ms, value, options));
              syncBuiltinESMExports();
              globalThis.fetch = async () => (skipped += 5000, new Response("", {status: 503}));
            });
            await setTimeout(1);
            assert.deepEqual(pauses, [3000]);
            while ((await (await fetch(`${cluster.endpoints[0]}/v1/locks/${name}`)).json()).status !== "free") await setTimeout(100);
        """, ttl_ms=3_600_000))

    def test_releases_outlast_the_ttl_and_share_one_retry_during_the_outage(self) -> None:
        """Each failed attempt takes 5 s. The cluster gets a TTL of an hour, as if its time stood still."""
        self.finish(self.start("""
            import {setTimeout} from "node:timers/promises";
            const {uptime} = os, names = [1, 2, 3].map((number) => name + number), retries = [];
            let skipped = 0, holders = 0;
            os.uptime = () => uptime() + skipped / 1000;
            cluster.send = async (url, init) => {
              if (!url.endsWith("/release") || retries.length === 2) return fetch(url, {...init, body: init.body?.replace(":10000,", ":3600000,")});
              if (init.isDirect) retries.push(performance.now());
              skipped += 5000;
              return new Response("", {status: 503});
            };
            await Promise.allSettled(names.map((name) => withLock(cluster, {name}, async () => {
              for (holders++; holders < names.length;) await setTimeout(10);
            })));
            for (const name of names) {
              while ((await call(cluster, `locks/${name}`, undefined, Infinity)).status !== "free") await setTimeout(100);
            }
            assert(retries[1] - retries[0] > 50, "two releases have retried together");
        """, ttl_ms=10_000))

    def test_a_release_that_keeps_failing_does_not_starve_another(self) -> None:
        """Only failed releases advance the clock, which always stands 50 ms before a round of retries."""
        self.finish(self.start("""
            import {setTimeout} from "node:timers/promises";
            const leases = new Set(), outage = new AbortController(), bothSent = once(outage.signal, "abort");
            let now = 2950, stuck, rounds = 0, isOtherReleased = false;
            setClocks(() => now);
            bothSent.then(() => now += 12_000);
            cluster.send = async (url, init) => {
              if (!url.endsWith("/release")) return fetch(url, init);
              if (!("isDirect" in init)) { // Both releases move to the background together.
                if (leases.add(init.body).size === 2) outage.abort();
                await bothSent;
              } else if (init.body === (stuck ??= init.body)) {
                now += 3000;
                rounds++;
              } else {
                isOtherReleased = true;
                return new Response("{}");
              }
              return new Response("", {status: 503});
            };
            await Promise.all([1, 2].map((number) => withLock(cluster, {name: name + number}, () => {})));
            while (!isOtherReleased && rounds < 12) await setTimeout(10);
            assert(isOtherReleased, "only the failing release was retried");
        """))

    def test_the_undo_of_a_request_with_a_delay_is_a_wait(self) -> None:
        """A node withdraws a wait at any hang-up, so an attempt that another has overtaken cannot take the lock again."""
        self.finish(self.start("""
            const {fetch} = globalThis, cancel = new AbortController(), waits = [];
            globalThis.fetch = (url, init) => fetch(url, init).then((response) => {
              if (!url.endsWith("/leases") || waits.push(JSON.parse(init.body).wait_ms) > 1) return response;
              cancel.abort();
              throw new Error("the reply was lost");
            });
            await assert.rejects(withLock(cluster, {name, at_least_ms: 3_600_000}, assert.fail, cancel.signal));
            process.on("exit", () => assert.deepEqual([waits[0], waits.at(-1)], [0, 1]));
        """))
        self.assertEqual(self.leader.explain(self.name)["status"], "free")

    def test_a_failed_try_does_not_renew_its_lease_while_all_replies_are_lost(self) -> None:
        self.finish(self.start("""
            let acquires = 0;
            globalThis.fetch = (url) => new Promise(() => (acquires += url.endsWith("/leases")));
            await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "unavailable"});
            assert(acquires > 0);
            acquires = 0;
            process.on("exit", () => assert.equal(acquires, 0));
        """, ttl_ms=2000, endpoints=self.cluster.apis[:1]))

    def test_the_deadline_counts_from_the_request_not_from_the_response(self):
        """Each response is 20 s late, and then the machine sleeps. The program imitates both with the uptime."""
        self.finish(self.start("""
            const {fetch} = globalThis, {uptime} = os;
            let skipped = 0;
            os.uptime = () => uptime() + skipped / 1000;
            globalThis.fetch = (url, init) => fetch(url, init).finally(() => init.body && (skipped += 20_000));
            await assert.rejects(withLock(cluster, {name}, (lock) => {
              assert(lock.held());
              skipped += 40_000;
              assert(!lock.held() && lock.signal.aborted);
              skipped = 0;
              assert(!lock.held());
            }), {code: "lost"});
        """))

    def test_a_step_of_the_wall_clock_does_not_end_a_lock(self) -> None:
        self.finish(self.start("""
            const {now} = Date;
            await withLock(cluster, {name}, (lock) => {
              Date.now = () => now() + 3_600_000;
              assert(lock.held());
            });
        """))

    def test_a_password_in_an_endpoint_is_refused_and_not_quoted(self) -> None:
        self.finish(self.start("""
            await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "invalid", message: /^[^@]*password[^@]*$/});
        """, ttl_ms=2000, endpoints=[f"shop:secret@{self.cluster.apis[0]}"]))

    def test_the_lock_ends_within_the_ttl_although_both_clocks_are_slewed(self):
        """The clocks stand still until the grant. Then they show what is left of 60 s if NTP slows them by a tenth."""
        self.finish(self.start("""
            let time = 0;
            setClocks(() => time);
            await assert.rejects(withLock(cluster, {name}, (lock) => {
              time = 53_999;
              assert(lock.held());
              time = 54_000;
              assert(!lock.held() && lock.signal.aborted);
            }), {code: "lost"});
        """))


unittest.main()
