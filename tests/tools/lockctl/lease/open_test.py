"""Tests lockctl's open with an acquire, if the network delays or loses it. Each test runs in a thread of its own."""
import signal
import threading
from concurrent.futures import Future

import lockd
from forwarder import HEADER_BYTES, Stream, frames
from lease_test import Relay
from lockctl_runs import LockctlTest, run_side_by_side
from lockd.core import wire
from lockd.lock_pb2 import OpenSessionReply, OpenSessionRequest
from nodes import TIMEOUT, Cluster, eventually


class DelayingRelay(Relay):
    """Holds back an open with an acquire until `deliver`, even if its client has closed the connection."""

    def __init__(self, test: LockctlTest) -> None:
        self.drops_other_opens = False
        self._may_deliver = threading.Event()
        self._late_reply: Future[bytes] = Future()
        super().__init__(test, wire.OPEN, is_executed=False)

    def intercept(self, requests: Stream, replies: Stream) -> tuple[Stream, Stream]:
        is_delayed = False

        def pass_requests() -> Stream:
            nonlocal is_delayed
            for frame in frames(requests):
                if frame[8] == wire.OPEN and OpenSessionRequest.FromString(frame[HEADER_BYTES:]).HasField("acquire"):
                    is_delayed = True
                    self.has_struck.set()
                    self._may_deliver.wait()
                    yield frame
                    self._late_reply.result(TIMEOUT)
                    return
                if frame[8] != wire.OPEN or not self.drops_other_opens:
                    yield frame

        def pass_replies() -> Stream:
            for frame in frames(replies):
                if not is_delayed:
                    yield frame
                elif not self._late_reply.done():
                    self._late_reply.set_result(frame[HEADER_BYTES:])

        return pass_requests(), pass_replies()

    def deliver(self) -> bool:
        """Returns whether the node has executed the open."""
        self._may_deliver.set()
        reply = OpenSessionReply.FromString(self._late_reply.result(TIMEOUT))
        return bool(reply.session_id or reply.HasField("acquire"))


class OpenTest(LockctlTest):
    def assert_nothing_left(self) -> None:
        self.assertEqual(self.read("get", "a")["holders"], [])
        self.assertEqual(self.cluster.metric(0, "sessions"), 0)

    def test_a_copy_after_the_end_of_its_session_takes_no_lock(self) -> None:
        relay = DelayingRelay(self)
        self.start("lock", "a", relay.flag, "--timeout=30s", "--", "true").exits(0)
        self.assertFalse(relay.deliver())
        self.assert_nothing_left()

    def test_a_copy_after_the_refusal_takes_no_lock(self) -> None:
        holder, relay = self.hold("a"), DelayingRelay(self)
        self.start("lock", "a", relay.flag, "--timeout=30s", "--try", "--", "true").exits(124)
        holder.close_input().exits(0)
        self.assertFalse(relay.deliver())
        self.assert_nothing_left()

    def test_an_open_has_no_acquire_if_its_late_grant_would_block_the_lock(self) -> None:
        for flag in ("--wait=2m", "--ttl=10m", "--lock-delay=1m", "--at-least=1ms"):
            relay = DelayingRelay(self)
            self.start("lock", "a", relay.flag, flag, "--", "true").exits(0)
            self.assertFalse(relay.has_struck.is_set(), flag)

    def test_a_signal_during_the_open_leaves_nothing(self) -> None:
        relay = DelayingRelay(self)
        run = self.start("lock", "a", relay.flag, "--timeout=30s", "--", "sleep", "600")
        self.assertTrue(relay.has_struck.wait(TIMEOUT))
        run.process.terminate()
        run.exits(128 + signal.SIGTERM)
        self.assertFalse(relay.deliver())
        self.assert_nothing_left()

    def test_an_open_that_stays_unanswered_is_reported(self) -> None:
        relay = DelayingRelay(self)
        relay.drops_other_opens = True
        self.start("lock", "a", relay.flag, "--", "true").exits(123).expect("may still be granted")
        self.assertTrue(relay.deliver())

    def test_an_open_that_a_full_node_refuses_is_not_reported_as_unanswered(self) -> None:
        full = Cluster(self, 1, "--segment-bytes=1MiB", "--client-connections-max=16")
        for _ in range(16):
            self.enterContext(self.enterContext(lockd.Client(full.endpoints, ttl=600)).lock("held", shared=True))
        run = self.start("lock", "a", "--try", "--timeout=2s", "--endpoints", full.endpoints[0], "--", "true").exits(123)
        self.assertNotIn("may still be granted", run.expect("at most 16 client connections").err)

    def test_the_report_of_a_lease_names_the_time_of_an_unconfirmed_grant(self) -> None:
        relay = DelayingRelay(self)
        relay.drops_other_opens = True
        self.start("acquire", "a", relay.flag, "--ttl=15m", "--lease-file=lease").exits(123).expect("for up to 10s")

    def test_a_grant_whose_reply_is_lost_is_found_again(self) -> None:
        relay = Relay(self, wire.OPEN, is_executed=True)
        self.start("lock", "a", relay.flag, "--timeout=30s", "--try", "--", "true").exits(0)
        self.assertTrue(relay.has_struck.is_set())
        self.assert_nothing_left()

    def test_a_command_that_cannot_start_keeps_the_record_of_a_crash(self) -> None:
        holder = self.hold("a", "--ttl=3s", "--grace=3s")
        holder.process.kill()
        self.start("lock", "a", "--", "./missing").exits(127)
        run = self.start("lock", "a", "--", "sh", "-c", "echo $LOCKD_PREVIOUS").exits(0)
        self.assertIn(run.out.strip(), ("expired", "disconnected"))

    def test_the_release_of_a_lease_takes_one_commit(self) -> None:
        def commits() -> int:
            self.cluster.ask("acquire", "a", "--lease-file=lease", "--ttl=10m")
            before = int(self.read("status")[0]["applied_index"])
            self.cluster.ask("release", "--lease-file=lease")
            return int(self.read("status")[0]["applied_index"]) - before

        self.assertTrue(eventually(lambda: commits() == 1))  # The cluster may write an entry of its own meanwhile.


if __name__ == "__main__":
    run_side_by_side(OpenTest)
