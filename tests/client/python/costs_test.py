"""What a lock costs, in log entries, sessions and function calls. Runs against a real node."""
import asyncio
import json
import os
import sys
import threading
import time
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import lockd
from lockd.core.operations import Acquire, Release, Spec
from nodes import TIMEOUT, shared_cluster


class CostsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = shared_cluster()

    def test_a_lock_and_its_release_take_two_log_entries(self) -> None:
        client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=3600))
        watch = client.watch("a")
        for _ in range(20):
            client.lock("a").release()
        grants = [event.index for event in (next(watch) for _ in range(40)) if event.kind == "granted"]
        # Keep-alives and the leader's time entries can fall between two cycles, but they never remove an entry.
        self.assertEqual(min(later - earlier for earlier, later in zip(grants, grants[1:])), 2)

    def test_the_10000th_held_lock_costs_no_more_than_the_100th(self) -> None:
        asyncio.run(self.compare_costs())

    async def compare_costs(self) -> None:
        async with lockd.AsyncClient(self.cluster.endpoints, ttl=3600, timeout=TIMEOUT) as client:
            held: list[lockd.AsyncLock] = []
            costs = []
            for count in (99, 9_999):
                held += await asyncio.gather(*(client.lock(f"many/{number}") for number in range(len(held), count)))
                costs.append(min([await self.lines_per_cycle(client) for _ in range(20)]))
            self.assertGreater(costs[0], 100)
            self.assertLessEqual(costs[1], costs[0] * 1.05)  # The number of the driver's loop iterations varies a little.
            self.assertEqual([each["holds"] for each in json.loads(self.cluster.ask("sessions", "--json"))], [9_999])
            self.assertEqual(len(await client.list("many/")), 9_999)
            await asyncio.gather(*(lock.release() for lock in held))

    @staticmethod
    async def lines_per_cycle(client: lockd.AsyncClient) -> int:
        """Returns the lines that both threads execute for a lock and its release. A loop over all locks would show here."""
        lines = 0

        def count(*_: object) -> Any:
            nonlocal lines
            lines += 1
            return count

        def trace(function: Any) -> None:
            operation = Release(Acquire(Spec(())))  # It does nothing, but its `notify` runs in the driver's thread.
            operation.notify = lambda: sys.settrace(function)
            client._driver.submit(operation)
            client._driver.wait(Release(operation.acquire))
            sys.settrace(function)

        trace(count)
        async with client.lock("measured"):
            pass
        trace(None)
        return lines


class BudgetsTest(unittest.TestCase):
    """A busy machine adds pings and timeouts to a round, so one round within the budget is enough."""
    CYCLES = 10
    PACKAGE = os.path.dirname(lockd.__file__)
    KINDS = {"socket.send": "I/O", "socket.recv": "I/O", "poll.poll": "I/O", "getpid": "getpid", "lock.release": "wake-ups"}

    def test_a_cycle_of_one_thread(self):
        self.check(1, {"calls": 450, "I/O": 13, "getpid": 10.5, "wake-ups": 2})

    def test_a_cycle_of_16_threads(self):
        self.check(16, {"calls": 330, "I/O": 4, "getpid": 7.5, "wake-ups": 2})

    def check(self, threads, budget):
        def record(frame, event, function):
            is_ours = frame.f_code.co_filename.startswith(self.PACKAGE)
            if is_ours and event in ("call", "c_call"):
                events.append("calls")
            if event == "c_call" and (is_ours or frame.f_code.co_name == "select"):
                events.append(self.KINDS.get(function.__qualname__))

        def cycle(thread):
            for _ in range(self.CYCLES):
                with client.lock(f"budget/{thread}"):
                    pass

        events, endpoints = [], shared_cluster().endpoints
        threading.setprofile(record)
        self.addCleanup(threading.setprofile, None)
        client = self.enterContext(lockd.Client(endpoints, ttl=3600, timeout=TIMEOUT))
        pool = self.enterContext(ThreadPoolExecutor(threads))
        deadline = time.monotonic() + TIMEOUT
        while True:
            events.clear()
            list(pool.map(cycle, range(threads)))
            counts = Counter(events.copy())
            costs = {kind: counts[kind] / (threads * self.CYCLES) for kind in budget}
            if all(0 < costs[kind] <= budget[kind] for kind in budget):
                return
            self.assertLess(time.monotonic(), deadline, f"a cycle costs {costs}, but the budget is {budget}")


unittest.main()
