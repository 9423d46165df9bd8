"""The sessions and locks of the core, with scripted nodes and simulated time."""
import unittest

import lockd
from core_fixture import FROZEN, FULL, QUEUED, TTL, CoreTestCase, members
from fake_node import HANG_UP, SILENT, hello
from lockd import lock_pb2 as pb
from lockd.core import window, wire
from lockd.core.operations import NEVER, Acquire, Drain, Release


class CoreTest(CoreTestCase):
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
        self.nodes["a"][wire.HELLO] = hello(cluster_id=0)
        hold = self.acquire(1)
        self.assertEqual(self.sent(wire.OPEN), [])
        self.nodes["a"].clear()
        self.run_for(2)
        self.assertTrue(hold.token and self.machine.cluster_id)

    def test_a_hello_needs_a_feature_level_but_its_node_may_still_be_applying_its_log(self) -> None:
        self.nodes["a"][wire.HELLO] = greeting = hello()
        greeting.feature_level = 0
        self.assert_fails(self.acquire(1), lockd.Unavailable, "a:7420: runs a version of lockd before 0.8.0.*upgrade the nodes")
        self.assertEqual(self.sent(wire.OPEN), [])
        greeting.feature_level = 1
        self.assertTrue(self.acquire(1).token)

    def test_an_unsupported_version_is_logged_once(self) -> None:
        warning = "node 3 runs lockd 0.7.0, but this client needs 0.8.0 or later; upgrade the nodes"
        for version, warnings in ((b"0.7.0", [warning]), (b"0.8.0", []), (b"0.10.0", []), (b"10.0.0", [])):
            self.start("a")
            self.nodes["a"][wire.STATUS] = pb.StatusReply(node_id=3, leader_id=3, version=version)
            hold = self.acquire(70)
            self.assertEqual((hold.loss, len(self.sent(wire.STATUS)), self.machine.outputs.warnings), ("", 2, warnings))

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

    def lose(self, count: int = 1) -> list[Acquire]:
        holds = [self.acquire() for _ in range(count)]
        self.now += TTL
        return holds

    def test_a_lost_session_is_given_back_after_its_last_release(self) -> None:
        revoked = self.acquire()
        self.push(wire.HOLD_MARKED, pb.HoldMarked(session_id=17, marks=pb.HoldMarks(revoked_acquire_ids=[1])))
        for hold in 2 * self.lose(2):
            self.do(Release(hold), TTL)
        self.assertEqual(self.sent(wire.ABANDON), [])
        self.do(Release(revoked), TTL)
        self.assertEqual(self.sent(wire.ABANDON), [pb.AbandonSessionRequest(
            session_id=17, nonce=self.sent(wire.OPEN)[0].nonce, is_lost=True)])

    def test_giving_back_is_repeated_until_a_final_reply_and_delays_nothing(self) -> None:
        replies = [HANG_UP, FULL, pb.Error(code=pb.ERROR_CODE_INVALID_ARGUMENT)]
        self.nodes["a"][wire.ABANDON] = lambda _: replies.pop(0)
        self.assertTrue(self.do(Release(*self.lose()), 0).is_done)
        self.assertTrue(self.do(Drain(), 0).is_done)
        self.run_for(2 * TTL)
        self.assertEqual((replies, self.machine.outputs.warnings, self.machine.step(self.now)), ([], [], NEVER))

    def test_nothing_is_given_back_before_the_deadline(self) -> None:
        self.nodes["a"][wire.KEEP_ALIVE] = pb.Error(code=pb.ERROR_CODE_WRONG_SECRET)
        hold = self.acquire(2 * TTL)
        self.do(Release(hold), TTL)
        self.assertEqual((hold.was_taken_away, self.sent(wire.ABANDON)), (True, []))

    def test_a_grant_that_was_missed_in_an_outage_is_unused_despite_an_earlier_hold(self) -> None:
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


unittest.main()
