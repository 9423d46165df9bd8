"""The core with scripted nodes and simulated time. No test here waits or opens a socket."""
import heapq
import itertools
import unittest
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import lockd
from fake_node import HANG_UP, REPLIES, SILENT, hello, parse_request, reply_frame
from lockd import lock_pb2 as pb
from lockd.core import window, wire
from lockd.core.link import LinkIdentity
from lockd.core.machine import Machine
from lockd.core.operations import NEVER, Acquire, Call, Config, Drain, Operation, Release, SetValue, Spec
from lockd.endpoints import parse_endpoints

TTL = 10
QUEUED = pb.AcquireReply(result=pb.ACQUIRE_RESULT_QUEUED)
FULL = pb.Error(code=pb.ERROR_CODE_RESOURCE_EXHAUSTED, message=b"disk is low", retry_after_ms=100)
FROZEN = dict.fromkeys(REPLIES, SILENT)
T = TypeVar("T", bound=Operation)


def relay(leader: str) -> dict[int, Any]:
    """Returns the script of a follower that relays."""
    return {wire.HELLO: lambda request: hello(leader=leader, features=request.features & ~wire.FEATURE_POLL)}


def polled(host: str, leader: str = "") -> dict[int, Any]:
    """Returns the script of a node that offers polls. The names of both nodes are single letters."""
    reply = hello(leader=leader, features=wire.FEATURE_RELAY | wire.FEATURE_POLL)
    reply.node_id, reply.leader.node_id = ord(host), ord(leader) if leader else 0
    return {wire.HELLO: reply} | members(*"abc")


def members(*addresses: str) -> dict[int, Any]:
    return {wire.STATUS: pb.StatusReply(leader_id=1, members=[{"client_address": each.encode()} for each in addresses])}


class CoreTest(unittest.TestCase):
    """`self.nodes` has a script for each host that is up: a dict from opcodes to replies, or to functions of the request.

    The host `balancer` passes each dial to the next host of `self.backends`.
    """

    def setUp(self) -> None:
        self.start("a")

    def start(self, endpoints: str, **options: float) -> None:
        self.machine = Machine(Config(parse_endpoints(endpoints), TTL, 10, b"test", **options), b"secret")
        self.now, self.round_trip, self.commit_time = 0.0, 0.001, 0.0
        self.nodes: dict[str, dict[int, Any]] = {"a": {}}
        self.links: dict[int, str] = {}
        self.links_max = 0
        self.hello_times: dict[str, float] = {}  # by host, beyond the round trips
        self.backends: Iterator[str] = iter(())
        self.requests: list[tuple[str, int, Any]] = []
        self.in_flight: list[tuple[float, int, Callable[[], None]]] = []
        self.order = itertools.count()

    def later(self, delay: float, function: Callable[..., None], *arguments: Any) -> None:
        heapq.heappush(self.in_flight, (self.now + delay, next(self.order), lambda: function(*arguments, self.now)))

    def run_for(self, seconds: float) -> None:
        end, outputs = self.now + seconds, self.machine.outputs
        for _ in range(100_000):
            wake_at = self.machine.step(self.now)
            for link, endpoint in outputs.dial:
                self.links[link] = next(self.backends) if endpoint.host == "balancer" else endpoint.host
                self.machine.greet(link, LinkIdentity())
            for link, frame in outputs.send:
                self.serve(link, *parse_request(frame))
            for link in outputs.close:
                del self.links[link]
            outputs.dial, outputs.send, outputs.close = [], [], []
            self.links_max = max(self.links_max, len(self.links))
            if self.now >= end:
                return
            self.now = max(self.now, min(wake_at, end, self.in_flight[0][0] if self.in_flight else NEVER))
            while self.in_flight and self.in_flight[0][0] <= self.now:
                heapq.heappop(self.in_flight)[2]()
        self.fail("the core never goes to sleep")

    def serve(self, link: int, opcode: int, request_id: int, request: Any) -> None:
        host = self.links[link]
        self.requests.append((host, opcode, request))
        reply = self.nodes[host].get(opcode) if host in self.nodes else HANG_UP
        reply = (reply(request) if callable(reply) else reply) or REPLIES[opcode]
        delay = self.round_trip * (3 if opcode == wire.HELLO else 1)  # TCP and TLS come first.
        delay += 0 if opcode in (wire.HELLO, wire.PING, wire.WATCH, wire.STATUS) else self.commit_time
        delay += self.hello_times.get(host, 0) if opcode == wire.HELLO else 0
        if isinstance(reply, pb.ServerHello) and not request.magic and not reply.leader.node_id:
            delay += 0.5  # a poll
        if reply is HANG_UP:
            self.later(delay, self.machine.disconnected, link, "connection refused")
        elif reply is not SILENT:
            frame = reply_frame(wire.REASON if isinstance(reply, pb.Reason) else opcode, request_id, reply)
            self.later(delay, self.machine.receive, link, frame)

    def push(self, opcode: int, message: Any) -> None:
        [link] = self.links
        self.machine.receive(link, wire.frame(opcode, 0, message.SerializeToString()), self.now)
        self.run_for(0.01)

    def grant(self, acquire_id: int) -> None:
        self.push(wire.OUTCOME, pb.AcquireOutcome(session_id=17, acquire_id=acquire_id, result=pb.ACQUIRE_RESULT_GRANTED,
                                                  grant=pb.Grant(token=43)))

    def do(self, operation: T, seconds: float = 0.01) -> T:
        self.machine.submit(operation, self.now)
        self.run_for(seconds)
        return operation

    def acquire(self, seconds: float = 0.01, **options: Any) -> Acquire:
        return self.do(Acquire(Spec(((b"job", pb.LOCK_MODE_EXCLUSIVE),), **options)), seconds)

    def sent(self, opcode: int, host: str = "a") -> list[Any]:
        return [request for to, each, request in self.requests if (to, each) == (host, opcode)]

    def break_links(self) -> None:
        for link in self.links:
            self.machine.disconnected(link, "reset", self.now)

    def assert_fails(self, operation: Operation, kind: type[Exception], message: str) -> None:
        self.assertRaisesRegex(kind, message, operation.raise_failure)

    # ---- Leases

    def test_the_deadline_counts_from_the_sending_of_the_last_answered_renewal(self) -> None:
        self.round_trip = 0.25
        hold = self.acquire(2)  # The open is sent at 0.75 s.
        self.nodes["a"] = dict.fromkeys((wire.KEEP_ALIVE, wire.ATTACH), SILENT)  # Pings must not renew the lease.
        self.run_for(0.75 + TTL - self.now - 0.01)
        self.assertAlmostEqual(hold.remaining(self.now), 0.01)
        self.assertEqual(hold.remaining(self.now + 0.011), 0, "the holder needs no step of the core to see the loss")
        self.run_for(0.02)
        self.assertRegex(hold.loss, "not renewed.*a:7420: no response")

    def test_a_loss_after_a_pause_blames_this_process(self) -> None:
        hold = self.acquire()
        self.now += 12
        self.run_for(1)
        self.assertRegex(hold.loss, r"this process did not run for 11\.5 s")
        self.assertEqual(self.sent(wire.CLOSE), [], "the cluster must see an expiry, because the holder may still work")

    def test_a_release_that_the_cluster_cannot_confirm_is_no_loss(self) -> None:
        hold = self.acquire()
        self.nodes.clear()
        self.assertTrue(self.do(Release(hold), 2 * TTL).is_done)
        self.assertEqual((hold.loss, hold.was_taken_away), ("", False))

    def test_a_release_that_outlasts_the_timeout_is_logged(self) -> None:
        hold = self.acquire()
        self.nodes["a"][wire.RELEASE] = SILENT
        self.assertTrue(self.do(Release(hold), 11).is_done)
        self.assertRegex("".join(self.machine.outputs.warnings), "the release of lock .* is not confirmed")

    def test_a_release_that_outlasts_the_lease_is_logged_once(self) -> None:
        hold = self.acquire(1)
        self.nodes.clear()
        self.do(Release(hold), 2 * TTL)
        [warning] = self.machine.outputs.warnings
        self.assertRegex(warning, "the release of lock 'job' is not confirmed.*connection refused")

    def test_a_drain_does_not_wait_for_an_open_if_no_node_responds(self) -> None:
        self.nodes["a"] = FROZEN
        self.do(Release(self.acquire()))
        self.assertTrue(self.do(Drain()).is_done)
        self.assertEqual(self.machine.outputs.warnings, [])

    def test_a_release_that_is_answered_with_not_leader_is_repeated(self) -> None:
        hold = self.acquire()
        self.nodes = {"a": {wire.RELEASE: pb.Error(code=pb.ERROR_CODE_NOT_LEADER, leader=pb.LeaderHint(client_address=b"b"))},
                      "b": {}}
        self.assertTrue(self.do(Release(hold), 0.1).is_done)
        self.assertEqual((self.sent(wire.RELEASE, "b"), hold.loss), (self.sent(wire.RELEASE), ""))

    def test_an_idle_session_is_closed(self) -> None:
        self.do(Release(self.acquire()), 100)
        self.assertEqual((len(self.sent(wire.CLOSE)), self.machine.step(self.now)), (1, NEVER))
        self.assertTrue(self.acquire().token)

    def test_closing_without_locks_does_not_wait_for_a_cluster_that_is_down(self) -> None:
        self.do(Release(self.acquire()))
        self.nodes.clear()
        self.assertTrue(self.do(Drain()).is_done)

    def test_a_node_is_not_used_before_it_has_a_cluster_id(self) -> None:
        self.nodes["a"][wire.HELLO] = pb.ServerHello(magic=wire.MAGIC, version=1, node_id=1, leader=pb.LeaderHint(node_id=1))
        hold = self.acquire(1)
        self.assertEqual(self.sent(wire.OPEN), [])
        self.nodes["a"].clear()
        self.run_for(2)
        self.assertTrue(hold.token and self.machine.cluster_id)

    def test_each_jeopardy_is_reported_once(self) -> None:
        hold = self.acquire(TTL + 0.1)
        for count in range(2):
            self.nodes.clear()
            self.run_for(hold.remaining(self.now) - TTL / 2 - 0.01)
            self.assertEqual((hold.is_in_jeopardy(self.now), self.machine.outputs.in_jeopardy), (False, [hold] * count))
            self.run_for(0.02)
            self.assertEqual((hold.is_in_jeopardy(self.now), len(self.machine.outputs.in_jeopardy)), (True, count + 1))
            self.nodes["a"] = {}
            self.run_for(1)

    def test_only_pings_of_the_current_epoch_extend_the_grace(self) -> None:
        self.start("a", grace=3)
        hold = self.acquire()
        for _ in range(50):  # Other traffic must not replace the pings.
            self.do(Release(self.acquire()), 0.1)
        self.assertTrue(2.5 < hold.remaining(self.now) <= 3)
        self.nodes["a"][wire.PING] = pb.PingReply(epoch=9)
        self.run_for(3)
        self.assertRegex(hold.loss, "grace period of 3 s")
        self.assertEqual(self.sent(wire.OPEN)[0].grace_ms, 3000)

    def pings_within(self, seconds: float) -> int:
        before = len(self.sent(wire.PING))
        self.run_for(seconds)
        return len(self.sent(wire.PING)) - before

    def test_only_a_waiter_without_a_grace_pings_a_busy_leader_less(self) -> None:
        for grace, while_waiting in ((0, range(3, 5)), (10, range(30, 42))):
            self.start("a", grace=grace)
            self.nodes["a"] = {wire.ACQUIRE: QUEUED, wire.PING: pb.PingReply(waiter_interval_ms=5000)}
            waiter = self.acquire(1)
            self.assertIn(self.pings_within(20), while_waiting)
            self.grant(1)
            self.assertGreater(waiter.remaining(self.now), TTL / 2)
            self.assertGreaterEqual(self.pings_within(2), 3)

    def test_a_waiter_that_pings_less_keeps_its_session_if_the_leader_falls_silent(self) -> None:
        for silent_at in range(1, 8):
            self.start("a")
            self.nodes["a"] = {wire.ACQUIRE: QUEUED, wire.PING: pb.PingReply(waiter_interval_ms=60_000), **members("b")}
            self.nodes["b"] = {}
            self.acquire(silent_at)
            self.nodes["a"] = FROZEN
            self.run_for(TTL / 2)
            self.assertEqual((len(self.sent(wire.ATTACH, "b")), self.sent(wire.OPEN, "b")), (1, []))

    def test_the_maximum_hold_time_counts_from_the_grant_and_spares_other_holds(self) -> None:
        other = self.acquire()
        self.nodes["a"] = {wire.ACQUIRE: QUEUED, wire.RELEASE: pb.ReleaseReply(result=pb.RELEASE_RESULT_STALE),
                           wire.KEEP_ALIVE: lambda _: pb.KeepAliveReply(stamp={"cluster_time_ms": int(self.now * 1000) + 1})}
        hold = self.acquire(62, max_hold_ms=5000)
        grant = pb.Grant(token=43, granted_time_ms=int(self.now * 1000))
        self.run_for(1)  # The push is late.
        self.push(wire.OUTCOME, pb.AcquireOutcome(session_id=17, acquire_id=2, result=pb.ACQUIRE_RESULT_GRANTED, grant=grant))
        self.assertTrue(3.9 < hold.remaining(self.now) < 3.99)
        self.assertEqual(hold.remaining(self.now + 4), 0)
        self.run_for(4)
        self.do(Release(hold))
        self.assertRegex(hold.loss, "maximum hold time of 5 s")
        self.assertEqual((self.machine.outputs.lost, other.loss), ([hold], ""))

    # ---- Lost sessions

    def start_at_level_six(self) -> None:
        self.start("a")
        self.nodes["a"][wire.HELLO] = greeting = hello()
        greeting.feature_level = 6

    def lose(self, count: int = 1) -> list[Acquire]:
        holds = [self.acquire() for _ in range(count)]
        self.now += TTL
        return holds

    def test_a_lost_session_is_given_back_after_its_last_release(self) -> None:
        self.start_at_level_six()
        revoked = self.acquire()
        self.push(wire.HOLD_MARKED, pb.HoldMarked(session_id=17, marks=pb.HoldMarks(revoked_acquire_ids=[1])))
        for hold in 2 * self.lose(2):
            self.do(Release(hold), TTL)
        self.assertEqual(self.sent(wire.ABANDON), [])
        self.do(Release(revoked), TTL)
        self.assertEqual(self.sent(wire.ABANDON), [pb.AbandonSessionRequest(
            session_id=17, nonce=self.sent(wire.OPEN)[0].nonce, is_lost=True)])

    def test_giving_back_is_repeated_until_a_final_reply_and_delays_nothing(self) -> None:
        self.start_at_level_six()
        replies = [HANG_UP, FULL, pb.Error(code=pb.ERROR_CODE_INVALID_ARGUMENT)]
        self.nodes["a"][wire.ABANDON] = lambda _: replies.pop(0)
        self.assertTrue(self.do(Release(*self.lose()), 0).is_done)
        self.assertTrue(self.do(Drain(), 0).is_done)
        self.run_for(2 * TTL)
        self.assertEqual((replies, self.machine.outputs.warnings, self.machine.step(self.now)), ([], [], NEVER))

    def test_nothing_is_given_back_to_an_old_node_or_before_the_deadline(self) -> None:
        self.do(Release(*self.lose()), TTL)
        self.assertEqual(self.sent(wire.ABANDON), [])
        self.start_at_level_six()
        self.nodes["a"][wire.KEEP_ALIVE] = pb.Error(code=pb.ERROR_CODE_WRONG_SECRET)
        hold = self.acquire(2 * TTL)
        self.do(Release(hold), TTL)
        self.assertEqual((hold.was_taken_away, self.sent(wire.ABANDON)), (True, []))

    def test_a_grant_that_was_missed_in_an_outage_is_unused_despite_an_earlier_hold(self) -> None:
        self.start_at_level_six()
        self.do(Release(self.acquire()))
        self.nodes["a"][wire.ACQUIRE] = QUEUED
        waiter = self.acquire(wait=2 * TTL, at_least_ms=3_600_000)
        script = self.nodes.pop("a")
        self.run_for(4 * TTL)
        self.assert_fails(waiter, lockd.Unavailable, "unavailable")
        outcome = pb.AcquireOutcome(result=pb.ACQUIRE_RESULT_GRANTED, grant=pb.Grant(token=43))
        script[wire.CANCEL] = pb.CancelReply(result=pb.CANCEL_RESULT_TOO_LATE, outcome=outcome)
        self.nodes["a"], self.requests = script, []
        self.run_for(2)
        self.assertEqual([(each.token, each.is_unused) for each in self.sent(wire.RELEASE)], [(43, True)])
        self.assertEqual((len(self.sent(wire.CLOSE)), self.sent(wire.ABANDON)), (1, []))

    def test_an_idle_client_delivers_its_release_after_a_long_outage(self) -> None:
        hold = self.acquire()
        self.nodes.clear()
        self.do(Release(hold), 10 * TTL)
        self.nodes["a"], self.requests = {}, []
        self.run_for(2)
        self.assertEqual((len(self.sent(wire.RELEASE)), len(self.sent(wire.CLOSE))), (1, 1))

    # ---- Waiting

    def test_a_waiter_outlives_its_session_and_removes_it(self) -> None:
        for wait in (120, NEVER):
            self.start("a")
            self.nodes["a"][wire.ACQUIRE] = QUEUED
            waiter = self.acquire(wait=wait)
            self.nodes.clear()
            self.run_for(13)
            self.assertFalse(waiter.is_done)
            self.nodes["a"] = {wire.OPEN: pb.OpenSessionReply(session_id=18)}
            self.run_for(1)
            self.assertGreater(waiter.remaining(self.now), 0)
            self.assertEqual(len({request.nonce for request in self.sent(wire.OPEN)}), 2)
            self.assertAlmostEqual(self.sent(wire.ACQUIRE)[-1].wait_ms, -1 if wait == NEVER else 106_500, delta=500)
            self.assertEqual([request.session_id for request in self.sent(wire.CLOSE)], [17])

    def test_a_wait_covers_connecting_and_logs_a_warning(self) -> None:
        self.nodes.clear()
        waiter, limited = self.acquire(), self.acquire(wait=20)
        self.run_for(20)
        self.assertFalse(limited.is_done)
        self.run_for(1)
        self.assert_fails(limited, lockd.Unavailable, "a:7420: connection refused")
        self.assertRegex("".join(self.machine.outputs.warnings), "^still waiting for lock 'job'.*refused\\)$")
        self.nodes["a"] = {}
        self.run_for(1)
        self.assertTrue(waiter.token)

    def test_the_connect_timeout_applies_only_before_the_first_contact(self) -> None:
        self.start("a", connect_timeout=2)
        self.nodes.clear()
        self.assert_fails(self.acquire(2.01), lockd.Unavailable, "connection refused")
        self.nodes["a"] = {}
        self.do(Release(self.acquire(1)))
        self.nodes.clear()
        self.assertFalse(self.acquire(60).is_done)

    def test_waits_fail_while_all_endpoints_report_another_cluster(self) -> None:
        self.start("a,b")
        self.do(Release(self.acquire()))
        restored = {wire.HELLO: pb.Reason(code=pb.ERROR_CODE_WRONG_CLUSTER), wire.ACQUIRE: HANG_UP}
        self.nodes = {"a": restored}
        waiter = self.acquire(2 * TTL)
        self.assertFalse(waiter.is_done)
        self.nodes["b"] = restored
        self.run_for(1)
        for each in (waiter, self.acquire(1)):
            self.assert_fails(each, lockd.errors.OtherCluster, "all endpoints now belong to another cluster")
        self.nodes["a"] = {}
        self.assertTrue(self.acquire(1).token)

    def test_a_wait_without_limit_ends_if_no_endpoint_can_ever_work(self) -> None:
        self.nodes["a"][wire.HELLO] = pb.Reason(code=pb.ERROR_CODE_PROTOCOL, message=b"this is the peer port")
        self.assert_fails(self.acquire(1), lockd.Unavailable, "peer port")

    def test_a_queued_request_ends_with_its_wait_although_the_cluster_is_down(self) -> None:
        self.nodes["a"][wire.ACQUIRE] = QUEUED
        waiter = self.acquire(wait=2)
        self.nodes.clear()
        self.run_for(2.5)
        self.assert_fails(waiter, lockd.Unavailable, "unavailable")

    def test_closing_settles_a_grant_that_nobody_has_seen(self) -> None:
        self.nodes["a"][wire.ACQUIRE] = SILENT
        waiter = self.acquire(at_least_ms=3_600_000)
        outcome = pb.AcquireOutcome(result=pb.ACQUIRE_RESULT_GRANTED, grant=pb.Grant(token=43))
        self.nodes["a"][wire.CANCEL] = pb.CancelReply(result=pb.CANCEL_RESULT_TOO_LATE, outcome=outcome)
        self.machine.submit(Release(waiter), self.now)
        self.assertTrue(self.do(Drain()).is_done)
        self.assertEqual([opcode for _, opcode, _ in self.requests[-3:]], [wire.CANCEL, wire.RELEASE, wire.CLOSE])
        self.assertEqual((self.sent(wire.RELEASE)[0].is_unused, waiter.token), (True, 0))

    def test_a_grant_is_not_delivered_after_its_revocation_or_the_deadline(self) -> None:
        def revoke() -> None:
            self.push(wire.HOLD_MARKED, pb.HoldMarked(session_id=17, marks=pb.HoldMarks(revoked_acquire_ids=[1])))

        for harm in (revoke, lambda: setattr(self, "now", self.now + TTL)):
            self.start("a")
            self.nodes["a"][wire.ACQUIRE] = QUEUED
            waiter = self.acquire()
            harm()
            self.grant(1)
            self.run_for(0.1)
            self.assertEqual((waiter.is_done, len(self.sent(wire.RELEASE)), len(self.sent(wire.ACQUIRE))), (False, 1, 2))

    def test_a_pushed_outcome_is_acknowledged_once(self) -> None:
        self.nodes["a"][wire.ACQUIRE] = QUEUED
        waiter = self.acquire()
        self.grant(1)
        self.run_for(TTL)
        self.assertEqual(waiter.token, 43)
        self.assertEqual([each for request in self.sent(wire.KEEP_ALIVE) for each in request.acknowledged_acquire_ids], [1])

    def test_a_denied_acquire_loses_no_acknowledgement(self) -> None:
        self.nodes["a"][wire.ACQUIRE] = QUEUED
        self.acquire()
        self.grant(1)
        self.nodes["a"][wire.ACQUIRE] = pb.Error(code=pb.ERROR_CODE_PERMISSION_DENIED, message=b"may not")
        self.assert_fails(self.acquire(TTL), lockd.Denied, "may not")
        self.assertEqual([each for request in self.sent(wire.KEEP_ALIVE) for each in request.acknowledged_acquire_ids], [1])

    # ---- The window of sequence numbers

    def test_a_rejected_acquire_does_not_block_releases(self) -> None:
        holds = [self.acquire() for _ in range(window.SIZE + 10)]
        self.nodes["a"][wire.ACQUIRE] = FULL
        waiter = self.acquire()
        releases = [self.do(Release(hold), 0) for hold in holds]
        self.run_for(2)
        self.assertEqual([release for release in releases if not release.is_done], [])
        del self.nodes["a"][wire.ACQUIRE]
        self.run_for(1)
        self.assertTrue(waiter.token)
        heads = [request.mutation for _, _, request in self.requests if hasattr(request, "mutation")]
        self.assertEqual(max(head.sequence - head.acknowledged_through for head in heads), window.SIZE)

    def test_a_node_that_does_not_know_an_opcode_costs_no_lock(self) -> None:
        hold = self.acquire()
        [link] = self.links
        self.nodes["a"][wire.SET_VALUE] = SILENT
        change = self.do(SetValue(hold, b"new"))
        self.push(wire.REASON, pb.Reason(code=pb.ERROR_CODE_PROTOCOL, message=b"unknown opcode"))
        self.run_for(2 * TTL)
        self.assert_fails(change, lockd.Refused, "too old")
        self.assertEqual((len(self.sent(wire.SET_VALUE)), hold.loss, link in self.links), (1, "", False))

    def test_closing_settles_a_grant_after_a_reconnect(self) -> None:
        self.nodes["a"][wire.ACQUIRE] = HANG_UP
        waiter = self.acquire(11, wait=1, at_least_ms=3_600_000)
        self.assert_fails(waiter, lockd.Unavailable, "unavailable")
        self.nodes.clear()
        drain = self.do(Drain(), 0.5)
        self.nodes["a"] = {}
        self.run_for(1)
        self.assertTrue(drain.is_done)
        self.assertEqual([opcode for _, opcode, _ in self.requests[-2:]], [wire.RELEASE, wire.CLOSE])
        self.assertTrue(self.sent(wire.RELEASE)[0].is_unused)

    # ---- Kept connections

    def elect(self, leader: str) -> None:
        self.nodes = {host: polled(host, leader) for host in "abc"}

    def hold_at_a(self, endpoints: str = "a") -> Acquire:
        self.start(endpoints)
        self.backends = itertools.repeat("a")
        self.elect("a")
        hold = self.acquire()
        self.requests.clear()
        return hold

    def dialed(self) -> list[str]:
        return [host for host, opcode, request in self.requests if opcode == wire.HELLO and request.magic]

    def test_an_outage_costs_only_the_dials_to_a_majority(self) -> None:
        hold = self.hold_at_a()
        self.elect("")
        self.push(wire.NOT_LEADER, pb.NotLeader())
        self.run_for(8)
        self.elect("b")
        self.run_for(TTL)
        self.assertEqual((self.dialed(), list(self.links.values()), hold.loss), (["b"], ["b"], ""))

    def test_without_the_member_list_two_nodes_are_no_majority(self) -> None:
        self.start("balancer")
        self.backends = itertools.cycle("abc")
        self.nodes = {"a": polled("a"), "b": polled("b"), "c": polled("c", "c")}
        self.acquire(2)
        self.assertEqual(len(self.sent(wire.OPEN, "c")), 1)

    def test_a_balancer_is_dialed_ever_more_rarely_while_it_leads_to_the_same_node(self) -> None:
        self.hold_at_a("balancer")
        self.nodes = {"a": polled("a")}
        self.push(wire.NOT_LEADER, pb.NotLeader())
        self.run_for(8)
        self.assertIn(self.dialed().count("a"), range(5, 11))
        self.assertEqual(list(self.links.values()).count("a"), 1)

    def test_a_kept_connection_that_falls_silent_is_replaced(self) -> None:
        self.hold_at_a()
        self.nodes = {"a": {wire.HELLO: lambda request: None if request.magic else SILENT}}
        self.push(wire.NOT_LEADER, pb.NotLeader())
        self.run_for(1.6)
        self.assertEqual((len(self.sent(wire.ATTACH)), self.dialed().count("a"), len(self.links)), (1, 1, 1))

    def test_a_kept_connection_forgets_its_earlier_requests(self) -> None:
        hold = self.hold_at_a()
        self.nodes["a"][wire.RELEASE] = SILENT
        release = self.do(Release(hold))
        self.elect("")
        self.push(wire.NOT_LEADER, pb.NotLeader())
        self.elect("a")
        self.push(wire.NOT_LEADER, pb.NotLeader())
        self.run_for(5)
        self.assertEqual((release.is_done, self.dialed(), len(self.sent(wire.ATTACH))), (True, [], 1))
        self.assertTrue(all(ping.session_id for ping in self.sent(wire.PING)), "no reply is overdue")

    def test_a_kept_connection_is_replaced_if_its_attach_is_refused(self) -> None:
        for code in (pb.ERROR_CODE_PERMISSION_DENIED, pb.ERROR_CODE_NOT_LEADER):
            hold = self.hold_at_a()
            replies = iter([pb.Error(code=code, leader={"client_address": b"a"})])
            self.nodes["a"][wire.ATTACH] = lambda request: next(replies, None)
            self.push(wire.NOT_LEADER, pb.NotLeader())
            self.run_for(2 * TTL)
            self.assertEqual((self.dialed(), hold.loss), (["a"], ""))

    def test_a_direct_client_gives_the_leader_one_round_before_it_takes_a_relay(self) -> None:
        for hello_time, chosen in ((0.1, "b"), (10, "a")):
            self.hold_at_a()
            self.elect("b")
            self.hello_times["b"] = hello_time
            self.push(wire.NOT_LEADER, pb.NotLeader(leader={"client_address": b"b"}))
            self.run_for(0.4)
            self.assertEqual([host for host, opcode, _ in self.requests if opcode == wire.ATTACH], [chosen])
            self.assertEqual((self.dialed().count("a"), list(self.links.values())), (0, [chosen]))
        # A slow leader is spared an early move.
        self.hello_times["b"] = 0.1
        self.run_for(14)
        self.assertEqual(list(self.links.values()), ["a"])
        self.run_for(17)
        self.assertEqual(list(self.links.values()), ["b"])

    # ---- Finding the leader

    def test_a_watch_leaves_a_leader_that_is_stopped_or_cut_off(self) -> None:
        cut_off = {wire.HELLO: HANG_UP, wire.WATCH: pb.WatchReply(), wire.STATUS: pb.StatusReply(leader_id=0)}
        for fault in (cut_off, dict.fromkeys([*REPLIES, wire.WATCH], SILENT)):
            self.start("a,b")
            self.nodes = {"a": {wire.WATCH: pb.WatchReply()}, "b": {wire.HELLO: hello(leader="a")}}
            self.do(Call(wire.WATCH, pb.WatchRequest(), "watch"), 1)
            self.assertEqual(list(self.links.values()), ["a"])
            self.nodes = {"a": fault, "b": {wire.WATCH: pb.WatchReply()}}
            for _ in range(2):
                self.do(Call(wire.WATCH, pb.WatchRequest(), "watch"), 0.9)
            self.assertEqual(list(self.links.values()), ["b"])

    def test_a_frozen_leader_is_left_within_one_and_a_half_seconds(self) -> None:
        self.start("a,b,c")
        self.nodes |= {"b": {wire.HELLO: hello(leader="a")}, "c": {wire.HELLO: hello(leader="a")}}
        self.acquire()
        self.nodes = {"a": dict.fromkeys(REPLIES, SILENT), "b": {wire.HELLO: hello(leader="c")}, "c": {}}
        self.run_for(1.5)
        self.assertEqual((len(self.sent(wire.ATTACH, "c")), list(self.links.values())), (1, ["c"]))

    def test_a_leader_with_slow_syncs_keeps_its_connection(self) -> None:
        for options in ({}, {"grace": 3}):
            self.start("a", **options)
            self.commit_time = 4
            self.nodes["a"][wire.PING] = lambda ping: None if ping.session_id else pb.Error(code=pb.ERROR_CODE_NOT_ATTACHED)
            hold = self.acquire(6 * TTL, wait=0)
            self.assertEqual((hold.token, hold.loss, len(self.sent(wire.HELLO))), (42, "", 1))

    def test_a_frozen_follower_hardly_delays_the_first_lock(self) -> None:
        self.start("c,b,a")
        self.nodes |= {"b": {wire.HELLO: hello(leader="a")}, "c": {wire.HELLO: SILENT}}
        self.assertTrue(self.acquire(0.11).token)

    def test_a_follower_relays_until_the_leader_is_reachable_again(self) -> None:
        for offered, used in ((0xFF, wire.FEATURE_RELAY), (0x0F, wire.FEATURE_SIMPLE)):
            self.start("a,b", grace=3)
            self.nodes["b"] = {wire.HELLO: lambda request: hello(leader="a", features=request.features & offered)}
            hold = self.acquire()
            self.nodes["a"] = dict.fromkeys(REPLIES, SILENT)
            self.run_for(6 * TTL)
            self.assertEqual((hold.loss, len(self.sent(wire.ATTACH, "b"))), ("", 1))
            self.assertEqual(self.sent(wire.HELLO, "b")[-1].features & (wire.FEATURE_RELAY | wire.FEATURE_SIMPLE), used)
            self.nodes["a"] = {}
            self.run_for(30)
            self.assertEqual((hold.loss, list(self.links.values())), ("", ["a"]))

    def test_a_holder_tries_a_balancer_eight_times_in_three_seconds(self) -> None:
        for first in "ab":
            self.start("balancer")
            self.nodes = {"a": members("x", "y", "z"), "b": relay("x") | members("x", "y", "z")}
            self.nodes |= dict.fromkeys(("frozen", "x", "y", "z"), FROZEN)
            self.backends = iter([first, *["frozen"] * 7, "b"])
            hold = self.acquire(0.1)
            self.break_links()
            self.run_for(3)
            self.assertEqual((len(self.sent(wire.ATTACH, "b")), self.links_max), (1, 4))
            self.run_for(6 * TTL)
            self.assertEqual((hold.loss, len(self.sent(wire.ATTACH, "b"))), ("", 1))

    def test_the_first_contact_redials_a_silent_endpoint(self) -> None:
        self.start("balancer")
        self.nodes["frozen"], self.backends = FROZEN, iter([*["frozen"] * 3, "a"])
        self.assertTrue(self.acquire(0.8).token)
        self.assertEqual(list(self.links.values()), ["a"])

    def test_the_first_contact_prefers_the_leader(self) -> None:
        for endpoints in ("a,b,c", "b,a,c", "b,c,a"):
            self.start(endpoints)
            self.nodes |= {"b": relay("a"), "c": relay("a")}
            self.assertTrue(self.acquire().token)
            self.assertEqual(list(self.links.values()), ["a"])

    def test_a_silent_cluster_gets_few_dials(self) -> None:
        self.start("a,b,c")
        self.nodes["a"] |= members("x", "y", "z")
        self.acquire()
        self.nodes = dict.fromkeys("abcxyz", FROZEN)
        self.acquire(60)
        dials = [len(self.sent(wire.HELLO, host)) for host in self.nodes]
        self.assertEqual(self.links_max, 1 + 4, "the silent link stays open beside the dials")
        self.assertTrue(min(dials) > 5 and sum(dials) < 90, dials)

    def test_a_busy_node_may_take_seconds_for_a_hello(self) -> None:
        self.acquire()
        self.round_trip = 1.5
        self.break_links()
        self.run_for(4.6)
        self.assertEqual((len(self.sent(wire.ATTACH)), len(self.links)), (1, 1))

    def test_a_distant_holder_passes_frozen_nodes_behind_a_balancer(self) -> None:
        self.start("balancer")
        self.round_trip, self.nodes["frozen"], self.backends = 0.5, FROZEN, itertools.repeat("a")
        self.acquire(3)
        self.backends = itertools.chain(["frozen"] * 2, self.backends)
        self.break_links()
        self.run_for(2.1)
        self.assertEqual(len(self.sent(wire.ATTACH)), 1)

    def test_one_slow_hello_does_not_slow_down_the_next_search(self) -> None:
        self.start("balancer")
        self.hello_times, self.nodes["frozen"], self.backends = {"a": 2}, FROZEN, itertools.repeat("a")
        self.acquire(3)
        self.hello_times, self.backends = {}, itertools.chain(["frozen"] * 7, self.backends)
        self.break_links()
        self.run_for(3)
        self.assertEqual(len(self.sent(wire.ATTACH)), 1)

    def test_a_holder_finds_the_members_if_its_only_endpoint_freezes(self) -> None:
        self.nodes["a"] |= members("a", "b")
        hold = self.acquire()
        self.nodes = {"a": FROZEN, "b": members("b", "")}
        self.run_for(TTL)
        self.nodes["b"] = members("b", "c")
        self.run_for(60)
        self.nodes = {"a": FROZEN, "b": FROZEN, "c": {}}
        self.run_for(TTL)
        self.assertEqual((hold.loss, list(self.links.values()), len(self.sent(wire.STATUS, "b"))), ("", ["c"], 2))

    def test_a_near_relay_that_does_not_work_does_not_hide_a_distant_leader(self) -> None:
        self.start("b")
        self.nodes = {"a": {}, "b": relay("a") | {wire.OPEN: HANG_UP}}
        self.hello_times = {"a": 0.6}
        self.assertTrue(self.acquire(5).token)

    def test_a_silent_relay_is_left_for_its_leader(self) -> None:
        for ignored in (wire.ATTACH, wire.KEEP_ALIVE):
            self.start("b")
            self.nodes = {"a": FROZEN, "b": relay("a")}
            self.acquire(60)
            self.nodes = {"a": {}, "b": relay("a") | {ignored: SILENT, wire.PING: SILENT}}
            if ignored == wire.ATTACH:
                self.nodes["a"] = FROZEN
                self.break_links()
                self.run_for(0.3)
                self.nodes["a"] = {}
            self.run_for(1.6)
            self.assertEqual((len(self.sent(wire.ATTACH)), list(self.links.values())), (1, ["a"]))

    def test_the_move_to_the_leader_repeats_only_unanswered_requests(self) -> None:
        self.start("b")
        self.nodes = {"a": {wire.GET: pb.GetLockReply()}, "b": relay("a") | {wire.ACQUIRE: QUEUED, wire.GET: SILENT}}
        waiter = self.acquire()
        self.nodes["b"][wire.ACQUIRE] = SILENT
        request, read = self.acquire(), self.do(Call(wire.GET, pb.GetLockRequest(), "read"))
        self.assertEqual(list(self.links.values()), ["b"])
        self.run_for(1.1)
        self.grant(1)
        self.assertEqual((waiter.token, request.token, read.is_done, read.failure), (43, 42, True, None))
        self.assertEqual((self.sent(wire.ACQUIRE), self.sent(wire.CANCEL)), (self.sent(wire.ACQUIRE, "b")[1:], []))

    def test_a_relayed_client_moves_only_to_the_leader_and_tries_ever_more_rarely(self) -> None:
        self.start("b")
        self.nodes = {"a": relay("a"), "b": relay("a")}
        self.acquire(120)
        self.assertEqual((self.sent(wire.ATTACH), list(self.links.values())), ([], ["b"]))
        self.assertIn(len(self.sent(wire.HELLO)), range(7, 14))

    def test_three_seconds_of_silence_cost_no_lock_at_any_phase(self) -> None:
        for phase, script in itertools.product(range(35), ({}, relay("x"))):
            self.start("a")
            self.nodes = {"a": script, "x": FROZEN}
            hold = self.acquire(TTL + phase / 10)
            self.nodes["a"] = FROZEN  # The requests of this time are never answered.
            self.run_for(3)
            self.nodes["a"] = script
            self.run_for(1)
            self.assertGreater(hold.remaining(self.now), TTL - 1, phase)

    def test_a_slow_commit_behind_a_relay_is_no_silence(self) -> None:
        self.nodes, self.commit_time = {"a": relay("x"), "x": FROZEN}, 4
        hold = self.acquire(6 * TTL)
        self.assertEqual((hold.token, hold.loss, len(self.sent(wire.HELLO))), (42, "", 1))

    def test_a_distant_leader_keeps_its_connection(self) -> None:
        self.round_trip = 0.6
        hold = self.acquire(6 * TTL, wait=0)
        self.assertEqual((hold.failure, hold.loss, self.sent(wire.ATTACH)), (None, "", []))
        self.assertEqual({each.cluster_id for each in self.sent(wire.HELLO)}, {0}, "only the first contact dials")

    def test_a_session_opens_and_attaches_at_long_round_trips(self) -> None:
        for self.round_trip in (1, 1.4):
            hold = self.acquire(TTL)
            self.break_links()
            self.run_for(3 * TTL)
            self.assertEqual((hold.token > 0, hold.loss), (True, ""))
        self.assertEqual((len(self.sent(wire.OPEN)), len(self.sent(wire.ATTACH))), (1, 2))

    def test_a_session_survives_an_open_that_takes_more_than_half_of_the_ttl(self) -> None:
        self.commit_time = 0.6 * TTL
        hold = self.acquire(6 * TTL)
        self.assertEqual((hold.token > 0, hold.loss, len(self.sent(wire.OPEN))), (True, "", 1))
        self.assertLess(hold.remaining(self.now), TTL - self.commit_time)

    def test_a_slow_open_without_a_renewal_sends_no_acquire_and_is_given_up(self) -> None:
        self.commit_time, self.nodes["a"] = 0.6 * TTL, {wire.KEEP_ALIVE: SILENT}
        request = self.acquire(0.7 * TTL, wait=0)
        self.nodes.clear()
        self.run_for(3 * TTL)
        self.assert_fails(request, lockd.Unavailable, "job")
        self.assertEqual(self.sent(wire.ACQUIRE), [])
        self.requests.clear()
        self.run_for(TTL)
        self.assertEqual(self.requests, [])

    def test_an_endpoint_that_comes_up_in_another_cluster_is_skipped(self) -> None:
        refusal = pb.Reason(code=pb.ERROR_CODE_WRONG_CLUSTER, message=b"wrong cluster")
        for reply in (refusal, hello(cluster_id=6)):
            self.start("b,a")
            self.do(Release(self.acquire()))
            self.nodes = {"b": {wire.HELLO: reply}}
            self.assert_fails(self.acquire(6 * TTL, wait=5 * TTL), lockd.Unavailable, "b:7420: .*another cluster")
            self.assertEqual({opcode for host, opcode, _ in self.requests if host == "b"}, {wire.HELLO})
            self.assertEqual(sum("skipping b:7420" in each for each in self.machine.outputs.warnings), 1)

    def test_endpoints_that_were_all_down_are_compared_when_they_come_up(self) -> None:
        self.start("a,b")
        self.nodes.clear()
        waiter = self.acquire(3)
        self.nodes = {"a": {}, "b": {wire.HELLO: hello(cluster_id=6)}}
        self.run_for(1)
        self.assert_fails(waiter, lockd.Refused, "cluster 5: a:7420; cluster 6: b:7420")


unittest.main()
