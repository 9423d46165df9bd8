"""The asyncio front end, against a real node."""
import asyncio
import contextlib
import functools
import itertools
import time
import unittest
from collections.abc import AsyncIterator
from unittest import mock

import lockd
from lockd import callbacks
from nodes import TIMEOUT, capture_log, shared_cluster


class AsyncioTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.cluster = shared_cluster()
        self.client, self.rival = [await self.enterAsyncContext(lockd.AsyncClient(self.cluster.endpoints, ttl=TIMEOUT))
                                   for _ in range(2)]

    async def tokens(self, name: str = "a") -> list[int]:
        return [holder.token for holder in (await self.client.get(name)).holders]

    async def wait_for_waiters(self, count: int) -> None:
        async with asyncio.timeout(TIMEOUT):
            while (await self.client.get("a")).waiters != count:
                await asyncio.sleep(0.005)

    async def test_a_block_holds_the_lock(self) -> None:
        async with self.client.lock("a", wait=TIMEOUT) as lock:
            self.assertEqual((lock.held, await self.tokens()), (True, [lock.token]))
            with self.assertRaises(lockd.TimedOut):
                await self.rival.lock("a", wait=0)
        self.assertEqual((lock.held, await self.tokens()), (False, []))

    async def test_an_awaited_lock_is_held_until_release(self) -> None:
        lock = self.client.lock("a")
        self.assertFalse(lock.held)
        for _ in range(2):
            await asyncio.wait_for(lock.acquire(), TIMEOUT)
            self.assertEqual(await self.tokens(), [lock.token])
            with self.assertRaisesRegex(RuntimeError, "already in use"):
                await lock
            await lock.release()
            self.assertEqual(await self.tokens(), [])
        async with await self.client.lock("a") as lock:
            self.assertEqual(await self.tokens(), [lock.token])

    async def test_a_task_that_has_used_a_lock_can_acquire_it_through_a_helper_task(self) -> None:
        lock = self.client.lock("a")
        async with lock:
            pass
        for acquire in (lambda: asyncio.wait_for(lock, TIMEOUT), lambda: asyncio.gather(lock), lambda: asyncio.shield(lock)):
            await acquire()
            self.assertEqual((lock.held, await self.tokens()), (True, [token := lock.token]))
            await lock.release()
            self.assertEqual((lock.held, lock.token, await self.tokens()), (False, token, []))
        async with contextlib.AsyncExitStack() as stack:
            await asyncio.wait_for(stack.enter_async_context(lock), TIMEOUT)
            self.assertEqual((lock.held, await self.tokens()), (True, [lock.token]))
        self.assertEqual(await self.tokens(), [])

    async def test_a_second_release_does_not_end_the_hold_of_a_running_task(self) -> None:
        lock = self.client.lock("a")
        async with lock:
            pass
        is_granted, may_release = asyncio.Event(), asyncio.Event()

        async def hold() -> bool:
            await lock
            is_granted.set()
            await may_release.wait()
            was_held = lock.held
            await lock.release()
            return was_held

        holder = asyncio.create_task(hold())
        await is_granted.wait()
        await lock.release()
        may_release.set()
        self.assertTrue(await holder)

    async def test_a_task_whose_acquire_has_failed_releases_nothing(self) -> None:
        async def fail(lock: lockd.AsyncLock, has_held_before: bool) -> None:
            if has_held_before:
                async with lock:
                    pass
            await turns.wait()
            await turns.wait()
            with self.assertRaises((RuntimeError, lockd.TimedOut)):
                try:
                    await lock.acquire()
                finally:
                    await lock.release()
            await lock.release()

        log = capture_log(self)
        ways = {"directly": lambda lock: lock.acquire(), "in a helper task": asyncio.gather, "in a block": lambda lock: lock.__aenter__()}
        for (way, acquire), has_held_before in itertools.product(ways.items(), (False, True)):
            with self.subTest(way, has_held_before=has_held_before):
                lock, turns = self.client.lock(way, wait=0), asyncio.Barrier(2)
                other = asyncio.create_task(fail(lock, has_held_before))
                await turns.wait()
                await acquire(lock)
                await turns.wait()
                await other
                is_held, tokens = lock.held, await self.tokens(way)
                await lock.release()
                self.assertEqual((is_held, tokens, await self.tokens(way)), (True, [lock.token], []))
        self.assertIn("ignored a release() of lock 'directly'", log[0])

    async def test_a_failed_task_leaves_a_later_hold_alone_until_it_is_handed_on(self) -> None:
        async def hold() -> None:
            await lock
            await turns.wait()
            await turns.wait()
            lock.hand_on()

        lock, turns = self.client.lock("a", wait=0), asyncio.Barrier(2)
        async with self.rival.lock("a"):
            with self.assertRaises(lockd.TimedOut):
                await lock
        holder = asyncio.create_task(hold())
        await turns.wait()
        with self.assertLogs("lockd"):
            await lock.release()
        self.assertEqual(await self.tokens(), [lock.token])
        await turns.wait()
        await holder
        await lock.release()
        self.assertEqual(await self.tokens(), [])
        await asyncio.gather(lock)  # A helper task acquires it for the task that has failed before.
        await lock.release()
        self.assertEqual(await self.tokens(), [])

    async def test_an_unlock_is_not_confirmed_inside_the_block(self) -> None:
        with self.assertRaises(lockd.LockLost):
            async with self.client.lock("a") as lock:
                self.cluster.ask("unlock", "a")
                self.assertTrue(await lock.wait_until_lost(TIMEOUT))
                with self.assertRaises(lockd.TimedOut):
                    await self.rival.lock("a", wait=0.2)
        self.assertEqual(await self.tokens(), [])

    async def test_close_waits_for_callbacks(self) -> None:
        seen = []

        async def on_lost() -> None:
            await asyncio.sleep(0.2)
            seen.append("cleaned up")
            await self.client.close()

        lock = await self.client.lock("a")
        lock.on_lost(on_lost)
        self.cluster.ask("unlock", "a")
        self.assertTrue(await lock.wait_until_lost(TIMEOUT))
        await self.client.close()
        self.assertEqual(seen, ["cleaned up"])
        with self.assertRaises(lockd.LockLost):
            await lock.release()

    async def test_a_block_of_another_task_does_not_take_over_an_awaited_lock(self) -> None:
        lock = await self.client.lock("a", wait=0)
        with self.assertLogs("lockd") as logs, self.assertRaises(lockd.TimedOut):
            await asyncio.create_task(lock.__aenter__())
        self.assertIn("hand_on()", logs.output[0])
        self.assertEqual((lock.held, await self.tokens()), (True, [lock.token]))
        await lock.release()

    async def test_a_dispatcher_waits_for_a_permit_that_it_has_handed_on(self) -> None:
        async def work() -> int:
            await self.wait_for_waiters(1)
            await asyncio.sleep(0.1)
            async with lock:
                return lock.token

        self.enterContext(mock.patch("lockd.driver._WAIT_CHECK_INTERVAL", 0.01))
        lock = await self.client.lock("a", of=1)
        with self.assertRaisesRegex(lockd.Deadlock, "hand_on"):
            await self.client.lock("a", of=1)
        await self.wait_for_waiters(0)
        token, worker = lock.hand_on().token, asyncio.create_task(work())
        async with self.client.lock("a", of=1):
            self.assertEqual(await worker, token)

    async def test_a_leader_that_fails_campaigns_again_only_after_a_loss(self) -> None:
        async def lead(lock: lockd.AsyncLock) -> None:
            if lock.previous != "revoked":
                self.cluster.ask("unlock", "failing", "--now")
            raise KeyError(lock.previous)

        with self.assertLogs("lockd", "ERROR"), self.assertRaisesRegex(KeyError, "revoked"):
            await self.client.election("failing").run(lead)
        async with self.client.lock("failing", shared=True):
            self.assertIsNone(await self.client.election("failing").leader())

    async def test_tasks_that_share_a_lock_take_turns(self) -> None:
        lock = self.client.lock("a")

        async def work() -> int:
            async with lock:
                self.assertEqual(await self.tokens(), [lock.token])
                return lock.token

        self.assertEqual(len(set(await asyncio.gather(*(work() for _ in range(20))))), 20)

    async def test_a_cancelled_wait_leaves_nothing_behind(self) -> None:
        async with self.rival.lock("a"):
            waiter = asyncio.ensure_future(self.client.lock("a"))
            await self.wait_for_waiters(1)
            waiter.cancel()
            await self.wait_for_waiters(0)
        self.assertEqual(await self.tokens(), [])

    async def test_a_grant_that_races_with_a_cancellation_is_released_as_unused(self) -> None:
        waiter = asyncio.ensure_future(self.client.lock("a", at_least=3600))
        await asyncio.sleep(0)
        with lockd.Client(self.cluster.endpoints) as observer:
            while not observer.get("a").holders:  # The event loop does not run, so the task cannot see its grant.
                time.sleep(0.005)
        waiter.cancel()
        async with self.rival.lock("a", wait=TIMEOUT):
            self.assertTrue(waiter.cancelled())

    async def test_a_cancelled_block_releases_the_lock(self) -> None:
        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(None) as timeout, self.client.lock("a"):
                timeout.reschedule(0)
                await asyncio.Event().wait()
        self.assertEqual(await self.tokens(), [])

    async def test_a_grant_for_a_closed_event_loop_is_released(self) -> None:
        def abandon_a_waiter() -> None:
            loop = asyncio.new_event_loop()
            loop.set_exception_handler(lambda *_: None)
            self.waiter = loop.create_task(self.client.lock("a").acquire())
            loop.run_until_complete(self.wait_for_waiters(1))
            loop.close()

        async with self.rival.lock("a"):
            await asyncio.to_thread(abandon_a_waiter)
        async with self.rival.lock("a", wait=TIMEOUT) as lock:
            self.assertEqual(await self.tokens(), [lock.token])

    async def test_a_loss_calls_back_in_the_loop_and_raises(self) -> None:
        called = asyncio.Event()

        async def on_lost() -> None:
            called.set()

        with self.assertRaisesRegex(lockd.LockLost, "operator"):
            async with self.client.lock("a") as lock:
                lock.on_lost(on_lost)
                self.assertFalse(await lock.wait_until_lost(0))
                self.cluster.ask("unlock", "a")
                self.assertTrue(await lock.wait_until_lost(TIMEOUT))
                await asyncio.wait_for(called.wait(), TIMEOUT)

    async def test_close_keeps_the_lock_of_a_running_block_of_another_task(self) -> None:
        with self.assertRaisesRegex(lockd.LockLost, "closed"):
            async with self.rival.lock("a") as lock:
                await asyncio.create_task(self.rival.close())
                self.assertEqual((lock.held, await self.tokens()), (False, [lock.token]))
        self.assertEqual(await self.tokens(), [])

    async def assert_passes_on_only_after_its_release(self, lock: lockd.AsyncLock) -> None:
        self.assertEqual((lock.held, await self.tokens()), (False, [lock.token]))
        with self.assertRaisesRegex(lockd.LockLost, "its client was closed"):
            await lock.release()
        async with self.client.lock("a", wait=0) as successor:
            self.assertEqual(successor.previous, "expired")

    async def test_close_keeps_a_handle_of_the_closing_task(self) -> None:
        for close in lockd.AsyncClient.close, lockd.AsyncClient.aclose:
            client = lockd.AsyncClient(self.cluster.endpoints, ttl=TIMEOUT)
            lock = await client.lock("a")
            await close(client)
            await self.assert_passes_on_only_after_its_release(lock)

    async def test_close_keeps_a_handle_under_which_another_task_works(self) -> None:
        [lock] = await asyncio.gather(self.rival.lock("a"))  # The task that acquires it ends at once.
        worker = asyncio.create_task(lock.wait_until_lost(TIMEOUT))
        await self.rival.close()
        self.assertTrue(await worker)
        await self.assert_passes_on_only_after_its_release(lock)

    async def test_a_callback_that_closes_does_not_wait_for_itself(self) -> None:
        self.enterContext(mock.patch.object(callbacks, "WAIT_MAX", 2 * TIMEOUT))
        for client, close in (self.client, self.client.close), (self.rival, lambda: self.close_in_helper(self.rival)):
            lock = await client.lock("a")
            lock.on_lost(close)
            self.cluster.ask("unlock", "a")
            async with asyncio.timeout(TIMEOUT / 2):
                with self.assertRaisesRegex(lockd.Unavailable, "closed"):
                    await client.lock("a")
            with self.assertRaises(lockd.LockLost):
                await lock.release()

    @staticmethod
    async def close_in_helper(client: lockd.AsyncClient) -> None:
        await asyncio.gather(client.close())

    async def test_a_task_cannot_wait_for_itself_but_can_reenter(self) -> None:
        async with self.client.rlock("a") as outer:
            with self.assertRaisesRegex(lockd.Deadlock, "already held by this task"):
                await self.client.lock("a")
            async with self.client.rlock("a") as inner:
                self.assertIs(inner, outer)
            with self.assertRaises(lockd.TimedOut):
                await asyncio.create_task(self.client.rlock("a", wait=0).__aenter__())
            self.assertEqual(await self.tokens(), [outer.token])
        self.assertEqual(await self.tokens(), [])

    async def test_decorator(self) -> None:
        @self.client.locked("a", reentrant=True)
        async def descend(depth: int) -> list[int]:
            self.assertEqual(await self.tokens(), [lockd.current_lock().token])
            return [depth, *await descend(depth - 1)] if depth else []

        self.assertEqual((await descend(2), descend.__name__, await self.tokens()), ([2, 1], "descend", []))

    async def test_mistakes_raise_and_lock_nothing(self) -> None:
        async def generate() -> AsyncIterator[int]:
            yield 1

        for function in (generate, lambda: None):
            self.assertRaisesRegex(TypeError, "async def", self.client.locked("a"), function)
        self.assertFalse(callable(self.client.lock("a")))
        self.assertRaisesRegex(TypeError, "async with", self.client.lock("a").__enter__)
        self.assertRaisesRegex(RuntimeError, "not been acquired", lambda: self.client.lock("a").token)
        with lockd.Client(self.cluster.endpoints) as blocking:
            with self.assertRaisesRegex(TypeError, "AsyncClient"):
                async with blocking.lock("a"):
                    self.fail("the block ran")
            self.assertEqual(blocking.get("a").status, "free")

    async def test_decorators_reject_results_whose_code_runs_later(self) -> None:
        def generate():
            yield 1

        async def generate_later():
            yield 1

        class Awaitable:
            def __await__(self):
                yield

        lazy = [contextlib.contextmanager(generate), contextlib.asynccontextmanager(generate_later),
                functools.partial(contextlib.contextmanager(generate)), lambda: generate(), lambda: generate_later(),
                lambda: asyncio.sleep(0), lambda: map(print, [1]), lambda: filter(print, [1])]
        with lockd.Client(self.cluster.endpoints) as blocking:
            for function in (*lazy, Awaitable):
                with self.subTest(function), self.assertRaisesRegex(TypeError, "cannot protect"):
                    blocking.locked("a")(function)()
            eager = functools.wraps(generate)(lambda: list(generate()))
            self.assertEqual(blocking.locked("a")(eager)(), [1])
        for function in lazy:
            async def produce():
                return function()

            with self.subTest(function), self.assertRaisesRegex(TypeError, "cannot protect"):
                await self.client.locked("a")(produce)()
        self.assertEqual(await self.tokens(), [])

    async def test_guards_refuse_an_unfinished_future(self) -> None:
        async def start(*_: object) -> asyncio.Future[None]:
            return asyncio.Future()

        for guard in (self.client.locked("a")(start), lambda: self.client.election("a").run(start)):
            with self.assertRaisesRegex(TypeError, "Wait for its futures"):
                await guard()
        self.assertEqual(await self.tokens(), [])

    async def test_an_abandoned_generator_releases_its_own_reentrant_block(self) -> None:
        rlock = self.client.rlock("a", shared=True)

        async def rows():
            async with rlock:
                yield 1

        async def consume() -> None:
            async for _ in rows():
                break

        async def expect_tokens(tokens: list[int]) -> None:
            async with asyncio.timeout(TIMEOUT):
                while await self.tokens() != tokens:
                    await asyncio.sleep(0.005)

        await consume()
        async with rlock as lock:  # The generator is closed while this block shares its grant.
            await asyncio.create_task(consume())
            await expect_tokens([lock.token])
            self.assertTrue(lock.held)
        await expect_tokens([])

    async def test_waiting_for_oneself_through_another_task_logs_a_warning(self) -> None:
        async def enter() -> None:
            async with self.client.rlock("a"):
                pass

        async def expect_warning(request):
            with (mock.patch.multiple("lockd.driver", _WAIT_CHECK_INTERVAL=0.01, _LONG_WAIT=0.01, _WARNING_INTERVAL=0),
                  self.assertLogs("lockd", "WARNING") as logs):
                task = asyncio.ensure_future(request)
                async with asyncio.timeout(TIMEOUT):
                    while not logs.output:
                        await asyncio.sleep(0.005)
            self.assertRegex(logs.output[0], "lock 'a', which this client itself holds")
            return task

        async with self.client.rlock("a"):
            child = await expect_warning(enter())
        await child
        first = await asyncio.ensure_future(self.client.lock("a"))  # as asyncio.wait_for does in Python 3.11
        second = await expect_warning(self.client.lock("a"))
        await first.release()
        await (await second).release()

    async def test_a_semaphore_whose_queue_stops_logs_a_warning(self) -> None:
        self.enterContext(mock.patch.multiple("lockd.driver", _WAIT_CHECK_INTERVAL=0.01, _LONG_WAIT=0.1))
        log = capture_log(self)
        async with self.client.lock("a", of=2):
            requests = [asyncio.ensure_future(self.client.lock("a", permits=permits, of=2)) for permits in (1, 2)]
            await (await requests[0]).release()
            async with asyncio.timeout(TIMEOUT):
                while not log:
                    await asyncio.sleep(0.005)
        await (await requests[1]).release()
        self.assertRegex(log[0], "lock 'a', which this client itself holds")

    async def test_list_and_watch(self) -> None:
        async with self.client.lock("w/1", value="old") as lock, self.rival.watch(prefix="w/") as watch:
            self.assertEqual([each.name for each in await self.rival.list("w/")], ["w/1"])
            self.assertEqual((await anext(watch)).kind, "state")
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(anext(watch), 0.01)
            await lock.set_value("new")
            event = await anext(watch)
            self.assertEqual((event.kind, event.name, event.value), ("value", "w/1", b"new"))

    async def test_watch_has_its_state_after_the_last_state_event(self) -> None:
        empty = self.rival.watch(prefix="whole/")
        self.assertRaisesRegex(RuntimeError, "async with", getattr, empty, "has_state")
        async with empty:
            self.assertTrue(empty.has_state)
        async with self.client.lock("whole/a"), self.client.lock("whole/b"), self.rival.watch(prefix="whole/") as watch:
            self.assertFalse(watch.has_state)
            self.assertEqual([((await anext(watch)).kind, watch.has_state) for _ in range(2)], [("state", False), ("state", True)])

    async def test_election(self) -> None:
        terms: list[int] = []

        async def lead(lock: lockd.AsyncLock) -> str:
            terms.append(lock.token)
            while not (leader := await anext(leaders)):
                pass
            self.assertEqual((leader.token, leader.value), (lock.token, b"me"))
            if len(terms) == 1:
                self.cluster.ask("unlock", "a")
                await lock.wait_until_lost()
            return "done"

        async with contextlib.aclosing(self.rival.election("a").observe()) as leaders:
            self.assertIsNone(await anext(leaders))
            self.assertEqual((await self.client.election("a").run(lead, "me"), len(terms)), ("done", 2))
        self.assertIsNone(await self.rival.election("a").leader())

    async def test_a_leader_that_only_returns_a_coroutine_is_refused(self) -> None:
        async def lead(lock: lockd.AsyncLock) -> object:
            return asyncio.sleep(0)

        with self.assertRaisesRegex(TypeError, "`await`"):
            await self.client.election("a").run(lead)


unittest.main()
