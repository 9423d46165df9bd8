"""A client that is created before a fork, as under gunicorn --preload or Celery. Runs against a real node."""
import asyncio
import multiprocessing
import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import lockd
from nodes import TIMEOUT, capture_log, eventually, shared_cluster


class ForkTest(unittest.TestCase):
    def setUp(self):
        self.client = self.enterContext(lockd.Client(shared_cluster().endpoints, ttl=TIMEOUT, timeout=TIMEOUT))

    def in_child(self, function):
        child = multiprocessing.get_context("fork").Process(target=function)
        child.start()
        self.addCleanup(child.kill)
        child.join(TIMEOUT)
        self.assertEqual(child.exitcode, 0)

    def holder(self, name):
        [holder] = self.client.get(name).holders
        return holder

    def test_a_decorated_function_works_in_children_and_grandchildren(self):
        @self.client.locked("a")
        def job():
            self.assertEqual(self.holder("a").token, lockd.current_lock().token)
            self.assertRegex(self.holder("a").owner, f":{os.getpid()}$")

        self.in_child(lambda: (job(), self.in_child(job), job()))
        job()

    def test_a_child_has_its_own_session_and_none_of_the_locks(self):
        def child():
            with self.client.lock("b"):
                self.assertNotEqual(self.holder("b").session_id, self.holder("a").session_id)
            self.assertFalse(lock.held)
            self.assertRaises(lockd.LockLost, lock.release)
            self.assertRaises(lockd.TimedOut, self.client.rlock("a", wait=0).__enter__)
            kept = self.client.lock("b")
            self.client.close()
            self.assertRaises(lockd.LockLost, kept.release)

        with self.client.rlock("a") as lock:
            self.in_child(child)
            self.assertEqual((self.holder("a").token, self.client.get("b").status), (lock.token, "free"))

    def test_only_the_end_of_the_parents_block_gives_a_lost_session_back(self):
        def child():
            self.assertRaises(lockd.LockLost, lock.release)
            self.assertEqual(self.holder("lost").token, lock.token)

        now, slept = lockd.clock.now, 0
        self.enterContext(mock.patch("lockd.clock.now", lambda: now() + slept))
        self.client = self.enterContext(lockd.Client(shared_cluster().endpoints, ttl=600, timeout=TIMEOUT))
        log = capture_log(self)
        with self.assertRaises(lockd.LockLost), self.client.lock("lost") as lock:
            slept = 600
            self.assertTrue(eventually(lambda: log))
            self.in_child(child)
            with ThreadPoolExecutor() as threads:
                threads.submit(lock.release).result()
            self.assertRaises(lockd.TimedOut, self.client.lock, "lost", wait=0)
        with self.client.lock("lost", wait=0) as again:
            self.assertEqual(again.previous, "expired")

    def test_threads_that_race_for_the_first_use_share_one_session(self):
        def session_of(name):
            start.wait()
            with self.client.lock(name):
                return self.holder(name).session_id

        start = threading.Barrier(4)
        self.in_child(lambda: self.assertEqual(len(set(ThreadPoolExecutor(4).map(session_of, "abcd"))), 1))

    def test_a_descendant_may_get_the_process_id_of_the_creator(self):
        with self.client.lock("a") as lock, mock.patch("os.getpid", return_value=os.getpid()):
            self.in_child(lambda: (self.assertFalse(lock.held), self.client.lock("b").release()))

    def test_a_child_that_waits_for_the_lock_of_its_parent_warns(self):
        def child():
            log = capture_log(self)
            waiter = ThreadPoolExecutor().submit(self.client.rlock("a").__enter__)
            self.assertTrue(eventually(lambda: "parent process" in str(log)))
            self.client.close()
            self.assertRaises(lockd.Unavailable, waiter.result)

        with self.client.rlock("a"), mock.patch("lockd.driver._WAIT_CHECK_INTERVAL", 0.01):
            self.in_child(child)

    def test_the_session_of_a_child_ends_with_it(self):
        with lockd.Client(shared_cluster().endpoints, ttl=3600, owner="short-lived") as client:
            self.in_child(lambda: client.lock("a").release())
        self.assertNotIn("short-lived", shared_cluster().ask("sessions", "--json"))

    def test_a_child_does_not_keep_the_grace_of_its_dead_parent_from_starting(self):
        def parent():
            with lockd.Client(shared_cluster().endpoints, ttl=3600, grace=3).lock("crashed"):
                if os.fork() == 0:
                    os.close(writer)
                    os.read(reader, 1)
                os._exit(0)

        reader, writer = os.pipe()
        for descriptor in (reader, writer):
            self.addCleanup(os.close, descriptor)
        multiprocessing.get_context("fork").Process(target=parent).start()
        self.assertTrue(eventually(lambda: self.client.get("crashed").previous == "disconnected"))

    def test_a_child_does_not_keep_the_waiter_of_its_dead_parent_present(self):
        def parent():
            client = lockd.Client(shared_cluster().endpoints, ttl=3600)
            client.get("awaited")
            if os.fork() == 0:
                os.close(writer)
                os.read(reader, 1)
                os._exit(0)
            with client.lock("awaited"):
                pass

        reader, writer = os.pipe()
        for descriptor in (reader, writer):
            self.addCleanup(os.close, descriptor)
        with self.client.lock("awaited"):
            process = multiprocessing.get_context("fork").Process(target=parent)
            process.start()
            self.assertTrue(eventually(lambda: self.client.get("awaited").waiters == 1))
            process.kill()
            self.assertTrue(eventually(lambda: "absent" in shared_cluster().ask("explain", "awaited")))

    def test_a_second_fork_spares_descriptors_that_the_child_has_reused(self):
        self.client.get("connected")
        if not (child := os.fork()):
            null = os.open(os.devnull, os.O_RDONLY)
            descriptors = [os.dup2(null, number) for number in range(3, 200)]
            if not os.fork():
                os._exit(not all(os.path.sameopenfile(null, number) for number in descriptors))
            os._exit(os.wait()[1] != 0)
        self.assertEqual(os.waitpid(child, 0)[1], 0)

    def test_a_closed_client_stays_closed(self):
        def is_closed():
            self.assertRaisesRegex(lockd.Unavailable, "closed", self.client.lock, "a")

        self.in_child(lambda: (self.client.close(), is_closed()))
        self.client.close()
        self.in_child(is_closed)

    def test_asyncio_locks_that_were_never_acquired_work_in_the_child(self):
        client = lockd.AsyncClient(shared_cluster().endpoints, ttl=TIMEOUT, timeout=TIMEOUT, owner="web")
        entered, awaited = client.lock("a"), client.lock("b")

        async def child():
            async with client, entered, await awaited:
                self.assertEqual([self.holder(name).owner for name in "ab"], ["web", "web"])

        self.in_child(lambda: asyncio.run(child()))


unittest.main()
