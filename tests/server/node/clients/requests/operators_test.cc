// Tests of operators ending holds and sessions, of the resulting log lines, and of session
// transfer.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::HasSubstr;

class OperatorsTest : public ::testing::Test {
 protected:
  void Start(int count = 1, NodeEnv::Tweak tweak = {}) {
    env_.emplace(count, std::move(tweak));
    env_->StartAll();
    leader_ = env_->AwaitLeader();
    ASSERT_NE(leader_, 0);
    env_->RunFor(200);
  }
  TestClient Client() { return {*env_, leader_, TestClient::Features{kClientFeatureMarks}}; }
  static pb::UnlockRequest UnlockOf(const std::string& name, uint64_t token = 0,
                                    bool is_now = false) {
    pb::UnlockRequest request;
    request.set_name(name);
    request.set_token(token);
    request.set_is_now(is_now);
    request.set_by("root@ops");
    request.set_reason("it\nhangs");
    return request;
  }
  static pb::EndSessionRequest EndOf(uint64_t session, bool is_now) {
    pb::EndSessionRequest request;
    request.set_session_id(session);
    request.set_is_now(is_now);
    request.set_by("root@ops");
    return request;
  }
  static pb::AttachSessionRequest TakeOverOf(const TestClient::Session& session,
                                             const std::string& new_nonce) {
    pb::AttachSessionRequest request;
    request.set_session_id(session.id);
    request.set_nonce(session.nonce);
    request.set_new_nonce(new_nonce);
    return request;
  }
  // Returns the leader's last log line about an operator.
  [[nodiscard]] std::string LastNote() const {
    std::string last;
    for (const NodeNote& note : env_->notes(leader_)) {
      if (note.text.find("an operator") != std::string::npos) last = note.text;
    }
    return last;
  }

  std::optional<NodeEnv> env_;
  int leader_ = 0;
};

TEST_F(OperatorsTest, AnUnlockNowFreesTheLockAndTheLogSaysWhose) {
  Start();
  TestClient client = Client();
  TestClient::Session session = client.Open();
  const uint64_t token = client.Acquire(session, "a").grant().token();
  const auto unlock = [&](const pb::UnlockRequest& request) {
    return client.Call<pb::UnlockReply>(Opcode::kUnlock, request).result();
  };
  EXPECT_EQ(unlock(UnlockOf("b")), pb::UNLOCK_RESULT_NOT_HELD);
  EXPECT_EQ(unlock(UnlockOf("a", token + 1)), pb::UNLOCK_RESULT_NOT_HELD);
  EXPECT_EQ(LastNote(), "") << "nothing was done";
  EXPECT_EQ(unlock(UnlockOf("a", token, /*is_now=*/true)), pb::UNLOCK_RESULT_FREED);
  EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
  EXPECT_EQ(LastNote(),
            absl::StrCat("an operator unlocks \"a\", held by session ", session.id,
                         " of \"tester\" with token ", token,
                         ": freed immediately; by \"root@ops\", because \"it\\x0ahangs\""));
}

TEST_F(OperatorsTest, TheLogSaysUntilWhenAnOwnerMayConfirm) {
  Start(3);
  TestClient client = Client();
  TestClient::Session session = client.Open();
  client.Acquire(session, "a");
  client.Call<pb::UnlockReply>(Opcode::kUnlock, UnlockOf("a"));
  EXPECT_THAT(LastNote(),
              HasSubstr("the lock is freed when that session confirms, at the latest in 10"));
  EXPECT_THAT(LastNote(), HasSubstr("of \"tester\""));
  for (int id = 1; id <= 3; ++id) {
    EXPECT_EQ(env_->CountNotes(id, "an operator unlocks"), id == leader_ ? 1 : 0);
  }
}

TEST_F(OperatorsTest, WhatTheNextLeaderCommitsStandsInItsLog) {
  Start(3);
  TestClient client = Client();
  TestClient::Session session = client.Open();
  client.Acquire(session, "a");
  env_->RunFor(200);
  const auto each_follower = [this](const auto& act) {
    for (int id = 1; id <= 3; ++id) {
      if (id != leader_) act(id);
    }
  };
  each_follower([this](int id) { env_->HoldDisk(id); });
  client.Send(Opcode::kUnlock, UnlockOf("a"));
  env_->Settle();
  env_->Crash(leader_);
  each_follower([this](int id) { env_->ReleaseDisk(id); });
  const int next = env_->AwaitLeader();
  each_follower(
      [&](int id) { EXPECT_EQ(env_->CountNotes(id, "an operator unlocks"), id == next ? 1 : 0); });
}

TEST_F(OperatorsTest, WhatIsAppliedAgainAfterAStartIsNotToldAgain) {
  Start();
  TestClient client = Client();
  TestClient::Session session = client.Open();
  client.Acquire(session, "a");
  client.Call<pb::UnlockReply>(Opcode::kUnlock, UnlockOf("a"));
  ASSERT_EQ(env_->CountNotes(1, "an operator unlocks"), 1);
  env_->Crash(1);
  env_->Start(1);
  ASSERT_EQ(env_->AwaitLeader(), 1);
  EXPECT_EQ(env_->CountNotes(1, "an operator unlocks"), 1);
}

TEST_F(OperatorsTest, ASessionThatIsEndedNowIsGoneAndItsOwnerIsToldWhy) {
  Start();
  for (const uint64_t features : {uint64_t{0}, kClientFeatureMarks}) {
    TestClient client(*env_, leader_, TestClient::Features{features});
    TestClient::Session session = client.Open();
    client.Acquire(session, "a");
    TestClient operators(*env_, leader_);
    const auto reply = operators.Call<pb::EndSessionReply>(Opcode::kEndSession,
                                                           EndOf(session.id, /*is_now=*/true));
    EXPECT_EQ(reply.result(), pb::END_SESSION_RESULT_ENDED);
    const auto push = client.Push(Opcode::kSessionEnded);
    ASSERT_TRUE(push.has_value());
    EXPECT_EQ(push->As<pb::SessionEnded>().reason(),
              features == 0 ? pb::SESSION_END_REASON_EXPIRED : pb::SESSION_END_REASON_REVOKED);
    EXPECT_EQ(LastNote(), absl::StrCat("an operator ends session ", session.id,
                                       " of \"tester\": ended immediately; by \"root@ops\""));
  }
}

TEST_F(OperatorsTest, ASessionThatIsEndedIsNotRenewedAnyMore) {
  Start();
  TestClient client = Client();
  TestClient::Session session = client.Open();
  TestClient operators(*env_, leader_);
  const auto reply =
      operators.Call<pb::EndSessionReply>(Opcode::kEndSession, EndOf(session.id, /*is_now=*/false));
  EXPECT_EQ(reply.result(), pb::END_SESSION_RESULT_REVOKED);
  EXPECT_GT(reply.free_in_ms(), 9'000);
  EXPECT_EQ(client.CallError(Opcode::kKeepAlive, TestClient::KeepAliveOf(session)).code(),
            pb::ERROR_CODE_SESSION_ENDED);
  env_->RunFor(reply.free_in_ms() + 600);
  EXPECT_FALSE(env_->node(1).database().SessionIsLive(SessionId{session.id}));
  EXPECT_EQ(
      operators.Call<pb::EndSessionReply>(Opcode::kEndSession, EndOf(session.id, true)).result(),
      pb::END_SESSION_RESULT_NO_SUCH_SESSION);
}

TEST_F(OperatorsTest, OnlyTheLeaderDoesIt) {
  Start(3);
  TestClient client(*env_, OtherThan(leader_));
  EXPECT_EQ(client.CallError(Opcode::kUnlock, UnlockOf("a")).code(), pb::ERROR_CODE_NOT_LEADER);
  EXPECT_EQ(client.CallError(Opcode::kEndSession, EndOf(1, true)).code(),
            pb::ERROR_CODE_NOT_LEADER);
}

TEST_F(OperatorsTest, TextsThatAreTooLongAreRefused) {
  Start();
  TestClient client = Client();
  pb::UnlockRequest request = UnlockOf("a");
  request.set_reason(std::string(kNoteBytesMax + 1, 'r'));
  EXPECT_EQ(client.CallError(Opcode::kUnlock, request).code(), pb::ERROR_CODE_INVALID_ARGUMENT);
}

// The clients are the old owner of the session, the new owner, and a process with a stale ticket.
TEST_F(OperatorsTest, ASessionGoesToAnotherProcessOnce) {
  Start();
  TestClient first = Client();
  TestClient::Session session = first.Open();
  const uint64_t token = first.Acquire(session, "a").grant().token();
  const std::string new_nonce(kNonceBytes, 'n');
  TestClient second = Client();
  const pb::AttachSessionRequest take_over = TakeOverOf(session, new_nonce);
  const uint64_t epoch =
      second.Call<pb::AttachSessionReply>(Opcode::kAttachSession, take_over).epoch();
  EXPECT_EQ(epoch, session.epoch + 1);
  EXPECT_EQ(first.CallError(Opcode::kKeepAlive, TestClient::KeepAliveOf(session)).code(),
            pb::ERROR_CODE_STALE_EPOCH);
  EXPECT_EQ(second.Call<pb::AttachSessionReply>(Opcode::kAttachSession, take_over).epoch(),
            epoch + 1)
      << "sent again: it is done already";
  TestClient third = Client();
  EXPECT_EQ(
      third.CallError(Opcode::kAttachSession, TakeOverOf(session, std::string(kNonceBytes, 'm')))
          .code(),
      pb::ERROR_CODE_WRONG_SECRET);
  session.nonce = new_nonce;
  second.Attach(session);
  EXPECT_EQ(second.Release(session, "a", token).result(), pb::RELEASE_RESULT_RELEASED);
}

}  // namespace
}  // namespace lockd::node
