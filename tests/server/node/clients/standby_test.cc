// Tests of parked connections: the notices that they receive, and the one frame that they may send.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class ParkedTest : public ::testing::Test {
 protected:
  ParkedTest() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    follower_ = OtherThan(leader_);
    env_.RunFor(200);  // until all nodes know the leader
  }
  TestClient Park(int node) { return {env_, node, TestClient::Features{kClientFeatureStandby}}; }
  // Sends a hello, and returns the frames that the node sends back.
  std::vector<Received> Greet(TestClient& client, uint64_t features, pb::ClientHello hello = {}) {
    hello.set_magic(kClientMagic);
    hello.set_version_min(kProtocolVersionMin);
    hello.set_version_max(kProtocolVersionMax);
    hello.set_features(features);
    client.SendFrame({.opcode = Opcode::kHello}, hello.SerializeAsString());
    env_.Settle();
    return client.Receive();
  }
  // Crashes the leader, and returns the new one.
  int FailOver() {
    env_.Crash(leader_);
    const int next = env_.AwaitLeader();
    env_.Settle();
    return next;
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int follower_ = 0;
};

TEST_F(ParkedTest, IsAnsweredAndOutlivesTheTimeForAHello) {
  TestClient client(env_, follower_, TestClient::Raw{});
  const std::vector<Received> answers = Greet(client, kClientFeatureStandby | kClientFeatureMarks);
  ASSERT_EQ(answers.size(), 1u);
  const auto answer = answers[0].As<pb::ServerHello>();
  EXPECT_EQ(answer.features(), kClientFeatureStandby);
  EXPECT_EQ(answer.leader().node_id(), static_cast<uint64_t>(leader_));
  env_.RunFor(2 * env_.options(follower_).hello_timeout_ms);
  EXPECT_FALSE(client.WasClosed());
  EXPECT_TRUE(client.Receive().empty());
  EXPECT_EQ(env_.node(follower_).ClientFrameBytesMax(client.connection()), kHelloFrameBytesMax);
}

TEST_F(ParkedTest, IsCheckedLikeAnyHello) {
  pb::ClientHello other_cluster;
  other_cluster.set_cluster_id(12'345);
  pb::ClientHello token_without_tls;
  token_without_tls.set_token("secret");
  for (const pb::ClientHello& hello : {other_cluster, token_without_tls}) {
    TestClient client(env_, follower_, TestClient::Raw{});
    Greet(client, kClientFeatureStandby, hello);
    EXPECT_TRUE(client.WasClosed());
  }
}

TEST_F(ParkedTest, IsToldByTheNodeThatBeginsToServeAndThenServesASession) {
  TestClient::Session session = TestClient(env_, leader_).Open();
  const int other = OtherThan(leader_, follower_);
  TestClient parked[] = {Park(follower_), Park(other)};
  TestClient ordinary[] = {{env_, follower_}, {env_, other}};
  const int next = FailOver();
  const size_t won = next == follower_ ? 0 : 1;
  EXPECT_TRUE(parked[1 - won].Receive().empty());
  EXPECT_TRUE(ordinary[won].Receive().empty());

  const std::vector<Received> news = parked[won].Receive();
  ASSERT_EQ(news.size(), 1u);
  EXPECT_EQ(news[0].As<pb::ServerHello>().features(), kClientFeatureStandby);
  EXPECT_EQ(news[0].As<pb::ServerHello>().leader().node_id(), static_cast<uint64_t>(next));

  const std::vector<Received> answers = Greet(parked[won], kClientFeatureMarks);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].As<pb::ServerHello>().features(), kClientFeatureMarks);
  parked[won].Attach(session);
  EXPECT_EQ(parked[won].Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(ParkedTest, IsOrdinaryAfterItsSecondHello) {
  TestClient woken[] = {Park(follower_), Park(OtherThan(leader_, follower_))};
  for (TestClient& client : woken) Greet(client, 0);
  FailOver();
  for (TestClient& client : woken) EXPECT_TRUE(client.Receive().empty());
  Greet(woken[0], 0);
  Greet(woken[1], kClientFeatureStandby);
  for (const TestClient& client : woken) EXPECT_TRUE(client.WasClosed());
}

TEST_F(ParkedTest, IsClosedForAnythingButAnOrdinaryHello) {
  TestClient twice = Park(leader_);
  Greet(twice, kClientFeatureStandby);
  EXPECT_TRUE(twice.WasClosed());
  for (int opcode = 0; opcode < 256; ++opcode) {
    if (opcode == static_cast<int>(Opcode::kHello)) continue;
    TestClient client = Park(leader_);
    client.SendFrame({.opcode = static_cast<Opcode>(opcode), .request_id = 1}, "");
    env_.Settle();
    const std::vector<Received> answers = client.Receive();
    ASSERT_EQ(answers.size(), 1u) << opcode;
    EXPECT_EQ(answers[0].header.opcode, Opcode::kReason) << opcode;
    EXPECT_TRUE(client.WasClosed()) << opcode;
  }
}

TEST_F(ParkedTest, ManyAreToldOnceEachInShortTurns) {
  constexpr size_t kMany = 1'000;
  std::deque<TestClient> parked;
  for (size_t i = 0; i < kMany; ++i) {
    parked.push_back(Park(follower_));
    parked.push_back(Park(OtherThan(leader_, follower_)));
  }
  size_t most_in_a_turn = 0;
  env_.on_actions = [&](int, const NodeActions& actions) {
    most_in_a_turn = std::max(most_in_a_turn, actions.clients.size());
  };
  const size_t won = FailOver() == follower_ ? 0 : 1;
  env_.on_actions = nullptr;
  EXPECT_LE(most_in_a_turn, 256u);
  for (size_t i = 0; i < parked.size(); ++i) {
    ASSERT_EQ(parked[i].Receive().size(), i % 2 == won ? 1u : 0u) << i;
  }
}

}  // namespace
}  // namespace lockd::node
