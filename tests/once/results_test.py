"""Every interface gives the results that docs/scheduled-jobs.md describes. The arguments select the languages."""
import json
import signal
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import lockd
from nodes import TIMEOUT, eventually
from replicas import COMMANDS, HOUR, Cluster, Replica


class Results(unittest.TestCase):
    def check(self, language):
        try:
            self.language, self.cluster = language, Cluster(self, 1, "--segment-bytes=1MiB")
            self.client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, timeout=TIMEOUT))
            self.replica = Replica(self, self.cluster, language)
            for step in (self.keys, self.failures, self.long_waits, self.missing_marker, self.crash, self.outage,
                         self.end_in_outage):
                step()
        finally:
            self.doCleanups()

    def keys(self):
        for every, keep in ((HOUR, 3 * HOUR), (HOUR + 7, 3 * HOUR + 21), (500 * HOUR, 744 * HOUR)):
            before = time.time_ns() // 10**6
            key = self.replica.fire(every=every, keep=0).expect("start").period
            self.replica.send("ok").expect("ran")
            self.assertRegex(key, r"^[-\d]{10}T[:\d]{8}(\.(?!000)\d{3})?Z$")
            self.assertIn(round(datetime.fromisoformat(key).timestamp() * 1000),
                          [now - now % every for now in (before, time.time_ns() // 10**6)])
            [marker] = json.loads(self.cluster.ask("get", "job/done/" + key, "--json"))["holders"]
            self.assertAlmostEqual(marker["expiration_time"] - marker["timestamp"], keep, delta=60_000)
            self.cluster.ask("unlock", "job/done/" + key)

    def failures(self):
        for arguments in ({"keep": 745 * HOUR}, {"every": 2 * HOUR}, {"key": "p" * 1020}):
            self.replica.fire(**arguments).expect("refused")
        self.replica.fire().expect("start").send("fail").expect("failed")
        self.replica.fire().expect("start").send("ok").expect("ran")
        self.replica.fire().expect("done")
        self.cluster.ask("unlock", "job/done/p")
        self.replica.fire().expect("start").send("ok").expect("ran")

    def long_waits(self):
        with self.client.lock("job"):
            self.replica.fire("late", keep=100)
            self.assertTrue(eventually(lambda: self.client.get("job").waiters))
            time.sleep(0.2)
        self.replica.expect("late")
        with self.client.lock("job"):
            results = (self.replica.fire("hung", wait=200).read() for _ in range(100))
            self.assertEqual(next(each for each in results if each != "unavailable"), "busy")  # The machine may be slow.

    def missing_marker(self):
        with self.client.lock("job/done/probed", shared=True):
            self.replica.fire("probed").expect("start").send("ok").expect("unmarked")
        self.replica.fire("limited").expect("start")
        self.cluster.ask("settings", "set", "locks_max=1")
        self.replica.send("ok").expect("unmarked")
        self.cluster.ask("settings", "set", "locks_max=1000")

    def start_with_short_ttl(self, key):
        replica = Replica(self, self.cluster, self.language, ttl=3000)
        self.assertTrue(eventually(lambda: replica.fire(key).read() == "start"))
        return replica

    def crash(self):
        victim = self.start_with_short_ttl("crash")
        self.replica.fire("crash")
        victim.kill()
        self.replica.expect("start").send("ok").expect("ran")

    def outage(self):
        """The outage is longer than a period, and than the C++ client's timeout. Cluster time stands still during it."""
        self.replica.fire(every=1000).expect("start").send("ok").expect("ran")
        victim = self.start_with_short_ttl("lost")
        self.cluster.stop(0)
        time.sleep(1)
        self.replica.fire(every=1000)
        time.sleep(5.5)
        self.cluster.start(0)
        victim.send("ok").expect("unmarked")
        self.replica.expect("start").send("ok").expect("ran")
        self.replica.fire("lost").expect("start").send("ok").expect("ran")

    def end_in_outage(self):
        """The job ends during an outage that outlasts each client's timeout, but not the lock."""
        replica = Replica(self, self.cluster, self.language, ttl=300_000)
        replica.fire("stalled").expect("start")
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        replica.send("ok")
        time.sleep(23)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        replica.expect("ran")
        self.replica.fire("stalled").expect("done")


with ThreadPoolExecutor(len(COMMANDS)) as pool:
    list(pool.map(lambda language: Results().check(language), sys.argv[1:] or COMMANDS))
