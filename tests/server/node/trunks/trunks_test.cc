// Followers relay their clients over trunks.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/raft.pb.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Session = TestClient::Session;

class NodeTrunks : public ::testing::Test {
 protected:
  void Start() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    follower_ = leader_ % 3 + 1;
    env_.RunFor(1'000);
  }
  TestClient At(int node) { return {env_, node, TestClient::Features{kClientFeatureRelay}}; }
  pb::StatusReply StatusOf(int node) {
    TestClient client(env_, node);
    auto status = client.Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
    client.Disconnect();
    return status;
  }
  uint64_t Metric(int node, const std::string& name) {
    const pb::StatusReply status = StatusOf(node);
    for (const auto& reading : status.metrics()) {
      if (reading.name() == name) return reading.value();
    }
    return 0;
  }
  std::vector<std::string> ProblemsOf(int node) {
    const pb::StatusReply status = StatusOf(node);
    std::vector<std::string> problems;
    for (const pb::Problem& each : status.problems()) {
      problems.push_back(absl::StrCat(each.code(), ": ", each.message()));
    }
    return problems;
  }
  // Gives the leader a first page of its list that fills most of a frame.
  void TakeLongNames() {
    TestClient client(env_, leader_);
    Session session = client.Open(600'000);
    for (int i = 0; i < 50; ++i) client.Acquire(session, absl::StrCat(i, std::string(1'000, 'n')));
  }
  // Returns the first frame that the leader sends in reply to the follower's hello, after `change`.
  Received ReplyToTrunkHello(const std::function<void(pb::PeerHello&)>& change) {
    const NodeOptions& options = env_.options(follower_);
    pb::PeerHello hello;
    hello.set_magic(kPeerMagic);
    hello.set_cluster_id(env_.directory_cluster(leader_).value());
    hello.set_node_id(options.node_id.value());
    hello.set_incarnation(options.incarnation.value());
    hello.set_peer_address(options.peer_address);
    hello.set_to_node_id(env_.options(leader_).node_id.value());
    change(hello);
    std::string bytes;
    AppendFrame(bytes, {.opcode = Opcode::kTrunkHello}, hello);
    const PeerLinkId link = env_.AcceptStranger(leader_);
    env_.SendPeerBytes(leader_, link, bytes);
    env_.Settle();
    return env_.TakePeerReceived(leader_, link).at(0);
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int follower_ = 0;
};

TEST_F(NodeTrunks, ExistBeforeTheyAreNeededSoAFailoverDialsNothing) {
  Start();
  for (int id = 1; id <= 3; ++id) EXPECT_EQ(Metric(id, "trunks"), 2u);
  TestClient client = At(follower_);
  Session session = client.Open();
  EXPECT_EQ(Metric(follower_, "trunk_channels_out"), 1u);
  EXPECT_EQ(Metric(leader_, "trunk_channels_in"), 1u);
  env_.Crash(leader_);
  const int next = env_.AwaitLeader();
  env_.RunFor(100);
  At(OtherThan(leader_, next)).Attach(session);
  EXPECT_EQ(Metric(next, "trunk_channels_in"), 1u);
  EXPECT_EQ(env_.trunks_dialed, 6);
  EXPECT_EQ(env_.relays_dialed, 0);
}

TEST_F(NodeTrunks, GiveWayToOwnConnectionsIfEitherNodeLacksThem) {
  env_.options(1).peer_features &= ~kPeerFeatureTrunks;
  env_.options(2).peer_features &= ~kPeerFeatureTrunks;
  Start();
  for (int id = 1; id <= 3; ++id) {
    EXPECT_NE(At(id).Open().id, 0u);
    EXPECT_THAT(ProblemsOf(id), ElementsAre());
  }
  EXPECT_EQ(env_.trunks_dialed, 0);
  EXPECT_EQ(env_.relays_dialed, 2);
}

TEST_F(NodeTrunks, CloseAChannelWithItsClientWhichStartsTheGrace) {
  Start();
  TestClient client = At(follower_);
  TestClient neighbour = At(follower_);
  Session session = client.Open(60'000, 3'000);
  Session neighbours = neighbour.Open(60'000, 3'000);
  client.Acquire(session, "a");
  neighbour.Acquire(neighbours, "b");
  client.Disconnect();
  env_.RunFor(4'000);
  EXPECT_EQ(neighbour.Get("a").token(), 0u);
  EXPECT_NE(neighbour.Get("b").token(), 0u);
  EXPECT_EQ(env_.node(leader_).channels(), 1u);
}

TEST_F(NodeTrunks, CloseAllChannelsWhenTheyBreakAndKeepTheClientsConnected) {
  Start();
  TestClient client = At(follower_);
  Session session = client.Open();
  env_.BreakTrunk(follower_, leader_);
  env_.Settle();
  EXPECT_TRUE(client.Push(Opcode::kNotLeader).has_value());
  EXPECT_EQ(env_.node(leader_).channels(), 0u);
  client.Attach(session);
  EXPECT_EQ(env_.relays_dialed, 0);
  EXPECT_EQ(Metric(follower_, "trunk_breaks"), 1u);
}

TEST_F(NodeTrunks, AreReplacedIfTheyStall) {
  Start();
  TestClient client = At(follower_);
  Session session = client.Open(60'000);
  env_.RunFor(5'000);
  EXPECT_EQ(env_.trunks_dialed, 6) << "a quiet trunk has not stalled";
  env_.StallTrunk(follower_, leader_);
  const uint32_t request = client.Send(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
  env_.RunFor(2'200);
  const std::optional<Received> reply = client.ReplyTo(request);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->As<pb::Error>().code(), pb::ERROR_CODE_NOT_LEADER);
  client.Attach(session);
  EXPECT_EQ(env_.node(leader_).channels(), 1u) << "the new trunk has replaced the old one";
}

TEST_F(NodeTrunks, AreFoundStalledAlthoughEachClientGivesUpEarly) {
  Start();
  env_.StallTrunk(follower_, leader_);
  for (int attempt = 0; attempt < 3; ++attempt) {
    TestClient client = At(follower_);
    client.Send(Opcode::kGetSettings, pb::GetSettingsRequest());
    env_.RunFor(450);
    client.Disconnect();
    env_.RunFor(450);
  }
  EXPECT_EQ(env_.trunks_dialed, 7);
}

TEST_F(NodeTrunks, SurviveAPauseOfAllNodes) {
  Start();
  TestClient client = At(follower_);
  client.Open(60'000);
  for (int pause = 0; pause < 5; ++pause) {
    env_.Jump(3'000);
    env_.RunFor(700);
  }
  EXPECT_EQ(env_.trunks_dialed, 6);
}

TEST_F(NodeTrunks, AreAProblemWhileTheOneToTheLeaderCannotBeDialed) {
  Start();
  env_.refuses_trunks = true;
  env_.BreakTrunk(follower_, leader_);
  env_.BreakTrunk(leader_, follower_);
  env_.RunFor(1'000);
  EXPECT_THAT(ProblemsOf(follower_), ElementsAre());
  EXPECT_EQ(At(follower_).CallError(Opcode::kGetSettings, pb::GetSettingsRequest()).code(),
            pb::ERROR_CODE_NOT_LEADER);
  env_.RunFor(3'000);
  EXPECT_THAT(ProblemsOf(follower_), ElementsAre(HasSubstr("Connection refused")));
  EXPECT_EQ(env_.CountNotes(follower_, "cannot_forward: "), 1);
  EXPECT_THAT(ProblemsOf(leader_), ElementsAre());
  env_.refuses_trunks = false;
  env_.RunFor(1'000);
  EXPECT_THAT(ProblemsOf(follower_), ElementsAre());
}

TEST_F(NodeTrunks, AreAcceptedOnlyFromTheProcessThatHasALink) {
  Start();
  TestClient client = At(follower_);
  client.Open();
  const std::function<void(pb::PeerHello&)> changes[] = {
      [](auto& hello) { hello.set_magic(1); },
      [](auto& hello) { hello.set_cluster_id(1); },
      [](auto& hello) { hello.set_node_id(9); },
      [](auto& hello) { hello.set_to_node_id(9); },
      [](auto& hello) { hello.set_incarnation(1); },
      [](auto& hello) { hello.set_peer_address("copy:1"); }};
  for (const auto& change : changes) {
    EXPECT_EQ(ReplyToTrunkHello(change).header.opcode, Opcode::kReason);
  }
  EXPECT_FALSE(client.Push(Opcode::kNotLeader).has_value());
  EXPECT_EQ(ReplyToTrunkHello([](auto&) {}).header.opcode, Opcode::kTrunkHello);
}

TEST_F(NodeTrunks, FollowANodeToItsNewAddress) {
  Start();
  env_.StallTrunk(leader_, follower_);
  env_.Crash(follower_);
  env_.options(follower_).peer_address = "moved:1";
  env_.Start(follower_);
  env_.RunFor(3'000);
  for (int id = 1; id <= 3; ++id) EXPECT_EQ(Metric(id, "trunks"), 2u) << id;
  EXPECT_EQ(env_.trunks_dialed, 10) << "the registration of the address replaces no trunk";
}

TEST_F(NodeTrunks, ShowEachClientsOwnAddressWithAndWithoutTls) {
  for (const LinkSecurity security : {LinkSecurity::kTls, LinkSecurity::kPlain}) {
    env_.trunk_security = security;
    if (leader_ == 0) Start();
    env_.BreakTrunk(follower_, leader_);
    env_.RunFor(500);
    pb::ClientHello hello;
    hello.set_features(kClientFeatureRelay);
    TestClient client(env_, follower_, {.address = "192.0.2.7:4000", .is_encrypted = true}, hello);
    const uint64_t id = client.Open().id;
    const auto list =
        client.Call<pb::ListSessionsReply>(Opcode::kListSessions, pb::ListSessionsRequest());
    const auto own = std::ranges::find(list.sessions(), id, &pb::SessionRecord::session_id);
    ASSERT_NE(own, list.sessions().end());
    EXPECT_EQ(own->address(), "192.0.2.7:4000");
    EXPECT_EQ(own->transport(),
              security == LinkSecurity::kTls ? pb::TRANSPORT_TLS : pb::TRANSPORT_PLAIN);
  }
}

TEST_F(NodeTrunks, CountTowardsTheLeadersLimitButLetHoldersIn) {
  Start();
  env_.node(leader_).SetConnectionRoom({.by_rank = {1, 1, 3}, .connections_max = 1});
  TestClient first = At(follower_);
  Session session = first.Open();
  first.Acquire(session, "a");

  TestClient second = At(follower_);
  pb::OpenSessionRequest open;
  open.set_nonce(std::string(kNonceBytes, 'n'));
  second.Send(Opcode::kOpenSession, open);
  env_.RunFor(10);
  EXPECT_THAT(second.Push(Opcode::kReason).value().As<pb::Reason>().message(),
              HasSubstr("at most 1 "));

  for (int reader = 0; reader < 10; ++reader) EXPECT_NE(At(follower_).Get("a").token(), 0u);
  EXPECT_EQ(env_.node(leader_).channels(), 3u);
  At(follower_).Attach(session);
  EXPECT_EQ(env_.node(leader_).admitted_channels(), 2u);
}

TEST_F(NodeTrunks, AnswerAPingBeforeTheListsOfANeighbour) {
  Start();
  TakeLongNames();
  TestClient reader = At(follower_);
  TestClient neighbour = At(follower_);
  const Session session = neighbour.Open(60'000);
  env_.SetDistanceMs(follower_, 5);
  for (int list = 0; list < 60; ++list) reader.Send(Opcode::kListLocks, pb::ListLocksRequest());
  env_.RunFor(30);
  pb::PingRequest ping;
  ping.set_session_id(session.id);
  ping.set_epoch(session.epoch);
  const uint32_t request = neighbour.Send(Opcode::kPing, ping);
  env_.RunFor(11);
  EXPECT_FALSE(neighbour.ReplyTo(request).value().is_error());
  size_t pages = reader.Receive().size();
  EXPECT_LE(pages, 10u);
  env_.RunFor(2'000);
  for (const Received& page : reader.Receive()) pages += page.is_error() ? 0u : 1u;
  EXPECT_EQ(pages, 60u);
}

TEST_F(NodeTrunks, MakePagesOnlyAsFastAsTheyLeaveAndServeTheReadersOtherRequests) {
  Start();
  TakeLongNames();
  TestClient reader = At(follower_);
  Session session = reader.Open(60'000);
  env_.SetDistanceMs(follower_, 5);
  for (int list = 0; list < 200; ++list) reader.Send(Opcode::kListLocks, pb::ListLocksRequest());
  env_.RunFor(50);
  const uint32_t request = reader.Send(Opcode::kAcquire, TestClient::AcquireOf(session, "a", 0));
  env_.RunFor(100);
  EXPECT_TRUE(reader.ReplyTo(request).has_value());
  EXPECT_LT(Metric(leader_, "trunk_waiting_bytes"), 512u * 1024);
  env_.RunFor(3'000);
  EXPECT_EQ(std::ranges::count(reader.Receive(), false, &Received::is_error), 200);
}

TEST_F(NodeTrunks, DropOnlyTheChannelOfAClientThatAsksForTooMuch) {
  for (int id = 1; id <= 3; ++id) env_.options(id).output_bytes_max = 1024;
  Start();
  TakeLongNames();
  TestClient reader = At(follower_);
  TestClient neighbour = At(follower_);
  Session session = neighbour.Open();
  env_.SetDistanceMs(follower_, 5);
  for (int list = 0; list < 60; ++list) reader.Send(Opcode::kListLocks, pb::ListLocksRequest());
  env_.RunFor(500);
  const std::vector<Received> replies = reader.Receive();
  ASSERT_EQ(replies.size(), 60u);
  EXPECT_EQ(replies.back().As<pb::Error>().code(), pb::ERROR_CODE_NOT_LEADER);
  EXPECT_EQ(Metric(leader_, "trunk_channels_dropped"), 1u);
  EXPECT_EQ(neighbour.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(env_.node(leader_).channels(), 1u);
}

}  // namespace
}  // namespace lockd::node
