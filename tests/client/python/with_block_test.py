"""A `with lock:` block never runs without the lock, however the Lock object is used. Runs against a real node."""
import asyncio
import contextlib
import json
import os
import subprocess
import sys
import textwrap
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import lockd
from nodes import TIMEOUT, eventually, shared_cluster


class WithBlockTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.threads = self.enterContext(ThreadPoolExecutor(4))
        self.client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT))

    def tokens(self) -> list[int]:
        """Returns the fencing tokens of the holders of lock "a", according to the cluster."""
        return [int(holder["token"]) for holder in json.loads(self.cluster.ask("get", "a", "--json"))["holders"]]

    def assert_protected(self, lock: lockd.Lock) -> None:
        self.assertTrue(lock.held)
        self.assertIn(lock.token, self.tokens())

    def assert_entry_raises(self, lock: lockd.Lock, error: type[Exception], message: str) -> None:
        has_run = False
        with self.assertRaisesRegex(error, message), lock:
            has_run = True
        self.assertFalse(has_run)

    def lose(self, lock: lockd.Lock) -> None:
        self.cluster.ask("session", "end", json.loads(self.cluster.ask("get", "a", "--json"))["session_id"], "--now")
        self.assertTrue(eventually(lambda: not lock.held))

    def test_each_round_of_a_loop_acquires_the_lock(self) -> None:
        lock = self.client.lock("a")
        tokens = []
        for _ in range(3):
            with lock:
                self.assert_protected(lock)
                tokens.append(lock.token)
            self.assertEqual((lock.held, self.tokens()), (False, []))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_a_block_after_release_acquires_with_the_original_arguments(self) -> None:
        lock = self.client.lock("a", wait=0)
        lock.release()
        with self.client.lock("a"):
            self.assert_entry_raises(lock, lockd.TimedOut, "'a' is held")
        with lock:
            self.assert_protected(lock)

    def test_a_block_may_release_early(self) -> None:
        with self.client.lock("a") as lock:
            lock.release()
            self.assertEqual(self.tokens(), [])

    def test_a_lost_lock_raises_on_entry_and_can_then_be_retried(self) -> None:
        lock = self.client.lock("a")
        self.lose(lock)
        self.assert_entry_raises(lock, lockd.LockLost, "'a' is lost")
        with lock:
            self.assert_protected(lock)

    def test_a_thread_whose_block_was_refused_releases_nothing(self) -> None:
        def enter_and_release() -> None:
            try:
                self.assert_entry_raises(lock, lockd.TimedOut, "'a' is held")
            finally:
                lock.release()

        with self.client.lock("a", wait=0) as lock, self.assertLogs("lockd") as log:
            self.threads.submit(enter_and_release).result(TIMEOUT)
            self.assert_protected(lock)
        self.assertIn("by a thread that has failed to acquire it", log.output[0])

    def test_close_waits_for_the_block_of_a_daemon_thread(self) -> None:
        def lead() -> None:
            with contextlib.suppress(lockd.LockLost), self.client.lock("a") as lock:
                is_leading.set()
                lock.wait_until_lost()
                time.sleep(0.3)
                has_cleaned_up.set()

        is_leading, has_cleaned_up = threading.Event(), threading.Event()
        thread = threading.Thread(target=lead, daemon=True)
        thread.start()
        self.assertTrue(is_leading.wait(TIMEOUT))
        with mock.patch("lockd.callbacks.WAIT_MAX", TIMEOUT):
            self.client.close()
        self.assertTrue(has_cleaned_up.is_set())
        thread.join()  # The end of the block waits for the cluster.
        self.assertEqual(self.tokens(), [])

    def test_close_stops_waiting_for_a_block_that_hangs_and_keeps_its_lock(self) -> None:
        def hang() -> None:
            with contextlib.suppress(lockd.LockLost), self.client.lock("a"):
                is_in_block.set()
                may_end.wait()

        is_in_block, may_end = threading.Event(), threading.Event()
        thread = threading.Thread(target=hang, daemon=True)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(may_end.set)
        self.assertTrue(is_in_block.wait(TIMEOUT))
        with mock.patch("lockd.callbacks.WAIT_MAX", 0.05):
            self.client.close()
        self.assertEqual(len(self.tokens()), 1)

    def test_a_reentrant_lock_nests_on_one_line_without_debug_ranges(self) -> None:
        program = textwrap.dedent(f"""
            import lockd
            client = lockd.Client({self.cluster.endpoints!r})
            def inner():
                with client.rlock("a", wait=0) as lock: return lock
            def outer():
                with client.rlock("a") as lock: assert inner() is lock
            outer()
            with client.rlock("a"): inner()
            with client.rlock("a"), client.rlock("a", wait=0): pass""")
        subprocess.run([sys.executable, "-X", "no_debug_ranges", "-c", program], check=True, timeout=TIMEOUT)

    def test_no_block_runs_after_the_client_is_closed(self) -> None:
        lock = self.client.lock("a")
        self.client.close()
        self.assert_entry_raises(lock, lockd.LockLost, "its client was closed")
        self.assert_entry_raises(lock, lockd.Unavailable, "closed")

    def test_no_block_runs_in_a_forked_process(self) -> None:
        lock = self.client.lock("a")
        self.addCleanup(lock.release)
        child = os.fork()
        if child == 0:
            try:
                with lock:
                    os._exit(1)
            except lockd.LockLost:
                os._exit(0)
            finally:
                os._exit(2)
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 0)

    def test_nesting_raises_and_the_outer_block_keeps_the_lock(self) -> None:
        with self.client.lock("a") as lock:
            self.assert_entry_raises(lock, RuntimeError, "not re-entrant")
            self.assert_protected(lock)

    def test_a_second_asyncio_task_raises_instead_of_blocking_the_loop(self) -> None:
        lock = self.client.lock("a")

        async def task() -> None:
            with lock:
                await asyncio.sleep(0)
                self.assert_protected(lock)

        async def both() -> list[type]:
            return [type(result) for result in await asyncio.gather(task(), task(), return_exceptions=True)]

        self.assertEqual(asyncio.run(both()), [type(None), RuntimeError])

    def test_threads_that_share_an_exclusive_lock_take_turns(self) -> None:
        lock = self.client.lock("a")
        inside = threading.Lock()

        def work(_: int) -> int:
            with lock:
                self.assertTrue(inside.acquire(blocking=False), "two threads are inside")
                try:
                    self.assert_protected(lock)
                finally:
                    inside.release()
            lock.release()  # This must not affect the thread that holds the lock now.
            return lock.token

        self.assertEqual(len(set(self.threads.map(work, range(12), timeout=TIMEOUT))), 12)

    def test_a_reader_keeps_the_lock_when_another_thread_leaves(self) -> None:
        lock = self.client.lock("a", shared=True)

        def read() -> int:
            with lock:
                return len(self.tokens())

        with lock:
            self.assertEqual(self.threads.submit(read).result(TIMEOUT), 2)
            self.assert_protected(lock)

    def test_a_release_by_another_thread_takes_effect_when_the_block_ends(self) -> None:
        with self.client.lock("a") as lock:
            self.threads.submit(lock.release).result(TIMEOUT)
            self.assertEqual((lock.held, self.tokens()), (False, [lock.token]))
        self.assertEqual(self.tokens(), [])

    def test_a_block_may_end_in_another_thread(self) -> None:
        lock = self.client.lock("a")
        for _ in range(2):
            self.threads.submit(lock.__enter__).result(TIMEOUT)
            self.assert_protected(lock)
            lock.__exit__(None, None, None)
            self.assertEqual(self.tokens(), [])

    def test_only_a_callback_from_outside_a_block_applies_to_later_blocks(self) -> None:
        lock = self.client.lock("a")
        calls: list[str] = []
        lock.on_lost(lambda: calls.append("outside"))
        with lock:
            lock.on_lost(lambda: calls.append("first block"))
        with self.assertRaises(lockd.LockLost), lock:
            self.assert_protected(lock)
            lock.on_lost(lambda: calls.append("second block"))
            self.lose(lock)
        self.assertTrue(eventually(lambda: "second block" in calls))
        self.assertEqual(calls, ["outside", "second block"])


unittest.main()
