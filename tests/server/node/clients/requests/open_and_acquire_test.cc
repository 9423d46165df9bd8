// An open that carries an acquire, at the client port.
#include <string>

#include "gtest/gtest.h"
#include "protocol/policy_wire.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class OpenWithAcquire : public ::testing::Test {
 protected:
  OpenWithAcquire() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    env_.RunFor(200);
  }
  static pb::OpenSessionRequest Request(const std::string& name, char nonce, int64_t wait_ms = 0) {
    pb::OpenSessionRequest request;
    request.set_nonce(std::string(kNonceBytes, nonce));
    request.set_ttl_ms(600'000);
    request.mutable_acquire()->set_name(name);
    request.mutable_acquire()->set_mode(pb::LOCK_MODE_EXCLUSIVE);
    request.mutable_acquire()->set_wait_ms(wait_ms);
    return request;
  }
  static pb::OpenSessionReply Open(TestClient& client, const pb::OpenSessionRequest& request) {
    return client.Call<pb::OpenSessionReply>(Opcode::kOpenSession, request);
  }
  TestClient As(const std::string& who) {
    pb::ClientHello hello;
    hello.set_features(kClientFeatureDenials);
    return {env_, leader_, {.is_encrypted = true, .certificate_name = who}, hello};
  }
  // Ann may lock one name with this prefix.
  void Allow(const std::string& prefix, uint64_t requests_per_s = kNoQuota) {
    pb::SetPolicyRequest request;
    FillPolicy({.rules = {{{"admin"}, {Verb::kLock, Verb::kRead, Verb::kPolicy}, {""}},
                          {{"ann"}, {Verb::kLock}, {prefix}}},
                .quotas = {{{"ann"}, {.locks = 1, .requests_per_s = requests_per_s}}}},
               request.mutable_policy());
    As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, request);
    env_.RunFor(100);
  }
  const state::LockDatabase& database() { return env_.node(leader_).database(); }

  NodeEnv env_{3, [](NodeOptions& options) { options.peer_features |= kPeerFeatureOnlyTls; }};
  int leader_ = 0;
};

TEST_F(OpenWithAcquire, AWaiterGetsItsGrantAsAPushAfterACloseByNonce) {
  TestClient holder(env_, leader_);
  TestClient waiter(env_, leader_);
  const pb::OpenSessionReply held = Open(holder, Request("a", 'h'));
  EXPECT_EQ(held.acquire().result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(Open(waiter, Request("a", 'w', -1)).acquire().result(), pb::ACQUIRE_RESULT_QUEUED);
  pb::CloseSessionRequest close;
  close.set_session_id(held.session_id());
  close.set_nonce(std::string(kNonceBytes, 'h'));
  TestClient third(env_, leader_);
  EXPECT_FALSE(third.Call<pb::CloseSessionReply>(Opcode::kCloseSession, close).was_lost());
  EXPECT_TRUE(waiter.Push(Opcode::kAcquireOutcome).has_value());
  EXPECT_EQ(third.CallError(Opcode::kCloseSession, close).cause(), pb::ERROR_CAUSE_ALREADY_CLOSED);
}

TEST_F(OpenWithAcquire, AConnectionThatClosesBeforeTheReplyStartsTheGrace) {
  TestClient client(env_, leader_);
  pb::OpenSessionRequest request = Request("a", 'n');
  request.set_grace_ms(3'000);
  client.Send(Opcode::kOpenSession, request);
  client.Disconnect();
  env_.RunFor(100);
  ASSERT_EQ(database().lock_count(), 1u);
  env_.RunFor(4'000);
  EXPECT_EQ(database().lock_count(), 0u);
}

TEST_F(OpenWithAcquire, RefusesAMutationAndAnInvalidAcquire) {
  TestClient client(env_, leader_);
  pb::OpenSessionRequest numbered = Request("a", 'n');
  numbered.mutable_acquire()->mutable_mutation()->set_sequence(1);
  for (const pb::OpenSessionRequest& request : {numbered, Request("", 'n')}) {
    EXPECT_EQ(client.CallError(Opcode::kOpenSession, request).code(),
              pb::ERROR_CODE_INVALID_ARGUMENT);
  }
  EXPECT_EQ(database().session_count(), 0u);
}

TEST_F(OpenWithAcquire, PassesThePolicyAndTheQuotasOfAnAcquire) {
  Allow("a/");
  TestClient ann = As("ann");
  EXPECT_EQ(ann.CallError(Opcode::kOpenSession, Request("b/1", 'n')).code(),
            pb::ERROR_CODE_PERMISSION_DENIED);
  const pb::OpenSessionReply held = Open(ann, Request("a/1", 'n'));
  const pb::OpenSessionReply refused = Open(ann, Request("a/2", 'o'));
  EXPECT_EQ(refused.acquire().limit_name(), "quota.locks");
  EXPECT_NE(refused.acquire().limit_message().find("ann"), std::string::npos);
  EXPECT_EQ(database().session_count(), 1u);

  pb::CloseSessionRequest close;
  close.set_session_id(held.session_id());
  close.set_nonce(std::string(kNonceBytes, 'n'));
  EXPECT_EQ(As("admin").CallError(Opcode::kCloseSession, close).code(),
            pb::ERROR_CODE_PERMISSION_DENIED);
}

TEST_F(OpenWithAcquire, TheRateSparesOnlyTheFollowUpOfAnOpenThatTookEffect) {
  Allow("a/", /*requests_per_s=*/1);
  TestClient ann = As("ann");
  pb::OpenSessionRequest request = Request("a/1", 'n');
  Open(ann, request);
  request.set_follows_unanswered(true);
  EXPECT_EQ(ann.CallError(Opcode::kOpenSession, request).limit_name(), "quota.requests_per_s");
  request.clear_acquire();
  EXPECT_TRUE(Open(ann, request).found());
  request.set_nonce(std::string(kNonceBytes, 'o'));
  EXPECT_EQ(ann.CallError(Opcode::kOpenSession, request).limit_name(), "quota.requests_per_s");
}

TEST_F(OpenWithAcquire, ARetryFindsItsSessionUnderANewPolicyButTakesNothingNew) {
  Allow("a/");
  TestClient ann = As("ann");
  const pb::OpenSessionReply held = Open(ann, Request("a/1", 'n'));
  Allow("b/");
  EXPECT_EQ(Open(ann, Request("a/1", 'n')).session_id(), held.session_id());

  // The session still exists when the open is checked, but no longer when it is applied.
  pb::CloseSessionRequest close;
  close.set_session_id(held.session_id());
  ann.Send(Opcode::kCloseSession, close);
  EXPECT_FALSE(Open(ann, Request("a/1", 'n')).has_acquire());
  EXPECT_EQ(database().lock_count(), 0u);
}

}  // namespace
}  // namespace lockd::node
