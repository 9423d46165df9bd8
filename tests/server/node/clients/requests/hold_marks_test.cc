// Tests of how clients learn that a hold is wanted or revoked, and how the previous hold ended. A
// client that does not support marks loses its session instead.
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

using MarkedSession = TestClient::Session;

constexpr TestClient::Features kKnowsMarks{kClientFeatureMarks};
constexpr int64_t kMarkedTtlMs = 10'000;

class HoldMarksTest : public ::testing::Test {
 protected:
  HoldMarksTest() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    follower_ = OtherThan(leader_);
    env_.RunFor(200);  // until all nodes know the leader
  }
  TestClient Client() { return {env_, leader_, kKnowsMarks}; }

  static pb::AcquireRequest WantsNotice(MarkedSession& session, const std::string& name) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, name, 0);
    request.set_wants_notice(true);
    return request;
  }
  static pb::HoldMarks KeepAlive(TestClient& client, const MarkedSession& session) {
    return client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session))
        .marks();
  }
  static pb::AttachSessionRequest AttachOf(const MarkedSession& session) {
    pb::AttachSessionRequest request;
    request.set_session_id(session.id);
    request.set_nonce(session.nonce);
    return request;
  }
  pb::UnlockReply Unlock(const std::string& name, bool is_now = false) {
    pb::UnlockRequest request;
    request.set_name(name);
    request.set_is_now(is_now);
    return TestClient(env_, leader_).Call<pb::UnlockReply>(Opcode::kUnlock, request);
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int follower_ = 0;
};

TEST_F(HoldMarksTest, AHoldThatSomebodyWaitsForIsToldAtOnceAndInEveryAnswer) {
  TestClient client = Client();
  TestClient other = Client();
  MarkedSession session = client.Open();
  MarkedSession waiting = other.Open();
  const pb::AcquireRequest request = WantsNotice(session, "a");
  const auto granted = client.Call<pb::AcquireReply>(Opcode::kAcquire, request);
  ASSERT_EQ(granted.result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_FALSE(granted.grant().is_wanted());
  const pb::HoldMarks none = KeepAlive(client, session);
  EXPECT_THAT(none.wanted_acquire_ids(), IsEmpty());

  other.Acquire(waiting, "a", -1);
  const auto push = client.Push(Opcode::kHoldMarked);
  ASSERT_TRUE(push.has_value());
  EXPECT_EQ(push->As<pb::HoldMarked>().session_id(), session.id);
  const uint64_t acquire_id = request.mutation().sequence();
  EXPECT_THAT(push->As<pb::HoldMarked>().marks().wanted_acquire_ids(), ElementsAre(acquire_id));
  EXPECT_THAT(KeepAlive(client, session).wanted_acquire_ids(), ElementsAre(acquire_id));
  TestClient again = Client();
  const auto attached =
      again.Call<pb::AttachSessionReply>(Opcode::kAttachSession, AttachOf(session));
  EXPECT_THAT(attached.marks().wanted_acquire_ids(), ElementsAre(acquire_id));
  EXPECT_THAT(attached.marks().revoked_acquire_ids(), IsEmpty());
}

TEST_F(HoldMarksTest, AGrantSaysThatSomebodyWaitsAlready) {
  TestClient client = Client();
  MarkedSession holder = client.Open();
  MarkedSession next = client.Open();
  MarkedSession last = client.Open();
  const uint64_t token = client.Acquire(holder, "a").grant().token();
  pb::AcquireRequest request = WantsNotice(next, "a");
  request.set_wait_ms(-1);
  client.Call<pb::AcquireReply>(Opcode::kAcquire, request);
  client.Acquire(last, "a", -1);
  client.Release(holder, "a", token);
  const auto push = client.Push(Opcode::kAcquireOutcome);
  ASSERT_TRUE(push.has_value());
  EXPECT_TRUE(push->As<pb::AcquireOutcome>().grant().is_wanted());
}

TEST_F(HoldMarksTest, AnOwnerConfirmsWhatAnOperatorHasEnded) {
  TestClient client = Client();
  MarkedSession session = client.Open(kMarkedTtlMs);
  MarkedSession waiting = client.Open(kMarkedTtlMs);
  client.Acquire(session, "a");
  const uint64_t acquire_id = session.sequence;
  client.Acquire(waiting, "a", -1);
  const pb::UnlockReply unlocked = Unlock("a");
  EXPECT_EQ(unlocked.result(), pb::UNLOCK_RESULT_REVOKED);
  EXPECT_GT(unlocked.free_in_ms(), kMarkedTtlMs - 100);
  EXPECT_LE(unlocked.free_in_ms(), ServerDurationMs(kMarkedTtlMs));
  EXPECT_TRUE(client.Get("a").holds(0).is_revoked());

  const auto push = client.Push(Opcode::kHoldMarked);
  ASSERT_TRUE(push.has_value());
  EXPECT_THAT(push->As<pb::HoldMarked>().marks().revoked_acquire_ids(), ElementsAre(acquire_id));
  EXPECT_THAT(KeepAlive(client, session).revoked_acquire_ids(), ElementsAre(acquire_id));
  EXPECT_FALSE(client.Push(Opcode::kAcquireOutcome).has_value());

  pb::ReleaseRequest release = TestClient::ReleaseOf(session, "", 0);
  release.set_acquire_id(acquire_id);
  client.Call<pb::ReleaseReply>(Opcode::kRelease, release);
  const auto granted = client.Push(Opcode::kAcquireOutcome);
  ASSERT_TRUE(granted.has_value());
  EXPECT_EQ(granted->As<pb::AcquireOutcome>().session_id(), waiting.id);
  EXPECT_EQ(granted->As<pb::AcquireOutcome>().grant().previous(), pb::HOLD_END_REVOKED);
  EXPECT_EQ(client.Get("a").previous(), pb::HOLD_END_REVOKED);
  EXPECT_THAT(KeepAlive(client, session).revoked_acquire_ids(), IsEmpty());
}

// Otherwise the client would assume that it still holds the lock.
TEST_F(HoldMarksTest, AClientThatDoesNotKnowMarksLosesItsSessionWithTheHold) {
  for (const uint64_t features : {uint64_t{0}, kClientFeatureSimple}) {
    TestClient client(env_, leader_, TestClient::Features{features});
    MarkedSession session = client.Open(kMarkedTtlMs);
    client.Acquire(session, "a");
    ASSERT_EQ(Unlock("a").result(), pb::UNLOCK_RESULT_REVOKED);
    EXPECT_FALSE(client.Push(Opcode::kHoldMarked).has_value()) << "it does not know this push";
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(client.CallError(Opcode::kKeepAlive, TestClient::KeepAliveOf(session)).code(),
                pb::ERROR_CODE_SESSION_ENDED);
      TestClient again(env_, leader_, TestClient::Features{features});
      EXPECT_EQ(again.CallError(Opcode::kAttachSession, AttachOf(session)).code(),
                pb::ERROR_CODE_SESSION_ENDED);
      env_.RunFor(kMarkedTtlMs / 4);
    }
    env_.RunFor(kMarkedTtlMs / 2);
    EXPECT_FALSE(env_.node(leader_).database().SessionIsLive(SessionId{session.id}))
        << "none of these has renewed it";
    EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
  }
}

// The keep-alive is in the same entry as the unlock, or in one before it.
TEST_F(HoldMarksTest, AKeepAliveThatIsUnderWayMeanwhileIsAnsweredSo) {
  TestClient old(env_, leader_);
  TestClient client = Client();
  MarkedSession of_old = old.Open();
  MarkedSession session = client.Open();
  old.Acquire(of_old, "a");
  client.Acquire(session, "b");
  const uint64_t acquire_id = session.sequence;
  TestClient operators(env_, leader_);
  pb::UnlockRequest request;
  for (const char* name : {"a", "b"}) {
    request.set_name(name);
    operators.Send(Opcode::kUnlock, request);
  }
  const uint32_t refused = old.Send(Opcode::kKeepAlive, TestClient::KeepAliveOf(of_old));
  const uint32_t answered = client.Send(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
  env_.RunFor(200);
  const auto error = old.ReplyTo(refused);
  ASSERT_TRUE(error.has_value());
  ASSERT_TRUE(error->is_error());
  EXPECT_EQ(error->As<pb::Error>().code(), pb::ERROR_CODE_SESSION_ENDED);
  const auto reply = client.ReplyTo(answered);
  ASSERT_TRUE(reply.has_value());
  EXPECT_THAT(reply->As<pb::KeepAliveReply>().marks().revoked_acquire_ids(),
              ElementsAre(acquire_id));
}

TEST_F(HoldMarksTest, ASimpleClientThatKnowsMarksGetsThemThroughAFollower) {
  TestClient client(env_, follower_,
                    TestClient::Features{kClientFeatureSimple | kClientFeatureMarks});
  MarkedSession session = client.Open();
  client.Acquire(session, "a");
  const uint64_t acquire_id = session.sequence;
  ASSERT_EQ(Unlock("a").result(), pb::UNLOCK_RESULT_REVOKED);
  EXPECT_THAT(KeepAlive(client, session).revoked_acquire_ids(), ElementsAre(acquire_id));
  EXPECT_TRUE(client.Receive().empty()) << "no push";
}

// Outcomes that do not fit into the reply together with the marks follow in pushes.
TEST_F(HoldMarksTest, ManyMarksAndOutcomesFitIntoTheAnswerToAnAttach) {
  constexpr size_t kOutcomes = 450;
  TestClient client = Client();
  MarkedSession session = client.Open(600'000);
  MarkedSession other = client.Open(600'000);
  for (size_t i = 0; i < kMarkedHoldsMax; ++i) {
    const std::string name = absl::StrCat("a", i);
    client.Call<pb::AcquireReply>(Opcode::kAcquire, WantsNotice(session, name));
    client.Acquire(other, name, 0);
  }
  client.Acquire(other, "b", 0);
  for (size_t i = 0; i < kOutcomes; ++i) client.Acquire(session, "b", /*wait_ms=*/1'000);
  env_.RunFor(2'000);
  TestClient again = Client();
  const auto reply = again.Call<pb::AttachSessionReply>(Opcode::kAttachSession, AttachOf(session));
  EXPECT_EQ(reply.marks().wanted_acquire_ids_size(), static_cast<int>(kMarkedHoldsMax));
  size_t outcomes = static_cast<size_t>(reply.outcomes_size());
  EXPECT_LT(outcomes, kOutcomes);
  while (again.Push(Opcode::kAcquireOutcome)) ++outcomes;
  EXPECT_EQ(outcomes, kOutcomes);
}

}  // namespace
}  // namespace lockd::node
