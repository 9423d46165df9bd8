#!/usr/bin/python3
"""Compares the system calls and context switches of the blocking C++ API with budgets. See budgets.py."""
import os
import subprocess
import unittest

from budgets import STRACE, system_calls
from nodes import BIN, TIMEOUT, Cluster, free_address
from runner.proxy import Proxy

# For one acquire and its release in one thread. Only switches in which a thread blocks are counted.
BUDGETS = {"session": (19, 7), "mutex": (21, 7)}
CYCLES = 100
START_VARIATION = 10  # system calls by which the start and the timers of two runs may differ
# Under strace, a node on the same machine can reply before the caller has begun to wait.
ROUND_TRIP = 0.005
# Asio wakes its loop while it holds a mutex. If the loop then runs at once, it blocks a second time, so the number of
# switches would depend on the scheduler. With one processor and this policy, a woken thread waits for its turn.
IN_TURN = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))), "chrt", "--batch", "0"]


class BlockingBudgets(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(self, 1, "--segment-bytes=8MiB", "--disk-reserve=0")
        self.proxy = Proxy(free_address(self), self.cluster.endpoints[0], ROUND_TRIP, has_api=False)
        self.addCleanup(self.proxy.close)

    def run_cycles(self, api, cycles, *wrapper):
        return subprocess.run([*wrapper, BIN / "blocking_cycles", self.proxy.address, api, "1", str(cycles)],
                              check=True, stdout=subprocess.PIPE, text=True, timeout=5 * TIMEOUT).stdout

    def calls(self, api, cycles):
        summary = self.cluster.folder / "calls"
        self.run_cycles(api, cycles, *STRACE, summary)
        return system_calls(summary)["all"]

    def test_one_thread(self):
        for api, (calls_max, switches_max) in BUDGETS.items():
            # A stall of the machine only adds to a count.
            one, more = (min(self.calls(api, cycles) for _ in range(3)) for cycles in (1, 1 + CYCLES))
            switches = min(float(self.run_cycles(api, CYCLES, *IN_TURN).split()[0]) for _ in range(3))
            for what, counted, budget in (("system calls", (more - one - START_VARIATION) / CYCLES, calls_max),
                                          ("context switches", switches, switches_max)):
                print(f"{counted:10.1f} of {budget:8}  blocking {api}, {what} a cycle", flush=True)
                with self.subTest(f"{api}, {what}"):
                    self.assertGreater(counted, 0.5, "nothing was counted")
                    self.assertLessEqual(counted, budget)


if __name__ == "__main__":
    unittest.main()
