"""The rules of docs/clients.md, where they concern the types of the blocking client. Runs against a real node."""
import asyncio
import contextlib
import functools
import os
import threading
import time
import unittest
from collections.abc import AsyncIterator
from concurrent.futures import Future, ThreadPoolExecutor
from unittest import mock

import lockd
from lockd.core.machine import Machine
from nodes import TIMEOUT, TidyClient, capture_log, eventually, free_address, shared_cluster


class RulesTest(unittest.TestCase):
    def setUp(self):
        self.cluster, self.log = shared_cluster(), capture_log(self)
        self.threads = self.enterContext(ThreadPoolExecutor())
        self.client = self.enterContext(TidyClient(self.cluster.endpoints, ttl=TIMEOUT))

    def assert_logged(self, text):
        self.assertTrue(eventually(lambda: any(text in line for line in self.log)), self.log)

    def test_the_former_owner_waits_like_any_other(self):
        lock = self.client.lock("a", max_hold=3600)
        self.assertRaisesRegex(lockd.Deadlock, "hand_on", self.client.lock, "a")
        self.assertIs(lock.hand_on(), lock)
        self.assertRaisesRegex(lockd.TimedOut, "is held or delayed", self.client.lock, "a", wait=0)
        self.threads.submit(lambda: eventually(lambda: self.client.get("a").waiters) and lock.release())
        with self.client.lock("a") as second:
            self.assertRaisesRegex(RuntimeError, "cannot be handed on", second.hand_on)

    def test_a_wrapper_is_inside_its_block_while_it_enters(self):
        class Transaction(contextlib.ExitStack):
            def __enter__(self):
                self.enter_context(make("a"))
                begin()

        def begin():
            with make("a"):
                holders.append(len(self.client.get("a").holders))

        self.threads.submit(int).result()  # With a single thread, every wait for an own hold is a deadlock.
        make, holders = functools.partial(self.client.rlock, wait=0), []
        with Transaction():
            self.assertEqual(holders, [1])
        make = self.client.lock
        with contextlib.closing(Transaction()) as transaction, self.assertRaises(lockd.Deadlock), transaction:
            self.fail("the block has started")

    def test_a_deadlock_in_a_function_that_also_calls_enter(self):
        self.threads.submit(int).result()
        with self.client.lock("a"), self.assertRaises(lockd.Deadlock):
            self.client.lock("a").__enter__()

    def test_a_long_wait_for_the_same_client_warns_once(self):
        self.enterContext(mock.patch.multiple("lockd.driver", _WAIT_CHECK_INTERVAL=0.01, _LONG_WAIT=0.02))
        rival = self.enterContext(lockd.Client(self.cluster.endpoints))
        with self.client.lock("a", shared=True):
            writer = self.threads.submit(lambda: rival.lock("a").release())
            self.assertTrue(eventually(lambda: self.client.get("a").waiters))
            reader = self.threads.submit(lambda: self.client.lock("a", shared=True, wait=TIMEOUT).release())
            self.assert_logged("'a', which this client itself holds")
            time.sleep(0.1)
        self.assertEqual((writer.result(), reader.result(), len(self.log)), (None, None, 1))

    def test_a_shared_holder_is_no_leader(self):
        with self.client.lock("a", shared=True):
            election = self.client.election("a")
            self.assertEqual((election.leader(), next(election.observe())), (None, None))

    def test_a_leader_that_fails_campaigns_again_only_after_a_loss(self):
        def lead(lock):
            if lock.previous != "revoked":
                self.cluster.ask("unlock", "failing", "--now")
            raise KeyError(lock.previous)

        self.assertRaisesRegex(KeyError, "revoked", self.client.election("failing").run, lead)
        self.assert_logged("campaigning again")

    def test_a_leader_whose_code_would_run_after_its_term_is_refused(self) -> None:
        async def generate(lock: lockd.Lock) -> AsyncIterator[None]:
            yield

        election = self.client.election("lazy")
        for lead in (lambda lock: asyncio.sleep(0), generate, lambda lock: (each for each in "ab"), lambda lock: Future()):
            with self.subTest(lead):
                self.assertRaises(TypeError, election.run, lead)
        self.assertIsNone(election.leader())

    def test_the_end_of_the_maximum_hold_time_is_a_loss(self):
        lock = self.client.lock("limited", max_hold=0.1).hand_on()
        with self.client.lock("limited") as successor:
            self.assertEqual((lock.held, lock.in_jeopardy), (False, True))
            self.assertRaisesRegex(lockd.LockLost, "maximum hold time", lock.release)
            self.assertEqual((successor.previous, successor.in_jeopardy), ("max_hold", False))
        self.assert_logged("lost the lock 'limited': its maximum hold time")

    def test_an_error_in_the_thread_of_the_client_is_a_loss(self):
        lock, lost = self.client.lock("orphan"), threading.Event()
        lock.on_lost(lost.set)
        with (mock.patch("threading.excepthook"), mock.patch("threading.Thread.start", side_effect=MemoryError),
              mock.patch.object(Machine, "step", side_effect=MemoryError)):
            self.client._driver._thread.join(TIMEOUT)
        self.assertEqual((lost.is_set(), lock.held), (True, False))
        self.assert_logged("lost the lock 'orphan': the client's background thread has ended with MemoryError")

    def test_a_lock_that_is_awaited_or_used_as_a_decorator_is_reported(self):
        async def wait():
            await self.client.lock("awaited")

        with self.assertWarns(ResourceWarning):
            self.assertRaises(TypeError, asyncio.run, wait())
            self.assertRaises(TypeError, lambda: self.client.lock("called")(print))
        for text in ("'awaited' was dropped", "'called' was dropped", "@client.locked()", "AsyncClient"):
            self.assert_logged(text)

    def test_a_variable_limits_the_wait_for_the_first_contact(self):
        address = free_address(self)
        with mock.patch.dict(os.environ, LOCKD_CONNECT_TIMEOUT="100ms"), lockd.Client(address) as client:
            self.assertRaisesRegex(lockd.Unavailable, address, self.threads.submit(client.lock, "a").result, TIMEOUT)
        with mock.patch.dict(os.environ, LOCKD_CONNECT_TIMEOUT="soon"):
            self.assertRaisesRegex(ValueError, "LOCKD_CONNECT_TIMEOUT.*'soon'", lockd.Client, address)


unittest.main()
