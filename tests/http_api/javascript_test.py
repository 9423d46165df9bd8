"""What the JavaScript example promises beyond the conformance scenarios. It needs Node.js."""
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

from api import Cluster, SharedClusterTest
from nodes import TIMEOUT, free_address

EXAMPLE = Path(__file__).resolve().parents[2] / "client/examples/javascript/lockd.mjs"


class Example(SharedClusterTest):
    def start(self, program, ttl_ms=60_000, endpoints=()):
        """Runs a program that can use `withLock`, `cluster`, `name`, `once` and `assert`."""
        urls = [f"http://{address}" for address in endpoints or self.cluster.apis]
        copy = Path(shutil.copy(EXAMPLE, self.cluster.folder))
        head = (f'import {{withLock}} from "{copy.as_uri()}"; import assert from "node:assert/strict";'
                'import {once} from "node:events";'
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

    def test_the_refusal_of_a_proxy_is_not_a_renewal(self):
        self.finish(self.start("""
            await assert.rejects(withLock(cluster, {name}, async (lock) => {
              globalThis.fetch = async () => new Response('{"message": "slow down"}', {status: 429});
              await once(lock.signal, "abort");
            }), {code: "lost"});
        """, ttl_ms=4000))

    def test_a_renewal_is_repeated_after_408_and_429_but_an_acquire_reports_a_limit(self):
        self.finish(self.start("""
            const {fetch} = globalThis, refusals = [408, 429];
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

    def test_a_wait_is_repeated_before_fetch_hangs_up(self):
        """The program makes every timer a thousand times as fast. fetch hangs up after 300 s without a response."""
        self.finish(self.start("""
            import timers from "node:timers/promises";
            import {syncBuiltinESMExports} from "node:module";
            const {setTimeout} = timers, pauses = [];
            timers.setTimeout = (ms, ...words) => pauses.push(ms) && setTimeout(ms / 1000, ...words);
            syncBuiltinESMExports();
            globalThis.fetch = async () => pauses.length > 0
              ? new Response('{"error": "busy"}', {status: 409}) : new Promise(() => {});
            await assert.rejects(withLock(cluster, {name, wait_ms: -1}, assert.fail), {code: "busy"});
            assert.equal(pauses[0], 4000);
        """, ttl_ms=1_800_000))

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

    def test_the_deadline_counts_from_the_request_not_from_the_response(self):
        """Each response is 20 s late, and then the machine sleeps. The program imitates both with the wall clock."""
        self.finish(self.start("""
            const {fetch} = globalThis, {now} = Date;
            let skipped = 0;
            Date.now = () => now() + skipped;
            globalThis.fetch = (...words) => fetch(...words).finally(() => skipped += 20_000);
            await assert.rejects(withLock(cluster, {name}, (lock) => {
              assert(lock.held());
              skipped += 40_000;
              assert(!lock.held() && lock.signal.aborted);
              skipped = 0;
              assert(!lock.held());
            }), {code: "lost"});
        """))

    def test_the_lock_ends_within_the_ttl_although_both_clocks_are_slewed(self):
        """The clocks stand still until the grant. Then they show what is left of 60 s if NTP slows them by a tenth."""
        self.finish(self.start("""
            let time = 0;
            for (const clock of [Date, performance]) Object.defineProperty(clock, "now", {value: () => time});
            await assert.rejects(withLock(cluster, {name}, (lock) => {
              time = 53_999;
              assert(lock.held());
              time = 54_000;
              assert(!lock.held() && lock.signal.aborted);
            }), {code: "lost"});
        """))


unittest.main()
