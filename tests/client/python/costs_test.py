"""What the features cost, in log entries, requests, lines and function calls. Most tests run against a real node."""
import asyncio
import contextlib
import json
import os
import sys
import threading
import time
import unittest
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import lockd
from core_fixture import QUEUED, CoreTestCase
from lockd import lock_pb2 as pb
from lockd.core import wire
from lockd.core.link import Link
from lockd.core.operations import Acquire, Release, Spec
from nodes import TIMEOUT, capture_log, shared_cluster

PACKAGE = os.path.dirname(lockd.__file__)


@contextlib.contextmanager
def counting_lines(client: lockd.Client | lockd.AsyncClient | None = None) -> Iterator[Counter[str]]:
    """Counts the package's "lines" that this thread and the driver of `client` execute. A loop over all locks shows here."""
    counts: Counter[str] = Counter()

    def count(frame: Any, *_: object) -> Any:
        if not frame.f_code.co_filename.startswith(PACKAGE):
            return None
        counts["lines"] += 1
        return count

    def trace(function: Any) -> None:
        if client:
            operation = Release(Acquire(Spec(())))  # It does nothing, but its `notify` runs in the driver's thread.
            operation.notify = lambda: sys.settrace(function)
            client._driver.submit(operation)
            client._driver.wait(Release(operation.acquire))
        sys.settrace(function)

    trace(count)
    try:
        yield counts
    finally:
        trace(None)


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
        with counting_lines(client) as counts:
            async with client.lock("measured"):
                pass
        return counts["lines"]


class ScalingTest(unittest.IsolatedAsyncioTestCase):
    """An operation costs at most twice as much with a large input as with a small one."""

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.client, self.rival = [await self.enterAsyncContext(
            lockd.AsyncClient(shared_cluster().endpoints, ttl=3600, timeout=TIMEOUT)) for _ in range(2)]

    async def hold(self, names: list[str], **options: Any) -> list[lockd.AsyncLock]:
        async def release() -> None:
            await asyncio.gather(*(lock.release() for lock in locks))

        locks = await asyncio.gather(*(self.client.lock(name, **options) for name in names))
        self.addAsyncCleanup(release)
        return locks

    async def await_waiters(self, name: str, count: int) -> None:
        async with asyncio.timeout(TIMEOUT):
            while (await self.client.get(name)).waiters != count:
                await asyncio.sleep(0.005)

    def record_requests(self) -> Any:
        return self.enterContext(mock.patch.object(Link, "send", autospec=True, side_effect=Link.send))

    @staticmethod
    def opcodes(send: Any) -> Counter[int]:
        return Counter(call.args[1] for call in send.call_args_list)

    async def lines_per_try(self, name: str, of: int) -> int:
        costs = []
        for _ in range(10):
            with counting_lines(self.client) as counts, self.assertRaises(lockd.TimedOut):
                await self.client.lock(name, of=of, wait=0)
            costs.append(counts["lines"])
        return min(costs)

    async def test_a_busy_semaphore_with_the_permits_of_other_tasks(self) -> None:
        costs = []
        for permits in (2, 1000):
            await self.hold([f"permits/{permits}"] * permits, of=permits)
            costs.append(await self.lines_per_try(f"permits/{permits}", permits))
        self.assertLess(costs[1], 2 * costs[0])

    async def test_a_busy_semaphore_with_permits_that_were_handed_on(self) -> None:
        costs = []
        for permits in (2, 500):
            locks = [(await self.client.lock("handed", of=permits)).hand_on() for _ in range(permits)]
            costs.append(await self.lines_per_try("handed", permits))
            await asyncio.gather(*(lock.release() for lock in locks))
        self.assertLess(costs[1], 2 * costs[0])

    async def test_a_queue_that_moves_is_no_deadlock(self) -> None:
        async def work() -> None:
            async with self.client.lock("moving", of=4):
                await asyncio.sleep(0.05)

        self.enterContext(mock.patch.multiple("lockd.driver", _WAIT_CHECK_INTERVAL=0.1, _LONG_WAIT=2))
        log = capture_log(self)
        await asyncio.gather(*(work() for _ in range(200)))
        self.assertEqual(log, [])

    async def test_the_state_of_a_watch_is_read_in_pages(self) -> None:
        locks = await self.hold([f"watched/{number:04}" for number in range(1001)], value="v")
        send = self.record_requests()
        async with self.rival.watch(prefix="watched/") as watch:
            self.assertLessEqual(sum(self.opcodes(send)[opcode] for opcode in (wire.WATCH, wire.LIST, wire.GET)), 5)
            events = [await anext(watch) for _ in locks]
            self.assertEqual([(each.kind, each.name, each.token, each.value) for each in events],
                             [("state", lock.name, lock.token, b"v") for lock in locks])
            self.assertIsNone(await watch.next(timeout=0))

    async def test_shared_locks_are_listed_in_pages(self) -> None:
        names = [f"listed/{number:03}" for number in range(500)]
        await self.hold(names * 2, shared=True, value="v")
        send = self.record_requests()
        listed = await self.rival.list("listed/")
        self.assertLessEqual(self.opcodes(send)[wire.LIST] + self.opcodes(send)[wire.GET], 6)

        def summary(lock: lockd.LockInfo) -> object:
            return lock.name, lock.status, [(each.token, each.mode, each.value) for each in lock.holders]

        self.assertEqual(list(map(summary, listed)), [summary(await self.rival.get(name)) for name in names])

    async def test_an_observer_reads_once_for_each_change_of_leader(self) -> None:
        async def campaign() -> None:
            async with self.client.election("busy").campaign():
                await resignations.get()

        resignations: asyncio.Queue[None] = asyncio.Queue()
        leaders = await self.enterAsyncContext(contextlib.aclosing(self.rival.election("busy").observe()))
        self.assertIsNone(await anext(leaders))
        candidates = asyncio.gather(*(campaign() for _ in range(20)))
        await self.await_waiters("busy", 19)
        send = self.record_requests()
        for _ in range(20):
            self.assertIsNotNone(await anext(leaders))
            resignations.put_nowait(None)
        self.assertIsNone(await anext(leaders))
        await candidates
        self.assertEqual(self.opcodes(send)[wire.GET], 21)

    async def test_a_deeply_nested_rlock(self) -> None:
        def descend(depth: int) -> int:
            with blocking.rlock("nested"):
                if depth:
                    return descend(depth - 1)
                with counting_lines() as counts, blocking.rlock("nested"):
                    pass
                return counts["lines"]

        async def descend_async(depth: int) -> int:
            async with self.client.rlock("nested"):
                if depth:
                    return await descend_async(depth - 1)
                with counting_lines() as counts:
                    async with self.client.rlock("nested"):
                        pass
                return counts["lines"]

        blocking = self.enterContext(lockd.Client(shared_cluster().endpoints, timeout=TIMEOUT))
        with self.subTest("threads"):
            self.assertLess(descend(300), 2 * descend(1))
        with self.subTest("asyncio"):
            self.assertLess(await descend_async(300), 2 * await descend_async(1))


class CoreScalingTest(CoreTestCase):
    def start_with(self, count: int, **options: Any) -> None:
        for _ in range(count):
            self.machine.submit(Acquire(Spec(((b"other", pb.LOCK_MODE_SHARED),), **options)), self.now)
        self.run_for(1)

    def test_the_end_of_a_maximum_hold_time_beside_other_holds(self) -> None:
        costs = []
        for count in (2, 2000):
            self.start("a")
            self.start_with(count, max_hold_ms=600_000)
            hold = self.acquire(max_hold_ms=100)
            with counting_lines() as counts:
                self.run_for(0.2)
            self.assertIn("maximum hold time", hold.loss)
            costs.append(counts["lines"])
        self.assertLess(costs[1], 2 * costs[0])

    def test_a_client_that_only_waits(self) -> None:
        costs = []
        for count in (2, 2000):
            self.start("a")
            self.nodes["a"] = {wire.ACQUIRE: QUEUED, wire.PING: pb.PingReply(waiter_interval_ms=2000)}
            self.start_with(count)
            with counting_lines() as counts:
                self.run_for(5)
            costs.append(counts["lines"])
        self.assertLess(costs[1], 2 * costs[0])


class BudgetsTest(unittest.TestCase):
    """A busy machine adds pings and timeouts to a round, so one round within the budget is enough."""
    CYCLES = 10
    KINDS = {"socket.send": "I/O", "socket.recv": "I/O", "poll.poll": "I/O", "getpid": "getpid", "lock.release": "wake-ups"}

    def test_a_cycle_of_one_thread(self):
        self.check(1, {"calls": 450, "I/O": 13, "getpid": 10.5, "wake-ups": 2})

    def test_a_cycle_of_16_threads(self):
        self.check(16, {"calls": 330, "I/O": 4, "getpid": 7.5, "wake-ups": 2})

    def check(self, threads, budget):
        def record(frame, event, function):
            is_ours = frame.f_code.co_filename.startswith(PACKAGE)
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
