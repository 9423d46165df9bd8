// When the end of a connection makes a waiting session absent.
#include <optional>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class DisconnectedWaiter : public testing::Test {
 protected:
  void Start(int nodes = 3) {
    env_.emplace(nodes);
    env_->StartAll();
    leader_ = env_->AwaitLeader();
    TestClient holder(*env_, leader_);
    TestClient::Session session = holder.Open(60'000);
    holder.Acquire(session, "a");
  }
  TestClient Wait(int node) {
    TestClient client(*env_, node, TestClient::Features{kClientFeatureRelay});
    session_ = client.Open(60'000);
    client.Acquire(session_, "a", -1);
    return client;
  }
  std::vector<state::WaiterView> Queue() {
    return env_->node(leader_).database().GetQueue("a", 20'000);
  }
  bool BecomesAbsentWithin(int64_t ms) {
    return env_->RunUntil([this] { return Queue().at(0).is_absent; }, ms);
  }

  std::optional<NodeEnv> env_;
  int leader_ = 0;
  TestClient::Session session_;
};

TEST_F(DisconnectedWaiter, IsAbsentAfterASecondAndPresentAfterAnAttach) {
  for (const bool is_relayed : {false, true}) {
    Start();
    Wait(is_relayed ? OtherThan(leader_) : leader_).Disconnect();
    EXPECT_FALSE(BecomesAbsentWithin(990));
    EXPECT_TRUE(BecomesAbsentWithin(200));
    TestClient(*env_, leader_).Attach(session_);
    EXPECT_FALSE(BecomesAbsentWithin(3'000));
  }
}

TEST_F(DisconnectedWaiter, StaysPresentIfItMovesFromARelayToTheLeader) {
  Start();
  Wait(OtherThan(leader_)).Disconnect();
  env_->RunFor(900);
  TestClient(*env_, leader_).Attach(session_);
  EXPECT_FALSE(BecomesAbsentWithin(3'000));
}

TEST_F(DisconnectedWaiter, StaysPresentInAFailover) {
  Start();
  Wait(leader_);
  env_->Stop(leader_);
  leader_ = AwaitLeaderOtherThan(*env_, leader_);
  EXPECT_FALSE(BecomesAbsentWithin(3'000));
}

TEST_F(DisconnectedWaiter, StaysPresentBetweenTwoPolls) {
  Start();
  TestClient client = Wait(leader_);
  pb::KeepAliveRequest request = TestClient::KeepAliveOf(session_);
  request.set_is_polling(true);
  client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, request);
  client.Disconnect();
  EXPECT_FALSE(BecomesAbsentWithin(3'000));
}

TEST_F(DisconnectedWaiter, IsAbsentIfItsAcquireOrAttachWasStillInFlight) {
  Start();
  TestClient first(*env_, leader_);
  session_ = first.Open(60'000);
  first.Send(Opcode::kAcquire, TestClient::AcquireOf(session_, "a", -1));
  first.Disconnect();
  env_->RunFor(100);
  EXPECT_TRUE(BecomesAbsentWithin(1'200));

  TestClient second(*env_, leader_);
  pb::AttachSessionRequest attach;
  attach.set_session_id(session_.id);
  attach.set_nonce(session_.nonce);
  second.Send(Opcode::kAttachSession, attach);
  second.Disconnect();
  env_->RunFor(100);
  EXPECT_FALSE(Queue().at(0).is_absent);
  EXPECT_TRUE(BecomesAbsentWithin(1'200));
}

}  // namespace
}  // namespace lockd::node
