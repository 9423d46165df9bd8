"""Tests of the blocking client against a scripted node."""
import os
import queue
import resource
import socket
import threading
import unittest
from typing import Any
from unittest import mock

import lockd
from fake_node import HANG_UP, SILENT, FakeNode
from lockd import lock_pb2 as pb
from lockd.addresses import Addresses
from lockd.core.machine import Machine
from lockd.core.wire import ACQUIRE, ATTACH, CLOSE, GET, HELLO, KEEP_ALIVE, LIST, OPEN, PING, RELEASE, STATUS, WATCH
from lockd.endpoints import Endpoint

TIMEOUT = 30.0


class ClientTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = FakeNode()
        self.addCleanup(self.node.close)

    def client(self, ttl: float = 10) -> lockd.Client:
        client = lockd.Client(self.node.endpoint, ttl=ttl, owner="test")
        self.addCleanup(client.close)
        return client

    def answer(self, asked: int, answer: Any) -> None:
        self.node.script = lambda opcode, request: answer if opcode == asked else None

    def fall_silent(self) -> None:
        self.node.script = lambda opcode, request: SILENT

    def test_a_list_starts_again_at_a_new_leader(self) -> None:
        pages = iter(pb.ListLocksReply(stamp=pb.Stamp(term=term), next_cursor=cursor,
                                       locks=[pb.LockRecord(lock_id=name, status=pb.LOCK_STATUS_HELD, holds=[pb.HoldRecord(token=7)])])
                     for term, name, cursor in ((1, b"a", 9), (2, b"b", 0), (2, b"c", 0)))
        self.node.script = lambda opcode, request: next(pages) if opcode == LIST else None
        self.assertEqual([lock.name for lock in self.client().list()], ["c"])
        self.assertEqual([request.cursor for request in self.node.asked(LIST)], [0, 9, 0])

    def test_a_list_reads_a_shared_lock_again_if_it_changes_between_two_pages(self) -> None:
        def record(name: bytes, count: int, *tokens: int) -> Any:
            return pb.LockRecord(lock_id=name, hold_count=count, token=tokens[0], holds=[{"token": each} for each in tokens])

        pages = iter([pb.ListLocksReply(locks=[record(name, 2, 1) for name in (b"same", b"changed", b"missed")]),
                      pb.ListLocksReply(locks=[record(b"same", 2, 2), record(b"changed", 1, 1)], next_cursor=1),
                      pb.ListLocksReply(locks=[record(b"same", 2, 1), record(b"changed", 2, 3)])])
        self.node.script = lambda opcode, request: (
            next(pages) if opcode == LIST else pb.GetLockReply(lock=record(request.name, 2, 3, 4)) if opcode == GET else None)
        self.assertEqual({lock.name: [each.token for each in lock.holders] for lock in self.client().list()},
                         {"same": [1, 2], "changed": [3, 4], "missed": [3, 4]})

    def test_the_state_of_a_watch_has_a_lock_that_passes_on_between_two_pages(self) -> None:
        def page(index: int, cursor: int, name: bytes, token: int) -> Any:
            return pb.ListLocksReply(stamp={"applied_index": index}, next_cursor=cursor, locks=[{"lock_id": name, "holds": [{"token": token}]}])

        pages = iter([page(10, 1, b"p/ended", 1), page(12, 0, b"p/same", 3)])
        changes = [pb.LockEvent(index=11, kind=pb.LOCK_EVENT_KIND_GRANTED, lock_id=b"p/passed", token=4),
                   pb.LockEvent(index=12, kind=pb.LOCK_EVENT_KIND_RELEASED, lock_id=b"p/passed", token=2),
                   pb.LockEvent(index=12, kind=pb.LOCK_EVENT_KIND_ENDED, lock_id=b"p/ended", token=1)]
        self.node.script = lambda opcode, request: (
            next(pages) if opcode == LIST else None if opcode != WATCH
            else pb.WatchReply(through_index=12, events=changes) if request.after_index else pb.WatchReply(through_index=10))
        with self.client().watch(prefix="p/") as watch:
            state = []
            while not watch.has_state:
                state.append(watch.next())
        self.assertEqual([(each.kind, each.name, each.token) for each in state], [("state", "p/passed", 4), ("state", "p/same", 3)])

    def test_locks_and_releases(self) -> None:
        with self.client().lock("a", wait=5) as lock:
            self.assertEqual((lock.name, lock.token, lock.held), ("a", 42, True))
            self.assertTrue(0 < lock.remaining <= 10)
        self.assertFalse(lock.held)
        lock.release()  # A second call does nothing.
        self.assertEqual([opcode for opcode, _ in self.node.requests if opcode not in (PING, KEEP_ALIVE, STATUS)],
                         [HELLO, OPEN, ACQUIRE, RELEASE])

    def test_repeats_a_request_under_its_sequence(self) -> None:
        self.node.script = lambda opcode, _: HANG_UP if opcode == ACQUIRE and not self.node.asked(ATTACH) else None
        self.client().lock("a", wait=5).release()
        first, second = self.node.asked(ACQUIRE)
        self.assertEqual(first, second)
        self.assertEqual(first.mutation.sequence, 1)
        self.assertEqual(self.node.asked(ATTACH)[0].nonce, self.node.asked(OPEN)[0].nonce)
        self.assertEqual([hello.cluster_id for hello in self.node.asked(HELLO)], [0, 5])

    def test_a_lost_lock_is_told_and_raises_at_the_end_of_the_block(self) -> None:
        told = threading.Event()
        with self.assertRaisesRegex(lockd.LockLost, "'a' is lost: the session was not renewed"):
            with self.client(ttl=1).lock("a") as lock:
                lock.on_lost(told.set)
                self.fall_silent()
                self.assertTrue(told.wait(TIMEOUT))
                self.assertFalse(lock.held)
                late = threading.Event()
                lock.on_lost(late.set)
                self.assertTrue(late.is_set())

    def test_another_exception_goes_first(self) -> None:
        told = threading.Event()
        with self.assertRaises(KeyError), self.client(ttl=1).lock("a") as lock:
            lock.on_lost(told.set)
            self.fall_silent()
            self.assertTrue(told.wait(TIMEOUT))
            raise KeyError

    def test_a_session_that_an_operator_ends_is_lost_at_once(self) -> None:
        told = threading.Semaphore(0)
        client = self.client(ttl=3)
        with self.assertRaisesRegex(lockd.LockLost, "ended by root"):
            with client.lock("a") as lock:
                self.answer(KEEP_ALIVE, pb.Error(code=pb.ERROR_CODE_SESSION_ENDED, message=b"ended by root"))
                lock.on_lost(told.release)
                self.assertTrue(told.acquire(timeout=TIMEOUT))
        client.close()
        self.assertFalse(told.acquire(blocking=False), "told twice")

    def test_a_callback_may_release_locks_and_close_the_client(self) -> None:
        client = self.client(ttl=3)
        lost, other = client.lock("a"), client.lock("b")
        self.answer(KEEP_ALIVE, pb.KeepAliveReply(marks=pb.HoldMarks(revoked_acquire_ids=[1])))
        told = threading.Event()

        def end_all() -> None:
            other.release()
            self.assertRaises(lockd.LockLost, lost.release)
            client.close()
            told.set()

        lost.on_lost(end_all)
        self.assertTrue(told.wait(TIMEOUT))
        self.assertEqual([request.name for request in self.node.asked(RELEASE)][:2], [b"b", b"a"])
        self.assertEqual(len(self.node.asked(CLOSE)), 1)

    def test_says_that_a_client_was_closed_only_if_it_was(self) -> None:
        client = self.client(ttl=1)
        lost, other = client.lock("a"), client.lock("b")
        said: queue.Queue[str] = queue.Queue()

        def release_other() -> None:
            with self.assertRaises(lockd.LockLost) as raised:
                other.release()
            said.put(str(raised.exception))

        lost.on_lost(release_other)
        self.fall_silent()
        self.assertRegex(said.get(timeout=TIMEOUT), "^lock 'b' is lost: the session was not renewed")

    def test_says_that_its_client_was_closed(self) -> None:
        client = self.client()
        lock = client.lock("a")
        client.close()
        with self.assertRaisesRegex(lockd.LockLost, "its client was closed"):
            lock.release()

    def test_says_that_its_thread_has_ended(self) -> None:
        client = self.client()
        with mock.patch.object(Machine, "step", side_effect=RuntimeError), mock.patch("threading.excepthook"):
            for _ in range(2):
                with self.assertRaisesRegex(lockd.Unavailable, "background thread has ended"):
                    client.lock("a")

    def test_needs_no_more_files_once_it_is_connected(self) -> None:
        client = self.client()
        client.lock("a").release()
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (3, limits[1]))
        with self.assertRaises(OSError):
            os.dup(0)
        client.lock("b", wait=0).release()
        self.assertEqual(len(self.node.asked(HELLO)), 1)

    def test_a_release_that_took_effect_before_the_connection_broke_is_no_loss(self) -> None:
        self.node.script = lambda opcode, _: HANG_UP if opcode == RELEASE and not self.node.asked(ATTACH) else None
        self.client().lock("a").release()
        first, second = self.node.asked(RELEASE)
        self.assertEqual(first, second)

    def test_says_why_there_is_no_lock(self) -> None:
        def error(code: int) -> Any:
            return pb.Error(code=code, message=b"no")

        for answer, expected in (
            (pb.AcquireReply(result=pb.ACQUIRE_RESULT_BUSY), lockd.TimedOut),
            (pb.AcquireReply(result=pb.ACQUIRE_RESULT_TIMED_OUT), lockd.TimedOut),
            (pb.AcquireReply(result=pb.ACQUIRE_RESULT_LIMIT, limit_name=b"locks"), lockd.Unavailable),
            (error(pb.ERROR_CODE_INVALID_ARGUMENT), lockd.Refused),
            (error(pb.ERROR_CODE_PERMISSION_DENIED), lockd.Denied),
        ):
            self.answer(ACQUIRE, answer)
            with self.subTest(answer), self.assertRaisesRegex(expected, "^lock 'a' "):
                self.client().lock("a", wait=0)

    def test_a_full_node_is_asked_again_on_the_same_connection(self) -> None:
        full = pb.Error(code=pb.ERROR_CODE_RESOURCE_EXHAUSTED, message=b"full", retry_after_ms=1)
        self.node.script = lambda opcode, _: full if opcode == ACQUIRE and len(self.node.asked(ACQUIRE)) == 1 else None
        self.client().lock("a").release()
        self.assertEqual((len(self.node.asked(HELLO)), len(self.node.asked(ACQUIRE))), (1, 2))

    def test_closing_the_client_ends_a_wait(self) -> None:
        waits = threading.Event()

        def script(opcode: int, _: Any) -> Any:
            if opcode != ACQUIRE:
                return None
            waits.set()
            return SILENT

        self.node.script = script
        client = self.client()
        threading.Thread(target=lambda: (waits.wait(TIMEOUT), client.close()), daemon=True).start()
        with self.assertRaisesRegex(lockd.Unavailable, "the client was closed"):
            client.lock("a")
        with self.assertRaisesRegex(lockd.Unavailable, "closed"):
            client.lock("a")

    def test_a_fork_has_no_lock(self) -> None:
        client = self.client()
        with client.lock("a") as lock:
            child = os.fork()
            if child == 0:
                os._exit(self.errors_of_fork(client, lock))
            self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 0)
            self.assertTrue(lock.held)
        self.assertEqual((len(self.node.asked(RELEASE)), len(self.node.asked(CLOSE))), (1, 0))

    @staticmethod
    def errors_of_fork(client: lockd.Client, lock: lockd.Lock) -> int:
        errors = int(lock.held)
        try:
            lock.release()
            errors += 1
        except lockd.LockLost:
            pass
        client.close()
        return errors

    def test_refuses_what_makes_no_sense(self) -> None:
        client = self.client()
        for name, options in (("", {}), ("a" * 1025, {}), ("a", {"wait": -1}), ("a", {"wait": float("nan")}),
                              ("a", {"shared": True, "permits": 1, "of": 2})):
            with self.subTest(options), self.assertRaises(ValueError):
                client.lock(name, **options)  # type: ignore[arg-type]
        with self.assertRaises(ValueError):
            lockd.Client(self.node.endpoint, ttl=0.5)
        self.assertEqual(self.node.requests, [])


class NamesTest(unittest.TestCase):
    """Tests of host names, with a mocked name server."""

    def setUp(self) -> None:
        self.nodes = {f"{name}.test": FakeNode() for name in "ab"}
        self.names = [f"{name}:{node.endpoint.split(':')[1]}" for name, node in self.nodes.items()]
        self.answers = threading.Event()
        self.answers.set()
        self.looked_up: queue.Queue[str] = queue.Queue()
        real_look_up = socket.getaddrinfo

        def look_up(host: str, *arguments: Any, **options: Any) -> Any:
            if host == "odd":
                raise UnicodeError("label too long")
            if host in self.nodes:
                self.answers.wait()
                self.looked_up.put(host)
                host = "127.0.0.1"
            return real_look_up(host, *arguments, **options)

        patch = mock.patch("socket.getaddrinfo", look_up)
        patch.start()
        for cleanup in (patch.stop, self.answers.set, *(node.close for node in self.nodes.values())):
            self.addCleanup(cleanup)

    def test_a_lock_is_renewed_while_the_name_server_hangs(self) -> None:
        renewed = threading.Event()
        with lockd.Client(self.names, ttl=3) as client, client.lock("a", wait=TIMEOUT) as lock:
            self.assertEqual({self.looked_up.get(timeout=TIMEOUT) for _ in self.names}, set(self.nodes))
            self.answers.clear()
            first, second = sorted(self.nodes.values(), key=lambda node: not node.asked(OPEN))
            second.script = lambda opcode, _: renewed.set() if opcode == KEEP_ALIVE else None
            first.script = lambda opcode, _: HANG_UP
            self.assertTrue(renewed.wait(TIMEOUT))
            self.assertTrue(lock.held)

    def test_another_node_is_asked_while_the_name_server_hangs(self) -> None:
        self.answers.clear()
        with lockd.Client([self.names[0], self.nodes["b.test"].endpoint], ttl=3) as client:
            client.lock("a", wait=TIMEOUT).release()

    def test_a_name_that_cannot_be_looked_up_is_passed_over(self) -> None:
        with lockd.Client(["odd", *self.names]) as client, client.lock("a", wait=TIMEOUT) as lock:
            self.assertTrue(lock.held)


class AddressesTest(unittest.TestCase):
    def test_a_node_that_has_moved_is_not_looked_for_where_it_was(self) -> None:
        before, after = (socket.create_server(("127.0.0.1", 0)) for _ in range(2))
        self.addCleanup(before.close)
        self.addCleanup(after.close)
        place = before
        answers = threading.Event()  # The name server replies only if the client waits for it.
        self.addCleanup(answers.set)

        def look_up(*_: Any, **__: Any) -> Any:
            answers.wait()
            return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", place.getsockname())]

        node = Addresses(Endpoint("node.test", 7420))
        wait = node._is_idle.wait

        def wait_for_answer(_: float) -> bool:
            answers.set()
            return wait(TIMEOUT)

        with mock.patch("socket.getaddrinfo", look_up), mock.patch.object(node._is_idle, "wait", wait_for_answer):
            for place in (before, after):
                answers.clear()
                with node.connect(TIMEOUT) as connection:
                    self.assertEqual(connection.getpeername(), place.getsockname())

    def test_dials_reach_each_address_of_a_name_although_the_name_server_rotates_them(self) -> None:
        places = [self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname() for _ in range(2)]
        for step in (1, -1):
            records = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", place) for place in places]
            node = Addresses(Endpoint("node.test", 7420))
            with mock.patch("socket.getaddrinfo", side_effect=[records, records[::step]]):
                with node.connect(TIMEOUT) as first, node.connect(TIMEOUT) as second:
                    self.assertCountEqual([first.getpeername(), second.getpeername()], places)


unittest.main()
