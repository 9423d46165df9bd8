// An open that carries the session's first acquire.
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

class OpenWithAcquire : public ::testing::Test, protected SessionHarness {
 protected:
  using SentOpen = Sent<pb::OpenSessionRequest>;

  static SessionConfig WithAcquire() {
    SessionConfig config = Config();
    config.open_kind = OpenKind::kWithAcquire;
    return config;
  }

  OpenWithAcquire() : SessionHarness(WithAcquire()) { open_index = 9; }

  SentOpen Greet() {
    if (!dialed().has_value()) AdvanceToWakeup();
    Connect();
    Take<pb::ClientHello>();
    EXPECT_TRUE(NothingSent());
    Hello();
    return Take<pb::OpenSessionRequest>();
  }

  SentOpen Start(int64_t wait_ms = kWaitForever) {
    acquire_ = Acquire("a", wait_ms);
    return Greet();
  }

  void Answer(const SentOpen& open, uint64_t session, std::optional<pb::AcquireResult> result,
              bool found = false) {
    pb::OpenSessionReply reply;
    *reply.mutable_stamp() = stamp();
    reply.set_session_id(session);
    reply.set_epoch(found ? 2 : 1);
    reply.set_found(found);
    if (result.has_value()) {
      reply.mutable_acquire()->set_result(*result);
      reply.mutable_acquire()->mutable_grant()->set_token(7);
      reply.mutable_acquire()->mutable_grant()->set_previous(pb::HOLD_END_EXPIRED);
    }
    Reply(Opcode::kOpenSession, open.request_id, reply);
  }

  void ExpectSeparateAcquire(const SentOpen& open, bool follows_unanswered) {
    EXPECT_FALSE(open.message.has_acquire());
    EXPECT_EQ(open.message.follows_unanswered(), follows_unanswered);
    Answer(open, kSession, std::nullopt);
    const auto request = Take<pb::AcquireRequest>();
    EXPECT_EQ(request.message.mutation().sequence(), 1u);
    Grant(request, 7);
    EXPECT_TRUE(IsHeld(acquire_));
  }

  OperationId acquire_;
};

TEST_F(OpenWithAcquire, AGrantNeedsOneRequestAndCountsFromItsSending) {
  const SentOpen open = Start(2'000);
  EXPECT_EQ(open.message.acquire().name(), "a");
  EXPECT_EQ(open.message.acquire().wait_ms(), 2'000);
  EXPECT_FALSE(open.message.acquire().has_mutation());
  EXPECT_EQ(open.message.open_index(), 9u);
  EXPECT_FALSE(open.message.follows_unanswered());
  const LocalTime sent_at = now();
  Advance(100);
  Answer(open, kSession, pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(Done(acquire_).status, AcquireStatus::kGranted);
  EXPECT_EQ(fsm().SafeUntil(acquire_), AddMs(sent_at, 10'000));
  EXPECT_TRUE(NothingSent());
  Release(acquire_);
  EXPECT_EQ(Take<pb::ReleaseRequest>().message.mutation().sequence(), 2u);
}

TEST_F(OpenWithAcquire, AQueuedRequestGetsItsOutcome) {
  Answer(Start(), kSession, pb::ACQUIRE_RESULT_QUEUED);
  EXPECT_TRUE(NothingSent());
  Outcome(1, pb::ACQUIRE_RESULT_GRANTED, 7);
  EXPECT_TRUE(IsHeld(acquire_));
}

TEST_F(OpenWithAcquire, ARefusalEndsTheSessionWithoutAnotherRequest) {
  Answer(Start(0), 0, pb::ACQUIRE_RESULT_BUSY);
  EXPECT_EQ(Done(acquire_).status, AcquireStatus::kBusy);
  EXPECT_EQ(opened().value_or(OpenDone()).status, OpenStatus::kDeclined);
  EXPECT_TRUE(NothingSent());
  EXPECT_TRUE(links().empty());
}

TEST_F(OpenWithAcquire, AGrantWithoutASessionIsNotDelivered) {
  Answer(Start(), 0, pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_FALSE(IsDone(acquire_));
  ExpectSeparateAcquire(Greet(), true);
}

TEST_F(OpenWithAcquire, AHelloWithoutAnIndexLeadsToSeparateRequests) {
  open_index = 0;
  ExpectSeparateAcquire(Start(), false);
}

// That open would fail, and nobody could tell whether it had taken the lock.
TEST_F(OpenWithAcquire, ANodeWithoutALeaderGetsNoAcquire) {
  acquire_ = Acquire("a", kWaitForever);
  Connect();
  Take<pb::ClientHello>();
  Hello(1, /*leader_id=*/0);
  ExpectSeparateAcquire(Take<pb::OpenSessionRequest>(), false);
}

TEST_F(OpenWithAcquire, AnOutdatedIndexLeadsToSeparateRequests) {
  Answer(Start(), 0, std::nullopt);
  ExpectSeparateAcquire(Take<pb::OpenSessionRequest>(), false);
}

TEST_F(OpenWithAcquire, ADenialLeadsToSeparateRequests) {
  Error(Opcode::kOpenSession, Start().request_id, pb::ERROR_CODE_PERMISSION_DENIED);
  ExpectSeparateAcquire(Take<pb::OpenSessionRequest>(), false);
}

TEST_F(OpenWithAcquire, EveryOpenAfterAnUnansweredOneShutsItOut) {
  const SentOpen first = Start();
  Error(Opcode::kOpenSession, first.request_id, pb::ERROR_CODE_NOT_LEADER);
  EXPECT_TRUE(Greet().message.follows_unanswered());
  Disconnect();
  open_index = 0;  // of a follower that lags
  const SentOpen third = Greet();
  EXPECT_EQ(third.message.nonce(), first.message.nonce());
  ExpectSeparateAcquire(third, true);
}

TEST_F(OpenWithAcquire, AfterALostReplyAnAttachFetchesTheOutcome) {
  Start();
  Disconnect();
  Answer(Greet(), kSession, std::nullopt, /*found=*/true);
  AttachReply(Take<pb::AttachSessionRequest>(), 3, {MakeOutcome(1, pb::ACQUIRE_RESULT_GRANTED, 7)});
  EXPECT_EQ(Done(acquire_).status, AcquireStatus::kGranted);
  EXPECT_TRUE(IsHeld(acquire_));
}

TEST_F(OpenWithAcquire, AGrantAfterACancelIsReleasedAsUnused) {
  const SentOpen open = Start();
  Cancel(acquire_);
  Answer(open, kSession, pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(Done(acquire_).status, AcquireStatus::kCancelled);
  const auto release = Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 1u);
  EXPECT_TRUE(release.message.is_unused());
}

}  // namespace
}  // namespace lockd::client
