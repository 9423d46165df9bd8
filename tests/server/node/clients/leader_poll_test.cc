// Tests of the repeated hello, with which a client waits for a leader.
#include <cstdint>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class LeaderPoll : public ::testing::Test {
 protected:
  LeaderPoll() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    env_.RunFor(200);
  }
  TestClient Connect(uint64_t features = kClientFeatureRelay | kClientFeatureLeaderPoll) {
    return {env_, leader_, TestClient::Features{features}};
  }
  void Poll(TestClient& client) {
    client.SendFrame({.opcode = Opcode::kHello}, "");
    env_.Settle();
  }
  void LoseLeader() {
    env_.Isolate(leader_);
    env_.RunFor(2'000);
  }
  // Returns the leader in the client's only new frame, or -1 if there is none.
  static int NamedLeader(TestClient& client) {
    const std::vector<Received> frames = client.Receive();
    EXPECT_LE(frames.size(), 1u);
    return frames.empty() ? -1
                          : static_cast<int>(frames[0].As<pb::ServerHello>().leader().node_id());
  }

  NodeEnv env_{3};
  int leader_ = 0;
};

TEST_F(LeaderPoll, IsAnsweredAtOnceIfALeaderIsKnown) {
  TestClient client = Connect();
  Poll(client);
  EXPECT_EQ(NamedLeader(client), leader_);
}

TEST_F(LeaderPoll, WaitsForALeaderAndLeavesTheConnectionUsable) {
  TestClient client = Connect();
  TestClient::Session session = client.Open();
  LoseLeader();
  ASSERT_TRUE(client.Push(Opcode::kNotLeader));
  Poll(client);
  env_.RunFor(kLeaderPollMs / 2);
  EXPECT_EQ(NamedLeader(client), -1);
  env_.RunFor(kLeaderPollMs / 2 + 1);
  EXPECT_EQ(NamedLeader(client), 0);

  Poll(client);
  env_.Rejoin(leader_);
  env_.RunFor(kLeaderPollMs - 60);
  EXPECT_EQ(NamedLeader(client), env_.leader());
  client.Attach(session);
  EXPECT_EQ(session.epoch, 2u);
}

constexpr uint64_t kSpare = kClientFeatureRelay | kClientFeatureLeaderPoll | kClientFeatureSpare;

TEST_F(LeaderPoll, AConnectionIsASpareFromAHelloOrPollToItsNextRequest) {
  TestClient client = Connect(kSpare);
  const auto is_spare = [&] { return env_.node(leader_).IsSpareClient(client.connection()); };
  EXPECT_TRUE(is_spare());
  client.Open();
  EXPECT_FALSE(is_spare());
  LoseLeader();
  ASSERT_TRUE(client.Push(Opcode::kNotLeader));
  Poll(client);
  env_.RunFor(kLeaderPollMs + 1);
  EXPECT_EQ(client.Receive().at(0).As<pb::ServerHello>().features(), kSpare);
  EXPECT_TRUE(is_spare());
  EXPECT_FALSE(env_.node(leader_).IsSpareClient(Connect().connection()));
}

TEST_F(LeaderPoll, EveryNodeTellsItsSparesOfANewLeaderOnce) {
  const int follower = OtherThan(leader_);
  TestClient spares[] = {{env_, follower, TestClient::Features{kSpare}},
                         {env_, OtherThan(leader_, follower), TestClient::Features{kSpare}}};
  TestClient ordinary(env_, follower, TestClient::Features{kSpare & ~kClientFeatureSpare});
  env_.Crash(leader_);
  const int next = env_.AwaitLeader();
  env_.RunFor(200);
  for (TestClient& spare : spares) EXPECT_EQ(NamedLeader(spare), next);
  EXPECT_EQ(NamedLeader(ordinary), -1);
}

TEST_F(LeaderPoll, ClosesAConnectionThatIsInUseOrLacksTheFeature) {
  TestClient attached = Connect();
  attached.Open();
  Poll(attached);
  EXPECT_TRUE(attached.WasClosed());

  TestClient older = Connect(kClientFeatureRelay);
  Poll(older);
  EXPECT_TRUE(older.WasClosed());

  TestClient polling = Connect();
  LoseLeader();
  Poll(polling);
  EXPECT_FALSE(polling.WasClosed());
  Poll(polling);
  EXPECT_TRUE(polling.WasClosed());
  env_.RunFor(2 * kLeaderPollMs);
}

}  // namespace
}  // namespace lockd::node
