"""When the core searches, and what it does with the connection that it finds. tests/client/pool tests the search."""
import itertools
import unittest

import lockd
from core_fixture import FROZEN, QUEUED, TTL, CoreTestCase, polled, relay
from fake_node import HANG_UP, REPLIES, SILENT, hello
from lockd import lock_pb2 as pb
from lockd.core import wire
from lockd.core.operations import Acquire, Call, Release


class ConnectionPoolTest(CoreTestCase):
    def elect(self, leader: str) -> None:
        self.nodes = {host: polled(host, leader) for host in "abc"}

    def hold_at_a(self, endpoints: str = "a") -> Acquire:
        self.start(endpoints)
        self.backends = itertools.repeat("a")
        self.elect("a")
        hold = self.acquire()
        self.requests.clear()
        return hold

    def test_a_denial_is_believed_although_each_relay_has_to_wait(self) -> None:
        self.hold_at_a()
        self.nodes["a"] = FROZEN
        self.break_links()
        for host in "bc":
            self.nodes[host][wire.ATTACH] = pb.Error(code=pb.ERROR_CODE_PERMISSION_DENIED)
        self.run_for(5)
        self.assertEqual((len(self.attached()), self.machine.has_session()), (2, False))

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

    def test_a_kept_connection_is_replaced_only_if_its_attach_is_denied(self) -> None:
        for code, dials in ((pb.ERROR_CODE_PERMISSION_DENIED, 1), (pb.ERROR_CODE_NOT_LEADER, 0)):
            hold = self.hold_at_a()
            replies = iter([pb.Error(code=code, leader={"client_address": b"a"})])
            self.nodes["a"][wire.ATTACH] = lambda request: next(replies, None)
            self.push(wire.NOT_LEADER, pb.NotLeader())
            self.run_for(2 * TTL)
            self.assertEqual((self.dialed().count("a"), hold.loss), (dials, ""))

    def test_a_read_waits_briefly_for_room_in_the_quota_of_connections(self) -> None:
        """After a rotation of the access token, the node may still count the connection that the client has just closed."""
        refusal = pb.Error(code=pb.ERROR_CODE_RESOURCE_EXHAUSTED, limit_name=b"quota.connections", message=b"over quota",
                           retry_after_ms=100)
        self.nodes["a"][wire.WATCH] = lambda request: refusal if self.now < 0.2 else pb.WatchReply(through_index=7)
        call = self.do(Call(wire.WATCH, pb.WatchRequest(), "watch"), 1)
        call.raise_failure()
        self.assertEqual(call.reply.through_index, 7)
        self.nodes["a"][wire.WATCH] = refusal
        self.assert_fails(self.do(Call(wire.WATCH, pb.WatchRequest(), "watch"), 1), lockd.Unavailable, "over quota")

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

    def test_a_follower_relays_until_the_leader_is_reachable_again(self) -> None:
        self.start("a,b", grace=3)
        self.nodes["b"] = {wire.HELLO: lambda request: hello(leader="a", features=request.features)}
        hold = self.acquire()
        self.nodes["a"] = dict.fromkeys(REPLIES, SILENT)
        self.run_for(6 * TTL)
        self.assertEqual((hold.loss, len(self.sent(wire.ATTACH, "b"))), ("", 1))
        self.nodes["a"] = {}
        self.run_for(30)
        self.assertEqual((hold.loss, list(self.links.values())), ("", ["a"]))

    def test_one_slow_hello_does_not_slow_down_the_next_search(self) -> None:
        self.start("balancer")
        self.hello_times, self.nodes["frozen"], self.backends = {"a": 2}, FROZEN, itertools.repeat("a")
        self.acquire(3)
        self.hello_times, self.backends = {}, itertools.chain(["frozen"] * 7, self.backends)
        self.break_links()
        self.run_for(3)
        self.assertEqual(len(self.sent(wire.ATTACH)), 1)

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
        self.run_for(2.1)
        self.grant(1)
        self.assertEqual((waiter.token, request.token, read.is_done, read.failure), (43, 42, True, None))
        self.assertEqual((self.sent(wire.ACQUIRE), self.sent(wire.CANCEL)), (self.sent(wire.ACQUIRE, "b")[1:], []))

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


unittest.main()
