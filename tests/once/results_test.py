"""Every interface gives the results that docs/scheduled-jobs.md describes. The arguments select the languages."""
import contextlib
import json
import signal
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import lockd
from nodes import TIMEOUT, ApiCluster, eventually
from replicas import COMMANDS, HOUR, Replica

LONGEST_KEY = "p" * (1024 - len("job/done/"))
# Each row is one call. Its situation is a method of Results, which runs before the call, or with the prefix `then` while the
# job runs. The reply is that of the job, or None if the job must not start. Afterwards, the markers must have the names
# job/KIND/KEY, and another host, in Python, must find the period done if and only if it has the marker `done`.
CASES = [
    # situation           arguments                 reply    result      markers
    ("",                  {},                       "ok",    "ran",      "done"),
    ("",                  {"wait": 0},              "ok",    "ran",      "done"),
    ("",                  {},                       "fail",  "failed",   "failed"),
    ("",                  {},                       "abort", "failed",   "failed"),
    ("done_elsewhere",    {},                       None,    "done",     "done"),
    ("done_elsewhere",    {"wait": 0},              None,    "done",     "done"),
    ("failed_before",     {},                       "ok",    "ran",      "done failed"),
    ("failed_before",     {},                       "fail",  "failed",   "failed"),
    ("unlocked_marker",   {},                       "ok",    "ran",      "done"),
    ("running_elsewhere", {"wait": 0},              None,    "busy",     ""),
    ("running_elsewhere", {"wait": 3000},           None,    "busy",     ""),
    ("probed_elsewhere",  {},                       "ok",    "unmarked", ""),
    ("then_room_for_1",   {},                       "ok",    "unmarked", ""),
    ("then_room_for_1",   {},                       "fail",  "failed",   ""),
    ("then_room_for_2",   {},                       "ok",    "ran",      "done"),
    ("then_room_for_2",   {},                       "fail",  "failed",   ""),  # The retry needs the room for its marker.
    ("then_room_for_3",   {},                       "fail",  "failed",   "failed"),
    ("",                  {"key": LONGEST_KEY},     "ok",    "ran",      "done"),
    ("",                  {"key": LONGEST_KEY},     "fail",  "failed",   ""),
    ("",                  {"key": LONGEST_KEY + "p"}, None,  "refused",  ""),
    ("",                  {"keep": 745 * HOUR},     None,    "refused",  ""),
    ("",                  {"every": 2 * HOUR},      None,    "refused",  ""),  # It is longer than `keep`.
]


def now_ms():
    return time.time_ns() // 10**6


class Results(unittest.TestCase):
    def check(self, language):
        try:
            self.language, self.cluster = language, ApiCluster(self, 1, "--segment-bytes=1MiB")
            self.client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, timeout=TIMEOUT))
            self.replica, self.other_host = Replica(self, self.cluster, language), Replica(self, self.cluster, "python")
            for case in CASES:
                step = str(case)[:100]
                self.run_case(*case)
            for step in (self.keys, self.early_call, self.late_call, self.skip_after_crash, self.crash, self.outage,
                         self.probe_in_outage, self.end_in_outage, self.death_during_wait):
                step()
        except AssertionError as error:
            error.add_note(f"in {language}: {step}")
            raise
        finally:
            self.doCleanups()

    def markers(self):
        """Returns for how long each marker is kept, in minutes."""
        return {lock["lock_id"]: round((hold["expiration_time"] - hold["timestamp"]) / 60_000)
                for lock in json.loads(self.cluster.ask("list", "job/", "--json")) for hold in lock["holders"]}

    def remove_markers(self):
        for name in self.markers():
            self.cluster.ask("unlock", name, "--now")

    # ---- The table

    def run_case(self, situation, arguments, reply, result, markers):
        key = arguments.get("key", "p")
        with contextlib.ExitStack() as self.situation:
            if situation and not situation.startswith("then_"):
                getattr(self, situation)()
            self.replica.fire(**arguments)
            if reply:
                self.assertEqual(self.replica.expect("start").period, key)
                if situation.startswith("then_"):
                    getattr(self, situation)()
                self.replica.send(reply)
            self.replica.expect(result)
        self.assertEqual(self.markers(), {f"job/{kind}/{key}": {"done": 60, "failed": 20}[kind] for kind in markers.split()})
        if "done" in markers:
            self.other_host.fire(key).expect("done")
        elif result != "refused":
            self.other_host.fire(key).expect("start").send("fail").expect("failed")
        self.remove_markers()

    def done_elsewhere(self):
        self.other_host.fire().expect("start").send("ok").expect("ran")

    def failed_before(self):
        self.replica.fire().expect("start").send("fail").expect("failed")

    def unlocked_marker(self):
        self.done_elsewhere()
        self.cluster.ask("unlock", "job/done/p")

    def running_elsewhere(self):
        self.other_host.fire().expect("start")

        def end_without_marker():
            self.assertEqual(self.markers(), {})
            self.other_host.send("fail").expect("failed")
            self.remove_markers()

        self.situation.callback(end_without_marker)

    def probed_elsewhere(self):
        self.situation.enter_context(self.client.lock("job/done/p", shared=True))

    def limit_locks(self, count):
        self.cluster.ask("settings", "set", f"locks_max={count}")
        self.situation.callback(self.cluster.ask, "settings", "set", "locks_max=1000")

    def then_room_for_1(self):
        self.limit_locks(1)

    def then_room_for_2(self):
        self.limit_locks(2)

    def then_room_for_3(self):
        self.limit_locks(3)

    # ---- Cases that depend on time

    def keys(self):
        for every, keep in ((HOUR, 3 * HOUR), (HOUR + 7, 3 * HOUR + 21), (500 * HOUR, 744 * HOUR)):
            for reply, result, kind, kept in (("ok", "ran", "done", keep), ("fail", "failed", "failed", every)):
                before = now_ms()
                key = self.replica.fire(every=every, keep=0).expect("start").period
                self.assertRegex(key, r"^[-\d]{10}T[:\d]{8}(\.(?!000)\d{3})?Z$")
                self.assertIn(round(datetime.fromisoformat(key).timestamp() * 1000),
                              [now - now % every for now in (before, now_ms())])
                self.replica.send(reply).expect(result)
                self.assertEqual(self.markers(), {f"job/{kind}/{key}": round(kept / 60_000)})
                self.remove_markers()

    def early_call(self):
        """periods.txt has the exact limits. If the machine is slow, the call is late instead, with the same result."""
        every = 5000
        start = (now_ms() + 1000) // every * every + every
        time.sleep(max(0, start - 450 - now_ms()) / 1000)
        key = self.replica.fire(every=every).expect("start").period
        self.assertLessEqual(start, datetime.fromisoformat(key).timestamp() * 1000)
        self.assertLessEqual(datetime.fromisoformat(key).timestamp() * 1000, now_ms())
        self.replica.send("ok").expect("ran")
        self.remove_markers()

    def late_call(self):
        with self.client.lock("job"):
            self.replica.fire("late", keep=100)
            self.assertTrue(eventually(lambda: self.client.get("job").waiters))
            time.sleep(0.2)
        self.replica.expect("late")

    def skip_after_crash(self):
        """A call that does not start the job leaves the news of a crash to the next holder."""
        self.done_elsewhere()
        self.cluster.lockctl("lock", "job", "--max-hold=500ms", "--", "sleep", "60")
        self.replica.fire().expect("done")
        self.assertEqual(self.cluster.ask("lock", "job", "--", "printenv", "LOCKD_PREVIOUS").strip(), "max_hold")
        self.remove_markers()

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

    def probe_in_outage(self) -> None:
        """An outage begins just after the grant, and outlasts each client's timeout, but not the lock."""
        replica = Replica(self, self.cluster, self.language, ttl=300_000)
        with self.client.lock("job"):
            replica.fire("probed")
            self.assertTrue(eventually(lambda: self.client.get("job").waiters))
            replica.send_signal(signal.SIGSTOP)
        self.assertFalse(self.client.get("job").waiters)
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        replica.send_signal(signal.SIGCONT)
        time.sleep(13)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        replica.expect("start").send("ok").expect("ran")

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

    def death_during_wait(self):
        replica = Replica(self, self.cluster, self.language, ttl=20_000)
        self.other_host.fire("dead").expect("start")
        replica.fire("dead", wait=10_000)
        self.assertTrue(eventually(lambda: self.client.get("job").waiters))
        self.cluster.nodes[0].kill()
        replica.expect("unavailable")


with ThreadPoolExecutor(len(COMMANDS)) as pool:
    list(pool.map(lambda language: Results().check(language), sys.argv[1:] or COMMANDS))
