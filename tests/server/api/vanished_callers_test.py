"""200 callers with a TTL of an hour vanish before they confirm their grants. None may block its lock for over 15 s.

Each caller waits for a lock of its own. A stopped process stands for one that is cut off: its connections stay open
and silent. The seeds choose the faults, and the times of the grants and of the failover.
"""
import concurrent.futures
import json
import random
import signal
import subprocess
import time
import unittest
from pathlib import Path

from http_api import ApiTest, Cluster
from nodes import BIN

BLOCKED_S_MAX = 15
MODULE = Path(__file__).resolve().parents[3] / "client/examples/javascript/lockd.mjs"
PROGRAM = f"""
import {{withLock}} from "{MODULE.as_uri()}";
const [endpoints, names] = JSON.parse(process.argv[1]);
const request = {{wait_ms: -1}};
await Promise.all(names.map((name) => withLock({{endpoints, ttl_ms: 3_600_000}}, {{name, ...request}}, () => {{}})));
"""


class VanishedCallersTest(ApiTest):
    def spawn(self, cluster, *words):
        process = self.enterContext(subprocess.Popen(words, cwd=cluster.folder))
        self.addCleanup(process.kill)
        return process

    def start_callers(self, cluster, names, draw):
        """Half of the names get a lockctl each. The others share a Node.js process in groups of five."""
        half = len(names) // 2
        callers = [self.spawn(cluster, BIN / "lockctl", "acquire", name, "--ttl=1h", f"--lease-file={name}", "--timeout=1m",
                              "--endpoints=" + ",".join(cluster.endpoints)) for name in names[:half]]
        for first in range(half, len(names), 5):
            setup = [[f"http://{api}" for api in draw.sample(cluster.apis, 3)], names[first:first + 5]]
            callers.append(self.spawn(cluster, "node", "--input-type=module", "-e", PROGRAM, json.dumps(setup)))
        return callers

    def check(self, seed, failover):
        draw = random.Random(seed)
        cluster = Cluster(self, 3)
        leader, follower, _ = cluster.roles()
        api = self.caller(cluster, follower)
        blockers = {name: api.hold(name=name) for name in (f"run-{run}" for run in range(50))}
        callers = self.start_callers(cluster, list(blockers), draw)

        def await_queues():
            self.expect_soon(lambda: time.sleep(0.2) or sum(it["waiters"] > 0 for it in api.get("/v1/locks").json), 50)

        def pass_on(name, delay):
            time.sleep(delay)
            api.release(blockers[name])
            released = time.monotonic()
            grant = api.hold(name=name, wait_ms=2_000 * BLOCKED_S_MAX)
            return time.monotonic() - released, grant["previous"]

        await_queues()
        if failover == "before":  # The callers attach again, which must not confirm.
            cluster.kill(leader)
            cluster.leader()
            time.sleep(2)
            await_queues()
        for caller in callers:
            caller.send_signal(draw.choice([signal.SIGKILL, signal.SIGSTOP]))
        with concurrent.futures.ThreadPoolExecutor(len(blockers)) as pool:
            runs = [pool.submit(pass_on, name, draw.uniform(0, 3)) for name in blockers]
            if failover in ("during", "after"):
                time.sleep(draw.uniform(3, 6) if failover == "after" else 0)
                cluster.kill(leader)
            blocked, ends = zip(*(run.result() for run in runs), strict=True)
        print(f"failover {failover}: {ends.count('expired')} of {len(runs)} were granted; blocked up to {max(blocked):.1f} s")
        self.assertLessEqual(max(blocked), BLOCKED_S_MAX)
        self.assertIn("expired", ends[:25])
        self.assertIn("expired", ends[25:])

    def test_without_a_failover(self):
        self.check(1, None)

    def test_with_a_failover_during_the_wait(self):
        self.check(2, "before")

    def test_with_a_failover_as_the_callers_vanish(self):
        self.check(3, "during")

    def test_with_a_failover_after_the_grants(self):
        self.check(4, "after")


if __name__ == "__main__":
    unittest.main()
