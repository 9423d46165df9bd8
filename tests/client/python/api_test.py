"""The features of the blocking client, and its reaction to mistakes. Runs against a real node."""
import contextlib
import copy
import inspect
import json
import sys
import threading
import time
import unittest
import uuid
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest import mock

import lockd
from lockd.core.locks import Locks
from lockd.identity import find_identity
from nodes import TIMEOUT, capture_log, eventually, shared_cluster


class WithClients(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.threads = self.enterContext(ThreadPoolExecutor(4))
        self.client, self.rival = (self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, owner=owner))
                                   for owner in ("client", "rival"))

    def tokens(self, name: Any = "a") -> list[int]:
        return [holder.token for holder in self.rival.get(name).holders]


class FeaturesTest(WithClients):
    def test_several_names_are_granted_together_or_not_at_all(self) -> None:
        with self.rival.lock("b"), self.assertRaises(lockd.TimedOut):
            self.client.lock(["a", "b"], wait=0.01)
        self.assertEqual(self.client.list("a"), [])
        with self.client.lock(["b", "a", "b"]) as lock:
            self.assertEqual((lock.names, self.tokens("a"), self.tokens("b")), (("a", "b"), [lock.token], [lock.token]))
        with self.client.lock({"a": "shared", "b": "exclusive"}) as first, self.rival.lock("a", shared=True) as second:
            self.assertEqual([holder.mode for holder in self.client.get("b").holders], ["exclusive"])
            self.assertEqual(second.fence_floor, first.token)
            self.assertEqual([len(each.holders) for each in self.client.list("a")], [2])

    def test_values(self) -> None:
        with self.client.lock("a", value="ä") as lock:
            [holder] = self.rival.get("a").holders
            self.assertEqual((holder.owner, holder.value), ("client", "ä".encode()))
            lock.set_value(b"\xff")
            self.assertEqual(self.rival.get("a").holders[0].value, b"\xff")
        self.assertRaises(lockd.LockLost, lock.set_value, "late")

    def test_at_least_delays_the_name_after_the_release(self) -> None:
        self.client.lock("daily", at_least=timedelta(hours=23)).release()
        self.assertEqual([(each.status, each.holders) for each in self.client.list("daily")], [("delayed", ())])
        self.assertRaises(lockd.TimedOut, self.rival.lock, "daily", wait=0)

    def test_the_status_covers_holds_that_the_reply_omits(self) -> None:
        def statuses():
            return [self.rival.get("rate").status, *(each.status for each in self.rival.list("rate"))]

        for _ in range(101):
            self.client.lock("rate", shared=True, at_least=600).release()
        self.assertEqual(statuses(), ["delayed"] * 2)
        with self.client.lock("rate", shared=True):
            self.assertEqual(statuses(), ["held"] * 2)

    def test_a_try_of_a_delayed_name_blames_no_holder(self) -> None:
        self.client.lock("delayed", at_least=60).release()
        with self.assertRaisesRegex(lockd.TimedOut, "'delayed' is held or delayed.*lockctl explain"):
            self.rival.lock("delayed", wait=0)
        self.assertRaisesRegex(lockd.TimedOut, "'available, delayed'", self.rival.lock, ["available", "delayed"], wait=0)

    def test_a_name_forges_no_line_of_a_log(self) -> None:
        name, shown = "a\nforged\u2028", r"'a\x0aforged\xe2\x80\xa8'"
        with self.assertLogs("lockd") as logs, self.assertRaises(lockd.LockLost) as lost, self.client.lock(name) as lock:
            self.assertEqual(lock.name, name)
            with self.assertRaises(lockd.TimedOut) as busy:
                self.rival.lock(name, wait=0)
            self.cluster.ask("unlock", name)
            self.assertTrue(eventually(lambda: logs.output))
        for text in logs.output[0], str(lost.exception), str(busy.exception):
            self.assertIn(shown, text)

    def test_a_name_forges_no_line_in_the_error_of_a_nested_block(self) -> None:
        lock = self.client.rlock("b\nforged")
        with self.assertRaises(lockd.LockLost), lock as outer:
            self.cluster.ask("unlock", "b\nforged")
            self.assertTrue(eventually(lambda: not outer.held))
            self.assertRaisesRegex(lockd.LockLost, r"'b\\x0aforged' of the enclosing", lock.__enter__)

    def test_a_key_alone_does_not_lead_to_a_connection_without_tls(self) -> None:
        with mock.patch.dict("os.environ", LOCKD_KEY="a.key"):
            self.assertRaisesRegex(ValueError, "LOCKD_KEY needs", find_identity, None, None)

    def test_watch_starts_with_the_holds_and_then_reports_changes(self) -> None:
        with self.client.lock("w/old", of=2) as first, self.client.lock("w/old", of=2) as second:
            watch = self.rival.watch(prefix="w/")
            self.assertEqual([(each.kind, each.token) for each in (next(watch), next(watch))],
                             [("state", first.token), ("state", second.token)])
            self.assertIsNone(watch.next(timeout=0))
            self.client.lock("other").release()
            self.client.lock(b"w/\xff").release()
            self.assertEqual([(each.kind, each.name, each.owner) for each in (next(watch), next(watch))],
                             [("granted", "w/\udcff", "client"), ("released", "w/\udcff", "client")])
            watch.close()
            self.assertEqual(list(watch), [])

    def test_watch_has_its_state_after_the_last_state_event(self) -> None:
        with self.rival.watch(prefix="whole/") as empty, self.rival.watch("whole/a") as free:
            self.assertEqual((empty.has_state, free.has_state), (True, True))
            with self.client.lock("whole/a"), self.client.lock("whole/b"):
                watch = self.enterContext(self.rival.watch(prefix="whole/"))
            self.assertEqual([(next(empty).kind, empty.has_state) for _ in range(2)], [("granted", True)] * 2)
        self.assertFalse(watch.has_state)
        self.assertEqual([(next(watch).kind, watch.has_state) for _ in range(3)],
                         [("state", False), ("state", True), ("released", True)])
        self.assertRaises(AttributeError, setattr, watch, "has_state", False)

    def test_watch_starts_with_more_holds_than_one_reply_can_list(self) -> None:
        with contextlib.ExitStack() as stack:
            locks = [stack.enter_context(self.client.lock("many/a", of=30, value=b"v" * 4096)) for _ in range(30)]
            other = stack.enter_context(self.client.lock("many/ab"))
            holders = self.rival.get("many/a").holders
            self.assertLess(len(holders), 30)
            self.assertEqual((holders[0].permits, holders[0].of), (1, 30))
            for watch, expected in ((self.rival.watch("many/a"), locks), (self.rival.watch(prefix="many/"), [*locks, other])):
                with contextlib.closing(watch):
                    self.assertEqual([(each.kind, each.token) for each in iter(lambda: watch.next(timeout=0), None)],
                                     [("state", lock.token) for lock in expected])

    def test_a_leader_campaigns_again_after_a_loss(self) -> None:
        terms: list[str] = []

        def lead(lock: lockd.Lock) -> str:
            terms.append(lock.previous)
            leader = next(each for each in leaders if each)
            self.assertEqual((leader.token, leader.value), (lock.token, b"me"))
            if len(terms) == 1:
                self.cluster.ask("unlock", "leader")
                self.assertTrue(lock.wait_until_lost(TIMEOUT))
            return "done"

        with contextlib.closing(self.rival.election("leader").observe()) as leaders:
            self.assertIsNone(next(leaders))
            self.assertEqual((self.client.election("leader").run(lead, "me"), terms), ("done", ["released", "revoked"]))
            self.assertIsNone(next(leaders))

    def test_decorator(self) -> None:
        @self.client.locked("a", reentrant=True)
        def descend(depth: int) -> list[int]:
            self.assertEqual(self.tokens(), [lockd.current_lock().token])
            return [depth, *descend(depth - 1)] if depth else []

        self.assertEqual((self.tokens(), descend(2), descend.__name__, self.tokens()), ([], [2, 1], "descend", []))
        self.assertRaises(RuntimeError, lockd.current_lock)

    def test_decorators_refuse_code_that_would_run_without_the_lock(self) -> None:
        def generate() -> Iterator[int]:
            yield 1

        async def coroutine() -> None:
            pass

        for function in (generate, coroutine):
            self.assertRaisesRegex(TypeError, "cannot protect", self.client.locked("a"), function)
            self.assertRaisesRegex(TypeError, "cannot protect", self.client.locked("a")(lambda: function()))
        self.assertEqual(self.tokens(), [])

    def test_decorators_refuse_unfinished_work_in_a_result(self) -> None:
        future: Future[None] = Future()
        echo = self.client.locked("a")(lambda result: result)
        for result in (future, [*range(1000), future], {future}, ("header", (row for row in "ab"))):
            self.assertRaisesRegex(TypeError, "cannot protect", echo, result)
        self.assertEqual((echo({"later": future}), self.tokens()), ({"later": future}, []))
        future.set_exception(OSError())
        self.assertIs(echo(future), future)

    def test_a_lock_is_a_plain_value_for_frameworks(self) -> None:
        """Django's templates call every callable, and many libraries await every awaitable."""
        with self.client.lock("a") as lock:
            self.assertEqual((callable(lock), inspect.isawaitable(lock)), (False, False))

    def test_true_counts_as_one_second_or_one_permit(self) -> None:
        with self.client.lock("a", wait=True, permits=True, of=2), self.client.lock("a", wait=False, permits=True, of=2):
            self.assertRaises(lockd.TimedOut, self.rival.lock, "a", wait=True, permits=True, of=2)

    def test_a_reentrant_lock_excludes_other_threads_and_reports_a_loss(self) -> None:
        with self.assertRaises(lockd.LockLost), self.client.rlock("a") as outer:
            with self.client.rlock("a") as inner:
                self.assertIs(inner, outer)
            self.assertEqual(self.tokens(), [outer.token])
            self.assertRaises(lockd.TimedOut, self.threads.submit(self.client.rlock("a", wait=0).__enter__).result)
            self.cluster.ask("unlock", "a")
            self.assertTrue(outer.wait_until_lost(TIMEOUT))
            self.assertRaises(lockd.LockLost, self.client.rlock("a").__enter__)


class LossTest(WithClients):
    def test_an_immediate_unlock_raises_at_the_end_of_the_block(self) -> None:
        for is_pushed in (True, False):  # Without the push, only the reply to the release shows the loss.
            with mock.patch.object(Locks, "on_marks", Locks.on_marks if is_pushed else lambda *_: None):
                with self.assertRaisesRegex(lockd.LockLost, "operator"), self.client.lock("a"):
                    self.cluster.ask("unlock", "a", "--now")
                    with self.rival.lock("a", wait=TIMEOUT) as second:
                        self.assertEqual(second.previous, "revoked")

    def test_an_unlock_is_confirmed_only_by_the_release_and_spares_other_locks(self) -> None:
        for in_block in (True, False):
            lock, called = self.client.lock("a"), threading.Event()
            with self.client.lock("b") as other, self.assertRaises(lockd.LockLost), contextlib.ExitStack() as stack:
                stack.enter_context(lock) if in_block else stack.callback(lock.release)
                lock.on_lost(called.set)
                self.cluster.ask("unlock", "a")
                self.assertTrue(called.wait(TIMEOUT))
                self.assertRaises(lockd.TimedOut, self.rival.lock, "a", wait=0.2)
                self.assertEqual((lock.held, other.held), (False, True))
            self.rival.lock("a", wait=0).release()

    def test_close_waits_for_callbacks_before_other_locks_are_lost(self) -> None:
        seen = []
        lock, other = self.client.lock("a"), self.client.lock("b")
        lock.on_lost(lambda: (time.sleep(0.3), seen.append(other.held)))
        self.cluster.ask("unlock", "a")
        self.assertTrue(lock.wait_until_lost(TIMEOUT))
        self.client.close()
        self.assertEqual(seen, [True])
        for each in lock, other:
            self.assertRaises(lockd.LockLost, each.release)

    def test_close_stops_waiting_for_a_callback_that_hangs(self) -> None:
        may_return = threading.Event()
        self.addCleanup(may_return.set)
        lock = self.client.lock("a")
        lock.on_lost(may_return.wait)
        self.cluster.ask("unlock", "a")
        self.assertTrue(lock.wait_until_lost(TIMEOUT))
        with mock.patch("lockd.callbacks.WAIT_MAX", 0.05):
            self.threads.submit(self.client.close).result(TIMEOUT)
        self.assertRaises(lockd.LockLost, lock.release)
        self.assertEqual(self.tokens(), [])

    def test_callbacks_that_close_the_client_do_not_wait_for_each_other(self) -> None:
        all_have_closed = threading.Barrier(3)
        locks = [self.client.lock(name) for name in "ab"]
        for lock in locks:
            lock.on_lost(lambda: (self.client.close(), all_have_closed.wait(TIMEOUT)))
        with mock.patch("lockd.callbacks.WAIT_MAX", 2 * TIMEOUT):
            self.cluster.ask("session", "end", str(self.client.get("a").holders[0].session_id), "--now")
            all_have_closed.wait(TIMEOUT)

    def test_callbacks_that_exit_or_hang_do_not_harm_other_locks(self) -> None:
        may_return, called = threading.Event(), threading.Semaphore(0)
        self.addCleanup(may_return.set)
        first, second = self.client.lock("a"), self.client.lock("b")
        for lock, callbacks in ((first, (sys.exit, called.release, may_return.wait)), (second, (called.release,))):
            for callback in callbacks:
                lock.on_lost(callback)
        with self.assertLogs("lockd", "ERROR") as logs:
            self.cluster.ask("session", "end", str(self.client.get("a").holders[0].session_id), "--now")
            self.assertTrue(called.acquire(timeout=TIMEOUT) and called.acquire(timeout=TIMEOUT))
        self.assertIn("SystemExit", logs.output[0])
        self.client.lock("a", wait=TIMEOUT).release()

    def test_close_keeps_the_lock_of_a_running_block_of_another_thread(self) -> None:
        called = threading.Event()
        with self.assertRaisesRegex(lockd.LockLost, "closed"), self.client.lock("a") as lock:
            lock.on_lost(called.set)
            self.threads.submit(self.client.close).result(TIMEOUT)
            lock.on_lost(called.set)
            self.assertFalse(called.wait(0.1), "close() has called on_lost")
            self.assertEqual((lock.held, self.tokens()), (False, [lock.token]))
        self.assertTrue(eventually(lambda: "client" not in [
            session["owner_id"] for session in json.loads(self.cluster.ask("sessions", "--json"))]))

    def assert_passes_on_only_after_its_release(self, lock: lockd.Lock) -> None:
        self.assertEqual((lock.held, self.tokens()), (False, [lock.token]))
        self.assertRaisesRegex(lockd.LockLost, "its client was closed", lock.release)
        with self.rival.lock("a", wait=0) as successor:
            self.assertEqual(successor.previous, "expired")

    def test_close_keeps_a_handle_of_the_closing_thread_and_warns(self) -> None:
        log, lock = capture_log(self), self.client.lock("a")
        for _ in range(2):
            self.client.close()
        self.assert_passes_on_only_after_its_release(lock)
        self.assertTrue(eventually(lambda: "release every lock before you close its client" in str(log)))

    def test_close_keeps_a_handle_under_which_another_thread_works(self) -> None:
        lock = self.client.lock("a")
        worker = self.threads.submit(lock.wait_until_lost, TIMEOUT)
        self.client.close()
        self.assertTrue(worker.result(TIMEOUT))
        self.assert_passes_on_only_after_its_release(lock)

    def test_close_keeps_the_handle_of_a_thread_that_has_ended(self) -> None:
        with ThreadPoolExecutor(1) as acquirer:
            lock = acquirer.submit(self.client.lock, "a").result(TIMEOUT)
        self.client.close()
        self.assert_passes_on_only_after_its_release(lock)

    def test_close_does_not_confirm_a_revocation(self) -> None:
        lock = self.client.lock("a")
        self.cluster.ask("unlock", "a")
        self.assertTrue(lock.wait_until_lost(TIMEOUT))
        self.client.close()
        self.assertRaises(lockd.TimedOut, self.rival.lock, "a", wait=0)
        self.assertRaisesRegex(lockd.LockLost, "operator", lock.release)
        with self.rival.lock("a", wait=0) as successor:
            self.assertEqual(successor.previous, "revoked")

    def test_after_a_close_the_locks_pass_on_when_the_last_is_released(self) -> None:
        first, last = self.client.lock("b"), self.client.lock("a")
        self.client.close()
        self.assertRaises(lockd.LockLost, first.release)
        self.assertEqual(self.tokens("b"), [first.token])
        self.assert_passes_on_only_after_its_release(last)
        self.assertEqual(self.tokens("b"), [])

    def test_after_a_close_a_lock_that_is_not_released_expires(self) -> None:
        for is_in_block in False, True:
            with self.subTest(is_in_block=is_in_block), contextlib.suppress(lockd.LockLost), contextlib.ExitStack() as stack:
                client = lockd.Client(self.cluster.endpoints, ttl=3)
                lock = client.lock("a")
                if is_in_block:
                    stack.enter_context(lock)
                client.close()
                with self.rival.lock("a", wait=TIMEOUT) as successor:
                    self.assertEqual(successor.previous, "expired")


class SelfDeadlockTest(WithClients):
    def test_a_thread_cannot_wait_forever_for_its_own_lock(self) -> None:
        rows: list[tuple[dict[str, Any], Any, dict[str, Any]]] = [
            ({}, "a", {}), ({}, ["a", "b"], {}), ({}, "a", {"shared": True}), ({"shared": True}, "a", {}),
            ({"permits": 2, "of": 3}, "a", {"permits": 2, "of": 3})]
        for held, name, options in rows:
            for client in (self.client, self.rival):
                with self.subTest((held, name, options)), self.client.lock("a", **held):
                    with self.assertRaisesRegex(lockd.Deadlock, "already held by this thread"):
                        client.lock(name, **options)
                    with self.assertRaisesRegex(lockd.TimedOut, "held by this same thread"):
                        client.lock(name, wait=0.001, **options)

    def test_a_thread_cannot_wait_for_a_hold_that_it_has_taken_over(self) -> None:
        def work(lock: lockd.Lock) -> None:
            with lock:
                self.assertRaisesRegex(lockd.TimedOut, "held by this same thread", self.client.lock, "a", wait=0)
                self.assertRaises(lockd.Deadlock, self.client.lock, "a")

        self.threads.submit(work, self.client.lock("a")).result(TIMEOUT)
        self.threads.submit(work, self.client.lock("a").hand_on()).result(TIMEOUT)

    def test_a_second_read_lock_behind_a_writer_is_a_deadlock(self) -> None:
        with self.client.lock("a", shared=True):
            writer = self.threads.submit(lambda: self.rival.lock("a").release())
            self.assertTrue(eventually(lambda: self.client.get("a").waiters))
            self.assertRaises(lockd.Deadlock, self.client.lock, "a", shared=True)
        writer.result(TIMEOUT)

    def test_a_second_read_lock_with_another_name_may_wait_for_a_rival(self) -> None:
        self.addCleanup(self.rival.lock("b").hand_on().release)
        with self.client.lock("a", shared=True), self.client.lock({"a": "update"}):
            with self.assertRaises(lockd.TimedOut) as caught:
                self.client.lock({"a": "shared", "b": "exclusive"}, wait=0.001)
            self.assertNotIn("held by this same thread", str(caught.exception))

    def test_a_lock_outside_a_block_may_be_released_by_another_thread(self) -> None:
        lock = self.client.lock("a")
        self.assertRaises(lockd.Deadlock, self.client.lock, "a")  # There is no other thread yet.
        self.assertTrue(eventually(lambda: not self.rival.get("a").waiters))
        with mock.patch("lockd.driver._WAIT_CHECK_INTERVAL", TIMEOUT):
            self.threads.submit(lambda: eventually(lambda: self.rival.get("a").waiters) and lock.release())
            self.client.lock("a").release()


class ArgumentsTest(WithClients):
    def test_accepts_natural_forms(self) -> None:
        key = uuid.uuid4()
        for name, expected in ((Path("x/y"), "x/y"), (key, str(key))):
            for wait in (timedelta(seconds=30), timedelta.max, float("inf"), 10**400, False):
                with self.client.lock(name, wait=wait) as lock:
                    self.assertEqual(self.tokens(expected), [lock.token])
        with self.client.lock("a", of=3):
            self.assertEqual(self.client.get("a").holders[0].permits, 1)

    def test_errors_name_the_argument(self) -> None:
        rows: list[tuple[Any, str, list[Any]]] = [
            (self.client.lock, "name", [7, None, "", "x" * 1025, "\ud800", [], [7], map(str, range(129)), {"a": "read"}]),
            (self.client.lock, "wait", ["5", -1, float("nan"), timedelta(seconds=-1)]),
            (self.client.lock, "permits", [2, -1, 1.5]),
            (self.client.lock, "of", [-1, "3", 10**10]),
            (self.client.lock, "value", [7, b"x" * 4097]),
            (self.client.lock, "at_least", [-1, timedelta(days=32)]),
            (self.client.lock, "lock_delay", [3601, "1s"]),
            (self.client.lock, "max_hold", [-1, "1s", float("inf")]),
            (lockd.Client, "grace", [-1, "5s", True]),
            (lockd.Client, "connect_timeout", [0, "5s"]),
            (lockd.Client, "endpoints", [7420, ("node-a", 7420), b"node-a"]),
            (lockd.Client, "ttl", [0.5, "10", None, timedelta(hours=2)]),
            (lockd.Client, "owner", ["x" * 300, 7]),
            (lockd.Client, "tls", [True, "authority.crt"]),
            (lockd.Client, "timeout", [0, None]),
        ]
        for function, argument, values in rows:
            for value in values:
                with self.subTest((argument, value)), self.assertRaisesRegex((TypeError, ValueError), argument):
                    function(**({} if function is lockd.Client else {"name": "a"}) | {argument: value})
        self.assertRaisesRegex(TypeError, "name or prefix", self.client.watch)
        with self.client.lock("a") as lock:
            self.assertRaisesRegex(TypeError, "callback", lock.on_lost, None)
            self.assertRaisesRegex(TypeError, "cannot be copied", copy.copy, lock)

    def test_token_files_in_common_encodings(self) -> None:
        file, tls = self.cluster.folder / "token", mock.Mock()
        for encoding in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"):
            file.write_text("0123456789abcdef\r\n", encoding=encoding)
            self.assertEqual(find_identity(tls, file).choose(mock.Mock(), 0).token.content[0], b"0123456789abcdef")
            file.write_text("0123456789abcdef\u4e2d", encoding=encoding)
            self.assertRaisesRegex(ValueError, "token_file .* ASCII", find_identity, tls, file)


unittest.main()
