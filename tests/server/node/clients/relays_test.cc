// Any node serves clients that ask for a relay, and each request gets exactly one reply.
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class SimpleClients : public ::testing::Test {
 protected:
  using Session = TestClient::Session;

  SimpleClients() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    follower_ = leader_ % 3 + 1;
    env_.RunFor(200);  // until all nodes know the leader
  }
  TestClient At(int node) { return {env_, node, TestClient::Simple{}}; }
  // Returns the number of acquire outcomes that the cluster still keeps for the session.
  size_t KeptOutcomes(const Session& session) {
    const state::LockDatabase& database = env_.node(env_.AwaitLeader()).database();
    return database.OutcomesThrough(SessionId{session.id}, Sequence{kIdMax}).size();
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int follower_ = 0;
};

TEST_F(SimpleClients, GetAllTheyNeedFromAnyNode) {
  for (int id = 1; id <= 3; ++id) {
    TestClient client = At(id);
    Session session = client.Open();
    const pb::AcquireReply acquired = client.Acquire(session, "a");
    ASSERT_EQ(acquired.result(), pb::ACQUIRE_RESULT_GRANTED) << id;
    client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
    EXPECT_EQ(client.Get("a").token(), acquired.grant().token());
    EXPECT_EQ(client.Release(session, "a", acquired.grant().token()).result(),
              pb::RELEASE_RESULT_RELEASED);
    EXPECT_TRUE(client.Receive().empty()) << "answers only";
  }
}

TEST_F(SimpleClients, AskAboutANodeAndAreAnsweredByIt) {
  TestClient client = At(follower_);
  EXPECT_EQ(client.Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest()).node_id(),
            static_cast<uint64_t>(follower_));
}

TEST_F(SimpleClients, GetTheOutcomeOfAQueuedAcquireAsItsAnswer) {
  for (const int node : {leader_, follower_}) {
    TestClient holder = At(leader_);
    TestClient waiter = At(node);
    Session holders = holder.Open();
    Session waiters = waiter.Open();
    const uint64_t held = holder.Acquire(holders, "a").grant().token();
    const uint32_t request = waiter.Send(Opcode::kAcquire, TestClient::AcquireOf(waiters, "a", -1));
    env_.RunFor(500);
    EXPECT_TRUE(waiter.Receive().empty()) << "it still waits";
    holder.Release(holders, "a", held);
    env_.RunFor(100);
    const std::optional<Received> reply = waiter.ReplyTo(request);
    ASSERT_TRUE(reply.has_value());
    const auto acquired = reply->As<pb::AcquireReply>();
    EXPECT_EQ(acquired.result(), pb::ACQUIRE_RESULT_GRANTED);
    EXPECT_GT(acquired.grant().token(), held);
    EXPECT_TRUE(waiter.Receive().empty()) << "no push";
    EXPECT_EQ(KeptOutcomes(waiters), 1u);
    waiter.Release(waiters, "a", acquired.grant().token());
    EXPECT_EQ(KeptOutcomes(waiters), 0u) << "acknowledged with the answer";
  }
}

// The client retries the same request on another connection and another node until it has a reply.
TEST_F(SimpleClients, RepeatARequestUntilItIsAnswered) {
  TestClient holder = At(follower_);
  TestClient waiter = At(follower_);
  Session holders = holder.Open(60'000);
  Session waiters = waiter.Open(60'000);
  const pb::AcquireRequest first = TestClient::AcquireOf(holders, "a", 0);
  const uint64_t token = holder.Call<pb::AcquireReply>(Opcode::kAcquire, first).grant().token();
  const pb::AcquireRequest waiting = TestClient::AcquireOf(waiters, "a", -1);
  const uint32_t request = waiter.Send(Opcode::kAcquire, waiting);
  env_.RunFor(100);

  env_.Crash(leader_);
  std::optional<Received> reply;
  ASSERT_TRUE(env_.RunUntil([&] { return (reply = waiter.ReplyTo(request)).has_value(); }));
  EXPECT_EQ(reply->As<pb::Error>().code(), pb::ERROR_CODE_NOT_LEADER);

  const int next = env_.AwaitLeader();
  env_.RunFor(200);
  const int other = OtherThan(leader_, next);
  TestClient holder_again = At(other);
  holder_again.Attach(holders);
  EXPECT_EQ(holder_again.Call<pb::AcquireReply>(Opcode::kAcquire, first).grant().token(), token);
  TestClient waiter_again = At(other);
  waiter_again.Attach(waiters);
  const uint32_t again = waiter_again.Send(Opcode::kAcquire, waiting);
  env_.RunFor(100);
  holder_again.Release(holders, "a", token);
  ASSERT_TRUE(env_.RunUntil([&] { return (reply = waiter_again.ReplyTo(again)).has_value(); }));
  EXPECT_EQ(reply->As<pb::AcquireReply>().result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(SimpleClients, WaitForASlowCommit) {
  TestClient client = At(follower_);
  Session session = client.Open(60'000);
  // The leader stays in office, but cannot commit the keep-alive.
  env_.HoldDisk(follower_);
  env_.HoldDisk(OtherThan(leader_, follower_));
  const uint32_t request = client.Send(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
  env_.RunFor(1'500);
  EXPECT_FALSE(client.ReplyTo(request).has_value());
  env_.ReleaseDisk(follower_);
  env_.RunFor(100);
  const std::optional<Received> reply = client.ReplyTo(request);
  ASSERT_TRUE(reply.has_value());
  EXPECT_FALSE(reply->is_error());
}

TEST_F(SimpleClients, EndWithTheirConnectionWhenTheyHaveAGrace) {
  TestClient client = At(follower_);
  Session session = client.Open(60'000, 3'000);
  client.Acquire(session, "a");
  client.Disconnect();
  env_.RunFor(2'900);
  EXPECT_EQ(TestClient(env_, leader_).Get("a").status(), pb::LOCK_STATUS_HELD);
  env_.RunFor(400);
  EXPECT_EQ(TestClient(env_, leader_).Get("a").status(), pb::LOCK_STATUS_FREE);
}

TEST_F(SimpleClients, OfAnEndedSessionAreToldSoInsteadOfAnOutcome) {
  TestClient holder = At(leader_);
  TestClient waiter = At(follower_);
  Session holders = holder.Open(60'000);
  Session waiters = waiter.Open(2'000);
  holder.Acquire(holders, "a");
  const uint32_t request = waiter.Send(Opcode::kAcquire, TestClient::AcquireOf(waiters, "a", -1));
  std::optional<Received> reply;
  ASSERT_TRUE(env_.RunUntil([&] { return (reply = waiter.ReplyTo(request)).has_value(); }));
  EXPECT_EQ(reply->As<pb::Error>().code(), pb::ERROR_CODE_SESSION_ENDED);
}

TEST_F(SimpleClients, OthersAreSentToTheLeader) {
  TestClient client(env_, follower_);
  pb::OpenSessionRequest request;
  request.set_nonce(std::string(kNonceBytes, 'n'));
  request.set_ttl_ms(10'000);
  const pb::Error error = client.CallError(Opcode::kOpenSession, request);
  EXPECT_EQ(error.code(), pb::ERROR_CODE_NOT_LEADER);
  EXPECT_EQ(error.leader().node_id(), static_cast<uint64_t>(leader_));
}

// Otherwise two nodes that each consider the other the leader would forward a request forever.
TEST_F(SimpleClients, AreNotRelayedTwice) {
  TestClient node(env_, follower_, TestClient::Raw{});
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(kClientFeatureSimple);
  hello.set_relayed_by(static_cast<uint64_t>(leader_));
  node.SendFrame({.opcode = Opcode::kHello, .flags = 0, .group = {}, .request_id = 0},
                 hello.SerializeAsString());
  env_.Settle();
  EXPECT_EQ(node.Receive().size(), 1u);
  pb::GetLockRequest request;
  request.set_name("a");
  EXPECT_EQ(node.CallError(Opcode::kGetLock, request).code(), pb::ERROR_CODE_NOT_LEADER);
}

class RelayedClients : public SimpleClients {
 protected:
  static pb::PingRequest PingOf(const Session& session) {
    pb::PingRequest ping;
    ping.set_session_id(session.id);
    ping.set_epoch(session.epoch);
    return ping;
  }

  TestClient client_{env_, follower_, TestClient::Features{kClientFeatureRelay}};
};

TEST_F(RelayedClients, AreQueuedAndGetPushes) {
  TestClient holder = At(leader_);
  Session holders = holder.Open();
  const uint64_t token = holder.Acquire(holders, "a").grant().token();
  Session session = client_.Open(2'000);
  EXPECT_EQ(client_.Acquire(session, "a", -1).result(), pb::ACQUIRE_RESULT_QUEUED);
  holder.Release(holders, "a", token);
  env_.RunFor(3'000);
  EXPECT_TRUE(client_.Push(Opcode::kAcquireOutcome).has_value());
  EXPECT_TRUE(client_.Push(Opcode::kSessionEnded).has_value());
}

TEST_F(RelayedClients, StartTheirGraceWhenTheyDisconnect) {
  Session session = client_.Open(60'000, 3'000);
  client_.Acquire(session, "a");
  client_.Disconnect();
  env_.RunFor(2'900);
  EXPECT_EQ(At(leader_).Get("a").status(), pb::LOCK_STATUS_HELD);
  env_.RunFor(400);
  EXPECT_EQ(At(leader_).Get("a").status(), pb::LOCK_STATUS_FREE);
}

TEST_F(RelayedClients, MustAttachAgainWhenTheRelayHasEnded) {
  Session session = client_.Open(60'000, 30'000);
  client_.Call<pb::PingReply>(Opcode::kPing, PingOf(session));
  env_.Crash(leader_);
  env_.AwaitLeader();
  env_.RunFor(200);
  EXPECT_TRUE(client_.Push(Opcode::kNotLeader).has_value());
  EXPECT_EQ(client_.CallError(Opcode::kPing, PingOf(session)).code(), pb::ERROR_CODE_NOT_ATTACHED);
  client_.Attach(session);
  client_.Call<pb::PingReply>(Opcode::kPing, PingOf(session));
}

// After an error, the client would repeat the request and move the leadership again.
TEST_F(RelayedClients, GetTheResultOfALeadershipTransfer) {
  for (const int step : {1, 2}) {
    const int old_leader = env_.AwaitLeader();
    TestClient admin(env_, (old_leader + step - 1) % 3 + 1,
                     TestClient::Features{kClientFeatureRelay});
    const auto reply = admin.Call<pb::TransferLeadershipReply>(Opcode::kTransferLeadership,
                                                               pb::TransferLeadershipRequest());
    EXPECT_EQ(reply.result(), pb::TRANSFER_RESULT_TRANSFERRED);
    env_.RunFor(200);
    EXPECT_NE(env_.leader(), old_leader);
    EXPECT_EQ(admin.Get("a").status(), pb::LOCK_STATUS_FREE) << "the new leader replies";
  }
}

TEST_F(RelayedClients, HaveRoomForAKeepAlive) {
  const Session session = client_.Open();
  for (uint32_t i = 0; i < env_.options(follower_).requests_in_flight_max; ++i) {
    client_.Send(Opcode::kPing, PingOf(session));
  }
  client_.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
}

TEST_F(RelayedClients, LearnWhyTheLeaderClosesTheConnection) {
  client_.SendFrame({.opcode = Opcode::kAcquire, .request_id = 1}, "\xff");
  env_.RunFor(100);
  const std::optional<Received> reason = client_.Push(Opcode::kReason);
  ASSERT_TRUE(reason.has_value());
  EXPECT_EQ(reason->As<pb::Reason>().code(), pb::ERROR_CODE_PROTOCOL);
  EXPECT_TRUE(client_.WasClosed());
}

}  // namespace
}  // namespace lockd::node
