// Tests of conversions, with lost replies, reconnects and releases. A conversion changes the hold's
// acquire id:
//
//   acquire 1 ── hold with id 1 ──┬── conversion 2 ──┬── hold with id 2
//                                 └─── id 1 or 2 ────┘
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;

LockRequest In(LockMode mode) {
  return {.claims = {{.name = "a", .mode = mode}}};
}

// A hold that was acquired as 1 and converted to kExclusive as 2.
OperationId ConvertedHold(SessionHarness& harness) {
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kUpdate), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive);
  harness.Grant(harness.Take<pb::AcquireRequest>(), 43);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kConverted);
  return hold;
}

TEST(SessionConvert, UpCountsFromItsAnswer) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kUpdate), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive, 250);
  const auto request = harness.Take<pb::AcquireRequest>();
  EXPECT_EQ(request.message.name(), "a");
  EXPECT_EQ(request.message.mode(), pb::LOCK_MODE_EXCLUSIVE);
  EXPECT_EQ(request.message.converts_acquire_id(), 1u);
  EXPECT_EQ(request.message.wait_ms(), 250);
  harness.AcquireReply(request, pb::ACQUIRE_RESULT_QUEUED);
  EXPECT_EQ(harness.Changed(hold), std::nullopt);
  EXPECT_EQ(harness.Converted(conversion), std::nullopt);
  harness.Outcome(2, pb::ACQUIRE_RESULT_GRANTED, 43);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kConverted);
  EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kExclusive);
  EXPECT_EQ(harness.Changed(hold)->grant.token, FencingToken(43));
  EXPECT_TRUE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.fsm().IsIdle());
}

TEST(SessionConvert, AnUpgradeListsTheHoldsThatWaitForIt) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  std::vector<HoldId> too_many;
  for (uint64_t i = 1; i <= 65; ++i) too_many.push_back({7, i});
  EXPECT_EQ(harness.Converted(harness.Convert(hold, LockMode::kExclusive, 250, too_many)),
            ConvertStatus::kInvalid);

  const OperationId conversion =
      harness.Convert(hold, LockMode::kExclusive, 250, {{7, 9}, {7, 8}, {7, 9}});
  const auto request = harness.Take<pb::AcquireRequest>();
  ASSERT_EQ(request.message.waited_for_by_size(), 2);
  EXPECT_EQ(request.message.waited_for_by(0).acquire_id(), 8u);
  EXPECT_EQ(request.message.waited_for_by(1).acquire_id(), 9u);
  harness.AcquireReply(request, pb::ACQUIRE_RESULT_DEADLOCK);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kDeadlock);
  EXPECT_TRUE(harness.IsHeld(hold));
}

// The server may admit other holders as soon as it receives the request.
TEST(SessionConvert, DownCountsFromItsSending) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kShared);
  EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kShared);
  EXPECT_EQ(harness.Changed(hold)->grant.token, FencingToken(42));
  EXPECT_EQ(harness.Converted(conversion), std::nullopt);
  harness.Grant(harness.Take<pb::AcquireRequest>(), 42);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kConverted);
  EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kShared);
}

// The server may admit writers until it receives the request, and readers before its reply arrives.
TEST(SessionConvert, SidewaysIsLessThanBothMeanwhile) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kIntentExclusive), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kShared, 250);
  EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kIntentShared);
  const auto request = harness.Take<pb::AcquireRequest>();
  EXPECT_EQ(request.message.mode(), pb::LOCK_MODE_SHARED);
  harness.Grant(request, 43);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kConverted);
  EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kShared);
}

TEST(SessionConvert, DownThatCannotBeSentYetChangesNothingYet) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Disconnect();
  const OperationId conversion = harness.Convert(hold, LockMode::kShared);
  EXPECT_EQ(harness.Changed(hold), std::nullopt);
  harness.Cancel(conversion);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kCancelled);
}

TEST(SessionConvert, AFailedOneLeavesTheLockAsItWas) {
  struct Row {
    int64_t wait_ms;
    pb::AcquireResult result;
    ConvertStatus status;
  };
  const Row rows[] = {
      {0, pb::ACQUIRE_RESULT_BUSY, ConvertStatus::kBusy},
      {100, pb::ACQUIRE_RESULT_TIMED_OUT, ConvertStatus::kTimedOut},
      {100, pb::ACQUIRE_RESULT_DEADLOCK, ConvertStatus::kDeadlock},
      {100, pb::ACQUIRE_RESULT_NO_HOLD, ConvertStatus::kNoHold},
      {100, pb::ACQUIRE_RESULT_LIMIT, ConvertStatus::kLimit},
  };
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  uint64_t acquire = 1;
  for (const Row& row : rows) {
    for (const bool is_queued : {false, true}) {
      const OperationId conversion = harness.Convert(hold, LockMode::kExclusive, row.wait_ms);
      const auto request = harness.Take<pb::AcquireRequest>();
      EXPECT_EQ(request.message.converts_acquire_id(), 1u);
      ++acquire;
      if (is_queued) {
        harness.AcquireReply(request, pb::ACQUIRE_RESULT_QUEUED);
        harness.Outcome(acquire, row.result);
      } else {
        harness.AcquireReply(request, row.result);
      }
      EXPECT_EQ(harness.Converted(conversion), row.status) << row.result;
      EXPECT_EQ(harness.Changed(hold)->mode, LockMode::kShared);
      EXPECT_EQ(harness.Changed(hold)->grant.token, FencingToken(42));
    }
  }
  EXPECT_TRUE(harness.IsHeld(hold));
}

TEST(SessionConvert, WhatNoServerWouldDoIsNotSent) {
  SessionHarness harness;
  harness.Open();
  const OperationId several = harness.AcquireAndGrant({.claims = {{"a"}, {"b"}}}, 42);
  const OperationId permits =
      harness.AcquireAndGrant({.claims = {{.name = "c", .permits = 1, .of = 3}}}, 43);
  const OperationId plain = harness.AcquireAndGrant("d", 44);
  for (const OperationId refused :
       {harness.Convert(several, LockMode::kShared), harness.Convert(permits, LockMode::kShared),
        harness.Convert(plain, LockMode::kPermits)}) {
    EXPECT_EQ(harness.Converted(refused), ConvertStatus::kInvalid);
  }
  EXPECT_EQ(harness.Converted(harness.Convert(plain, LockMode::kExclusive)),
            ConvertStatus::kConverted);
  EXPECT_TRUE(harness.NothingSent());
  harness.Convert(plain, LockMode::kShared);
  EXPECT_EQ(harness.Converted(harness.Convert(plain, LockMode::kUpdate)), ConvertStatus::kInvalid);
  harness.Release(plain);
  EXPECT_EQ(harness.Converted(harness.Convert(plain, LockMode::kShared)), ConvertStatus::kNoHold);
}

TEST(SessionConvert, AfterwardsTheHoldGoesByTheNewId) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = ConvertedHold(harness);
  harness.Convert(hold, LockMode::kShared);
  const auto again = harness.Take<pb::AcquireRequest>();
  EXPECT_EQ(again.message.converts_acquire_id(), 2u);
  harness.Grant(again, 43);
  harness.Release(hold);
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 3u);
  harness.ReleaseReply(release);
  EXPECT_EQ(harness.ReleaseDone(hold), ReleaseStatus::kReleased);
  EXPECT_TRUE(harness.fsm().IsIdle());
}

// The reply is lost with the connection, so the server may know the hold by either id.
TEST(SessionConvert, AReconnectListsBothIdsUntilItIsDone) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kUpdate), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive);
  harness.Take<pb::AcquireRequest>();
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 2);
  const auto reconcile = harness.TakeNext<pb::ReconcileRequest>();
  EXPECT_THAT(reconcile.message.live_acquire_ids(), ElementsAre(1, 2));
  pb::ReconcileReply reconciled;
  *reconciled.mutable_stamp() = harness.stamp();
  harness.Reply(Opcode::kReconcile, reconcile.request_id, reconciled);
  const auto repeat = harness.Take<pb::AcquireRequest>();
  EXPECT_EQ(repeat.message.mutation().sequence(), 2u);
  EXPECT_EQ(repeat.message.converts_acquire_id(), 1u);
  harness.Grant(repeat, 43);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kConverted);
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 3);
  EXPECT_THAT(harness.TakeNext<pb::ReconcileRequest>().message.live_acquire_ids(), ElementsAre(2));
  EXPECT_TRUE(harness.IsHeld(hold));
}

TEST(SessionConvert, ACancelledOneSaysWhatHasBecomeOfIt) {
  for (const bool is_too_late : {false, true}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
    const OperationId conversion = harness.Convert(hold, LockMode::kExclusive);
    harness.AcquireReply(harness.Take<pb::AcquireRequest>(), pb::ACQUIRE_RESULT_QUEUED);
    harness.Cancel(conversion);
    const auto cancel = harness.Take<pb::CancelRequest>();
    EXPECT_EQ(cancel.message.acquire_id(), 2u);
    EXPECT_EQ(harness.Converted(conversion), std::nullopt);
    harness.CancelReply(cancel, is_too_late ? 43 : 0);
    EXPECT_EQ(harness.Converted(conversion),
              is_too_late ? ConvertStatus::kConverted : ConvertStatus::kCancelled);
    EXPECT_EQ(harness.Changed(hold)->mode, is_too_late ? LockMode::kExclusive : LockMode::kShared);
    // An exclusive hold is released by its token, like any plain hold.
    harness.Release(hold);
    const auto release = harness.Take<pb::ReleaseRequest>().message;
    EXPECT_EQ(release.acquire_id(), is_too_late ? 0u : 1u);
    EXPECT_EQ(release.token(), is_too_late ? 43u : 0u);
  }
}

TEST(SessionConvert, AWaitThatIsOverIsSettledToo) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive, 100);
  harness.AcquireReply(harness.Take<pb::AcquireRequest>(), pb::ACQUIRE_RESULT_QUEUED);
  harness.Advance(601);
  EXPECT_EQ(harness.Converted(conversion), std::nullopt);
  harness.CancelReply(harness.TakeNext<pb::CancelRequest>());
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kTimedOut);
  EXPECT_TRUE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.fsm().IsIdle());
}

TEST(SessionConvert, EndsWithTheSession) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive, 0);
  harness.Disconnect();
  harness.Advance(9'999);
  EXPECT_EQ(harness.Converted(conversion), std::nullopt);  // it may have been granted
  harness.Advance(1);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kSessionLost);
  EXPECT_TRUE(harness.HoldIsLost(hold));
}

// The release names the id that the client knows, but the server may already use the other one.
TEST(SessionConvert, AReleaseFindsTheHoldUnderWhicheverIdItHas) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  const OperationId conversion = harness.Convert(hold, LockMode::kExclusive);
  harness.AcquireReply(harness.Take<pb::AcquireRequest>(), pb::ACQUIRE_RESULT_QUEUED);
  harness.Release(hold);
  EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kNoHold);
  const auto cancel = harness.Take<pb::CancelRequest>();
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 1u);
  harness.ReleaseReply(release, pb::RELEASE_RESULT_STALE);
  EXPECT_EQ(harness.ReleaseDone(hold), std::nullopt);
  const auto second = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(second.message.acquire_id(), 2u);
  harness.CancelReply(cancel, 43);
  harness.ReleaseReply(second);
  EXPECT_EQ(harness.ReleaseDone(hold), ReleaseStatus::kReleased);
  EXPECT_TRUE(harness.fsm().IsIdle());
}

TEST(SessionConvert, AReleaseOfWhatHasEndedTriesEachIdOnce) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kShared), 42);
  harness.Convert(hold, LockMode::kExclusive);
  harness.Take<pb::AcquireRequest>();
  harness.Release(hold);
  harness.Take<pb::CancelRequest>();
  harness.ReleaseReply(harness.Take<pb::ReleaseRequest>(), pb::RELEASE_RESULT_STALE);
  harness.ReleaseReply(harness.Take<pb::ReleaseRequest>(), pb::RELEASE_RESULT_STALE);
  EXPECT_EQ(harness.ReleaseDone(hold), ReleaseStatus::kNotHeld);
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionConvert, AChangeOfTheValueFindsTheHoldToo) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(In(LockMode::kUpdate), 42);
  harness.Convert(hold, LockMode::kExclusive);
  const auto request = harness.Take<pb::AcquireRequest>();
  const OperationId change = harness.SetValue(hold, "x");
  const auto first = harness.Take<pb::SetValueRequest>();
  EXPECT_EQ(first.message.acquire_id(), 1u);
  harness.SetValueReply(first, pb::SET_VALUE_RESULT_STALE);
  const auto second = harness.Take<pb::SetValueRequest>();
  EXPECT_EQ(second.message.acquire_id(), 2u);
  harness.Grant(request, 43);
  harness.SetValueReply(second);
  EXPECT_EQ(harness.ValueDone(change), SetValueStatus::kDone);
}

TEST(SessionConvert, AHoldThatIsRevokedMeanwhileIsConfirmedAsItWasNamed) {
  for (const uint64_t named : {1U, 2U}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.AcquireAndGrant(In(LockMode::kUpdate), 42);
    const OperationId conversion = harness.Convert(hold, LockMode::kExclusive);
    harness.Take<pb::AcquireRequest>();
    harness.Marked(SessionHarness::Revoked(named));
    EXPECT_FALSE(harness.IsHeld(hold));
    EXPECT_TRUE(harness.HoldIsRevoked(hold));
    harness.Release(hold);
    EXPECT_EQ(harness.Converted(conversion), ConvertStatus::kNoHold);
    auto release = harness.TakeNext<pb::ReleaseRequest>();
    if (named == 2) {  // The conversion has given the hold its own id.
      harness.ReleaseReply(release, pb::RELEASE_RESULT_STALE);
      release = harness.TakeNext<pb::ReleaseRequest>();
    }
    EXPECT_EQ(release.message.acquire_id(), named);
  }
}

}  // namespace
}  // namespace lockd::client
