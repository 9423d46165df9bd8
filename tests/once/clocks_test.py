"""`once` with `every` if the clocks of a host and of the cluster differ, in every interface. The arguments select the languages.

Go cannot be given another clock. So each replica keeps the true time, and the test shifts the node and the other hosts.
"""
import itertools
import json
import re
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lockd
from lockd.once import key_of
from nodes import TIMEOUT, ApiCluster
from replicas import COMMANDS, HOUR, Replica

sys.path.insert(0, str(Path(__file__).parents[1] / "conformance/runner"))
from wall_clock import WallClock

# All times are in periods, and count from the start of the replica's own. `cluster` is the time on the node's clock, and
# `markers` are the periods that the cluster remembers as done. `probes` counts the markers that the call finds free.
CASES = [
    # cluster  keep  markers        result   probes
    (0.1,      3,    [-2, -1],      "start", 1),  # The clocks agree.
    (0.1,      1,    [-1],          "start", 1),
    # The replica is behind the cluster and the other hosts.
    (4.1,      3,    [2, 3, 4],     "late",  1),
    (4.1,      3,    [2, 3],        "late",  2),  # The others have not done the current period yet.
    (3.1,      3,    [1, 2, 3],     "late",  1),
    (2.9,      3,    [0, 1, 2],     "done",  0),
    (2.9,      3,    [1, 2],        "start", 1),  # A marker would still exist, so the others have failed in this period.
    (4.1,      3,    [0, 3, 4],     "done",  0),
    (1.1,      1,    [1],           "late",  1),
    (1.1,      1,    [],            "start", 3),
    (900.1,    3,    [899],         "late",  2),
    # It is ahead of them, so they would repeat its period.
    (-3.1,     3,    [-5, -4],      "late",  1),
    (-3.9,     3,    [-6, -5],      "late",  2),
    (-1.1,     1,    [-2],          "late",  1),
    (-2.9,     3,    [-4, -3],      "start", 1),
    # Only the cluster's clock is wrong, or all hosts are equally wrong. The oldest marker is just about to expire.
    (3.1,      3,    [-3, -2, -1],  "start", 3),
    (900.1,    3,    [-3, -2, -1],  "start", 3),
    (-2.9,     3,    [-3, -2, -1],  "start", 1),
    (-3.1,     3,    [-3, -2, -1],  "start", 3),
    (-2.9,     2.5,  [-3, -2, -1],  "start", 1),
    (-0.9,     1,    [-1],          "start", 1),
    (-900.1,   3,    [-3, -2, -1],  "start", 3),
]


class ShiftedCluster(ApiCluster):
    def prepare(self):
        self.clock = WallClock(self._test, self.folder)
        self.offset = 30 * 86400

    def command(self, *words):
        return self.clock.shown_to(words)

    def set_offset(self, seconds):
        self.clock.step(seconds - self.offset)
        self.offset = seconds


class Clocks(unittest.TestCase):
    def check(self, language):
        step = "the start"
        try:
            self.cluster = ShiftedCluster(self, 1, "--segment-bytes=1MiB")
            self.client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, timeout=TIMEOUT))
            self.replica = Replica(self, self.cluster, language)
            now = time.time_ns() // 10**6
            self.every = next(length for length in itertools.count(10 * HOUR) if now % length < HOUR)  # It outlasts the test.
            self.start = now - now % self.every
            for step in CASES:
                self.run_case(*step)
            for step in (self.a_key_of_the_caller_is_not_checked, self.the_probes_need_room_for_one_lock):
                step()
        except AssertionError as error:
            error.add_note(f"in {language}: {step}")
            raise
        finally:
            self.doCleanups()

    def prepare(self, cluster, markers):
        for lock in json.loads(self.cluster.ask("list", "job/", "--json")):
            self.cluster.ask("unlock", lock["lock_id"], "--now")
        self.cluster.set_offset(round((self.start + cluster * self.every) / 1000 - time.time()))
        for period in markers:
            self.client.lock(f"job/done/{key_of(self.start + period * self.every)}", at_least=3600).release()

    def grants(self):
        return self.cluster.metric(0, "locks_granted_total")

    def run_case(self, cluster, keep, markers, result, probes):
        self.prepare(cluster, markers)
        before = self.grants()
        self.replica.fire(every=self.every, keep=round(keep * self.every)).expect(result)
        self.assertEqual(self.grants() - before, 1 + probes)
        if result == "start":
            self.assertEqual(self.replica.period, key_of(self.start))
            self.replica.send("ok").expect("ran")
        elif result == "late":
            found = re.search(r"this host's clock is (\d+) s (behind|ahead of) the cluster's.*synchronize", self.replica.message)
            self.assertTrue(found, self.replica.message)
            self.assertAlmostEqual(int(found[1]) * (1 if found[2] == "behind" else -1), self.cluster.offset, delta=TIMEOUT)
            self.assertEqual(len(json.loads(self.cluster.ask("list", "job/", "--json"))), len(markers))

    def a_key_of_the_caller_is_not_checked(self):
        self.prepare(4.1, [3, 4])
        self.replica.fire(key_of(self.start), keep=3 * self.every).expect("start").send("ok").expect("ran")

    def the_probes_need_room_for_one_lock(self):
        self.prepare(4.1, [])
        self.cluster.ask("settings", "set", "locks_max=2")
        self.replica.fire(every=self.every, keep=0).expect("start").send("ok").expect("ran")


with ThreadPoolExecutor(len(COMMANDS)) as pool:
    list(pool.map(lambda language: Clocks().check(language), sys.argv[1:] or COMMANDS))
