// Tests of marks (a hold is revoked by an operator, or wanted by a waiter), and of how a grant
// reports the end of the previous hold.
//
//   operator unlocks       owner is notified              owner confirms
//   ├── still held ────────┤ lost, at once ── release ────┤ free for others
#include <functional>
#include <utility>
#include <vector>

#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

LockRequest WithNotice() {
  return {.claims = {{"a"}}, .options = {.wants_notice = true}};
}

TEST(SessionMarks, TheHelloSaysThatTheyAreUnderstood) {
  SessionHarness harness;
  harness.Connect();
  EXPECT_EQ(harness.Take<pb::ClientHello>().message.features(),
            kClientFeatureMarks | kClientFeatureDenials | kClientFeatureRelay |
                kClientFeatureLeaderPoll | kClientFeatureSpare);
}

TEST(SessionMarks, TheConfirmationWaitsForTheRelease) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Marked(SessionHarness::Revoked(1));
  EXPECT_FALSE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.HoldIsRevoked(hold));
  EXPECT_TRUE(harness.NothingSent());

  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 2, {}, SessionHarness::Revoked(1));
  EXPECT_EQ(harness.Take<pb::ReconcileRequest>().message.live_acquire_ids_size(), 1);
  EXPECT_TRUE(harness.NothingSent());
  harness.Release(hold);
  EXPECT_EQ(harness.TakeNext<pb::ReleaseRequest>().message.acquire_id(), 1u);
}

TEST(SessionMarks, ARevokedHoldIsLostAtOnceAndConfirmedByItsAcquire) {
  const auto push = [](SessionHarness& harness) { harness.Marked(SessionHarness::Revoked(1)); };
  const auto keep_alive = [](SessionHarness& harness) {
    harness.Advance(3'334);
    harness.KeepAliveReply(harness.TakeNext<pb::KeepAliveRequest>(), SessionHarness::Revoked(1));
  };
  const auto attach = [](SessionHarness& harness) {
    harness.Disconnect();
    harness.AttachReply(harness.Redial(), 2, {}, SessionHarness::Revoked(1));
  };
  for (const auto& tell :
       std::vector<std::function<void(SessionHarness&)>>{push, keep_alive, attach}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.AcquireAndGrant("a", 42);
    const OperationId other = harness.AcquireAndGrant("b", 43);
    tell(harness);
    EXPECT_FALSE(harness.IsHeld(hold));
    EXPECT_TRUE(harness.HoldIsLost(hold));
    EXPECT_TRUE(harness.HoldIsRevoked(hold));
    EXPECT_TRUE(harness.IsHeld(other));
    EXPECT_TRUE(harness.Release(hold));
    const auto release = harness.TakeNext<pb::ReleaseRequest>();
    EXPECT_EQ(release.message.acquire_id(), 1u);
    EXPECT_FALSE(release.message.is_unused());
    EXPECT_FALSE(harness.Release(hold));  // nothing is left for the caller to release
    harness.ReleaseReply(release);
    EXPECT_EQ(harness.fsm().hold_count(), 1u);
  }
}

TEST(SessionMarks, ARepeatedMarkIsConfirmedOnce) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Marked(SessionHarness::Revoked(1));
  harness.Release(hold);
  const auto release = harness.Take<pb::ReleaseRequest>();
  harness.Marked(SessionHarness::Revoked(1));
  EXPECT_TRUE(harness.NothingSent());
  harness.ReleaseReply(release);
  EXPECT_TRUE(harness.fsm().IsIdle());
}

// The hold has ended through an immediate unlock, or through a concurrent release by its token.
TEST(SessionMarks, AMarkOfAHoldThatIsOverIsConfirmedToo) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Release(hold);
  const auto by_token = harness.Take<pb::ReleaseRequest>();
  harness.Marked(SessionHarness::Revoked(1));
  EXPECT_TRUE(harness.NothingSent());
  harness.ReleaseReply(by_token, pb::RELEASE_RESULT_STALE);
  harness.Marked(SessionHarness::Revoked(1));
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 1u);
  harness.ReleaseReply(release, pb::RELEASE_RESULT_STALE);
  EXPECT_TRUE(harness.fsm().IsIdle());
  EXPECT_FALSE(harness.HoldIsLost(hold));
}

TEST(SessionMarks, AHoldThatIsRevokedBeforeItsGrantIsKnownWasNeverHeld) {
  SessionHarness harness;
  harness.Open();
  const OperationId acquire = harness.Acquire("a", kWaitForever);
  const auto request = harness.Take<pb::AcquireRequest>();
  harness.Marked(SessionHarness::Revoked(1));
  EXPECT_FALSE(harness.IsDone(acquire));
  harness.Grant(request, 42);
  EXPECT_FALSE(harness.IsHeld(acquire));
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kCancelled);
  EXPECT_EQ(harness.Done(acquire).message, "unlocked by an operator");
  EXPECT_EQ(harness.Take<pb::ReleaseRequest>().message.acquire_id(), 1u);
}

TEST(SessionMarks, AnAttachTellsTheMarksOfItsGrantsWithThem) {
  for (const bool is_revoked : {true, false}) {
    SessionHarness harness;
    harness.Open();
    const OperationId acquire = harness.Acquire(WithNotice());
    harness.AcquireReply(harness.Take<pb::AcquireRequest>(), pb::ACQUIRE_RESULT_QUEUED);
    harness.Disconnect();
    harness.AttachReply(harness.Redial(), 2,
                        {SessionHarness::MakeOutcome(1, pb::ACQUIRE_RESULT_GRANTED, 42)},
                        is_revoked ? SessionHarness::Revoked(1) : SessionHarness::Wanted(1));
    EXPECT_EQ(harness.IsHeld(acquire), !is_revoked);
    EXPECT_EQ(harness.Done(acquire).is_wanted, !is_revoked);
    EXPECT_EQ(harness.Done(acquire).message, is_revoked ? "unlocked by an operator" : "");
    EXPECT_THAT(harness.Take<pb::ReconcileRequest>().message.live_acquire_ids(),
                testing::ElementsAre(1));
    if (!is_revoked) continue;
    EXPECT_EQ(harness.Take<pb::ReleaseRequest>().message.acquire_id(), 1u);
  }
}

TEST(SessionMarks, AWantedHoldStaysHeldAndIsToldOnce) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.Acquire(WithNotice());
  const auto request = harness.Take<pb::AcquireRequest>();
  EXPECT_TRUE(request.message.wants_notice());
  harness.Grant(request, 42);
  EXPECT_FALSE(harness.Done(hold).is_wanted);
  harness.Marked(SessionHarness::Wanted(1));
  harness.Advance(3'334);
  harness.KeepAliveReply(harness.TakeNext<pb::KeepAliveRequest>(), SessionHarness::Wanted(1));
  EXPECT_EQ(harness.TimesWanted(hold), 1u);
  EXPECT_TRUE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionMarks, AHoldMayBeWantedFromItsGrantOn) {
  for (const bool is_pushed : {true, false}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.Acquire(WithNotice());
    const auto request = harness.Take<pb::AcquireRequest>();
    if (is_pushed) harness.Marked(SessionHarness::Wanted(1));  // overtakes the reply
    pb::AcquireReply reply;
    *reply.mutable_stamp() = harness.stamp();
    reply.set_result(pb::ACQUIRE_RESULT_GRANTED);
    reply.mutable_grant()->set_token(42);
    reply.mutable_grant()->set_is_wanted(!is_pushed);
    harness.Reply(Opcode::kAcquire, request.request_id, reply);
    EXPECT_TRUE(harness.Done(hold).is_wanted);
  }
}

TEST(SessionMarks, AMarkOfAnAcquireThatNeverWasClosesTheLink) {
  for (const auto& marks : {SessionHarness::Revoked(2), SessionHarness::Revoked(0),
                            SessionHarness::Wanted(2), SessionHarness::Wanted(0)}) {
    SessionHarness harness;
    harness.Open();
    harness.AcquireAndGrant("a", 42);
    harness.Marked(marks);
    EXPECT_FALSE(harness.dialed().has_value());
  }
}

TEST(SessionMarks, AGrantSaysHowTheLastHoldHasEnded) {
  const std::pair<int, HoldEnd> rows[] = {
      {pb::HOLD_END_UNSPECIFIED, HoldEnd::kReleased},
      {pb::HOLD_END_EXPIRED, HoldEnd::kExpired},
      {pb::HOLD_END_DISCONNECTED, HoldEnd::kDisconnected},
      {pb::HOLD_END_REVOKED, HoldEnd::kRevoked},
      {pb::HOLD_END_MAX_HOLD, HoldEnd::kMaxHold},
      {pb::HOLD_END_UNKNOWN, HoldEnd::kUnknown},
      {99, HoldEnd::kUnknown},
  };
  for (const auto& [wire, end] : rows) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.Acquire("a", 0);
    pb::AcquireReply reply;
    *reply.mutable_stamp() = harness.stamp();
    reply.set_result(pb::ACQUIRE_RESULT_GRANTED);
    reply.mutable_grant()->set_token(42);
    reply.mutable_grant()->set_previous(static_cast<pb::HoldEnd>(wire));
    harness.Reply(Opcode::kAcquire, harness.Take<pb::AcquireRequest>().request_id, reply);
    EXPECT_EQ(harness.Done(hold).grant.previous, end) << wire;
  }
}

}  // namespace
}  // namespace lockd::client
