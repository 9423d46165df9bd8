"""A thread pool runs unrelated jobs in one thread, so a thread does not identify a holder. Runs against a real node."""
import asyncio
import contextlib
import functools
import queue
import unittest
from concurrent.futures import ThreadPoolExecutor
from multiprocessing import TimeoutError as PoolTimeout
from multiprocessing.pool import ThreadPool
from unittest import mock

import lockd
from nodes import TIMEOUT, capture_log, eventually, shared_cluster


class PoolTest(unittest.TestCase):
    def setUp(self) -> None:
        executor = self.enterContext(ThreadPoolExecutor(1))
        pool = self.enterContext(ThreadPool(1))
        self.client = self.enterContext(lockd.Client(shared_cluster().endpoints, ttl=TIMEOUT))
        # Each starts a job, and returns a function that waits for its result. The second pool calls all jobs from one frame.
        self.starters = (lambda job, *arguments: executor.submit(job, *arguments).result,
                         lambda job, *arguments: pool.apply_async(job, arguments).get)
        self.enterContext(mock.patch.multiple("lockd.driver", _WAIT_CHECK_INTERVAL=0.2, _WARNING_INTERVAL=0))
        self.warnings = capture_log(self)

    def tokens(self) -> list[int]:
        return [holder.token for holder in self.client.get("a").holders]

    def assert_waits_with_a_warning(self, result) -> None:
        def has_result() -> bool:
            with contextlib.suppress(TimeoutError, PoolTimeout):
                return bool(result(0))
            return False

        self.assertTrue(eventually(lambda: self.warnings or has_result()))
        self.assertFalse(has_result(), "two jobs have the lock")
        self.assertRegex(self.warnings.pop(), "lock 'a', which this thread acquired earlier.*rlock")

    def test_a_job_waits_for_the_suspended_generator_of_an_earlier_job(self) -> None:
        def dependency(make):
            with make("a") as lock:
                yield lock

        for start in self.starters:
            for make in (self.client.lock, self.client.rlock):
                first, second = dependency(make), dependency(make)
                start(next, first)(TIMEOUT)
                result = start(next, second)
                self.assert_waits_with_a_warning(result)
                first.close()
                self.assertEqual([result(TIMEOUT).token], self.tokens())
                second.close()

    def test_a_job_waits_for_the_context_manager_that_an_earlier_job_has_entered(self) -> None:
        @contextlib.contextmanager
        def dependency(make):
            with make("a") as lock:
                yield lock

        reused = self.client.rlock("a")
        for start in self.starters:
            for make in (lambda: dependency(self.client.lock), lambda: dependency(self.client.rlock), lambda: reused):
                first, second = make(), make()
                start(first.__enter__)(TIMEOUT)
                result = start(second.__enter__)
                self.assert_waits_with_a_warning(result)
                first.__exit__(None, None, None)
                self.assertEqual([result(TIMEOUT).token], self.tokens())
                second.__exit__(None, None, None)

    def test_a_job_waits_for_the_lock_that_an_earlier_job_has_returned(self) -> None:
        for start in self.starters:
            first = start(self.client.lock, "a")(TIMEOUT)
            result = start(self.client.lock, "a")
            self.assert_waits_with_a_warning(result)
            first.release()
            result(TIMEOUT).release()

    def test_a_function_waits_for_the_lock_that_it_has_passed_on(self) -> None:
        passed = queue.SimpleQueue()

        def produce():
            lock = self.client.lock("a")
            passed.put(lock)
            return self.client.lock("a")

        result = self.starters[0](produce)
        first = passed.get(timeout=TIMEOUT)
        self.assert_waits_with_a_warning(result)
        first.release()
        result(TIMEOUT).release()

    def test_a_job_cannot_wait_for_a_lock_that_only_it_can_release(self) -> None:
        @contextlib.contextmanager
        def wrapper():
            with self.client.lock("a"):
                yield

        def plain():
            lock = self.client.lock("a")
            try:
                self.client.lock("a")
            finally:
                lock.release()

        def wrapped():
            with wrapper():
                self.client.lock("a")

        for start in self.starters:
            for job in (plain, wrapped):
                self.assertRaises(lockd.Deadlock, start(job), TIMEOUT)

    def test_tasks_of_one_event_loop_neither_share_a_blocking_lock_nor_hang(self) -> None:
        async def task(make):
            with make("a"):
                await asyncio.sleep(0)

        async def both(make):
            return [type(result) for result in await asyncio.gather(task(make), task(make), return_exceptions=True)]

        for make in (self.client.lock, self.client.rlock):
            self.assertEqual(self.starters[0](asyncio.run, both(make))(TIMEOUT), [type(None), lockd.Deadlock])

    def test_a_reentrant_lock_nests_through_wrappers(self) -> None:
        @contextlib.contextmanager
        def wrapper():
            with self.client.rlock("a", wait=0) as lock:
                yield lock

        class Wrapper:
            def __enter__(_):
                return reused.__enter__()

            def __exit__(_, *exception):
                reused.__exit__(*exception)

        reused = self.client.rlock("a", wait=0)
        for make in (wrapper, Wrapper, lambda: reused):
            with make() as outer, make() as inner:
                self.assertIs(inner, outer)
            with contextlib.ExitStack() as stack:
                outer = stack.enter_context(make())
                self.assertIs(stack.enter_context(make()), outer)
                with make() as inner:
                    self.assertIs(inner, outer)
                self.assertEqual(self.tokens(), [outer.token])
            self.assertEqual(self.tokens(), [])

    def test_a_loop_that_calls_jobs_from_several_places_keeps_them_apart(self) -> None:
        def run(jobs):
            for job, keywords in jobs:
                if keywords is None:
                    job()
                else:
                    job(**keywords)

        rlock = self.client.rlock("a", wait=0)
        jobs = [(rlock.__enter__, None), (functools.partial(rlock.__enter__), None), (rlock.__enter__, {})]
        for first in jobs:
            for second in jobs:
                self.assertRaises(lockd.TimedOut, run, [first, second])
                rlock.__exit__(None, None, None)

    def test_a_reentrant_lock_nests_in_comprehensions_loops_and_handlers(self) -> None:
        rlock = self.client.rlock("a", wait=0)
        with contextlib.ExitStack() as stack:
            locks = [stack.enter_context(rlock) for _ in range(2)]
            with rlock as inner:
                self.assertEqual(locks, [inner, inner])
        for _ in range(100):  # The interpreter optimizes code that runs often.
            try:
                raise KeyError
            except KeyError:
                with rlock as outer:
                    try:
                        raise KeyError
                    except KeyError:
                        with rlock as inner:
                            self.assertIs(inner, outer)

    def test_the_error_explains_why_a_block_of_a_finished_function_does_not_nest(self) -> None:
        def begin():
            stack.enter_context(self.client.rlock("a", wait=0))

        with contextlib.ExitStack() as stack:
            begin()
            self.assertRaisesRegex(lockd.TimedOut, "inside the function that has entered the outer block", begin)

    def test_a_reentrant_lock_follows_its_generator_to_another_thread(self) -> None:
        def steps():
            with self.client.rlock("a") as outer:
                yield outer
                with self.client.rlock("a", wait=0) as inner:
                    yield inner

        generator = steps()
        self.assertIs(self.starters[0](next, generator)(TIMEOUT), next(generator))
        del generator  # The client must not keep it alive.
        self.assertTrue(eventually(lambda: not self.tokens()))


unittest.main()
