// Tests of the links between nodes: which are kept, and which are evicted.

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/raft.pb.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

TEST(Links, AStrangerMakesRoomAndAMemberDoesNot) {
  // Each of the two other members uses one of these links.
  NodeEnv env(3, [](NodeOptions& options) { options.accepted_links_max = 4; });
  env.StartAll();
  env.AwaitLeader();
  std::vector<PeerLinkId> strangers;
  for (int i = 0; i < 5; ++i) {
    strangers.push_back(env.AcceptStranger(1));
    env.Settle();
  }
  for (const bool is_old : {true, true, true, false, false}) {
    EXPECT_EQ(env.PeerWasClosed(1, strangers.front()), is_old);
    strangers.erase(strangers.begin());
  }
  env.RunFor(1'000);
  env.ExpectSameState();
}

TEST(Links, ANodeDialsAgainWhenThePeersOwnLinkBreaks) {
  NodeEnv env(2);
  PeerLinkId accepted;
  size_t dials = 0;
  env.on_actions = [&](int node, const NodeActions& actions) {
    if (node != 1) return;
    dials += actions.dials.size();
    for (const PeerOutput& output : actions.peers) {
      constexpr size_t kFlagsOffset = 9;
      if (!output.bytes.empty() && output.bytes[kFlagsOffset] == kFlagReply) accepted = output.link;
    }
  };
  env.StartAll();
  env.AwaitLeader();
  env.RunFor(1'000);
  dials = 0;
  env.node(1).OnPeerClosed(accepted);
  env.RunFor(2'000);
  EXPECT_EQ(dials, 1u);
}

TEST(Links, OnlyPreVotesPrecedeThePeersHello) {
  NodeEnv env(3);
  env.StartAll();
  const int leader = env.AwaitLeader();
  env.Isolate(leader);
  const PeerLinkId link(999);
  FrameDecoder sent(kPeerFrameBytesMax);
  env.on_actions = [&](int /*node*/, const NodeActions& actions) {
    for (const PeerOutput& output : actions.peers) {
      if (output.link == link) sent.Feed(output.bytes);
    }
  };
  env.RunFor(200);
  env.node(leader).OnPeerDialed(env.options(OtherThan(leader)).node_id, link);
  env.RunFor(1'150);
  std::set<Opcode> opcodes;
  for (FrameView frame; sent.Next(&frame) == FrameDecoder::Result::kFrame;) {
    opcodes.insert(frame.header.opcode);
  }
  EXPECT_EQ(opcodes, (std::set{Opcode::kHello, Opcode::kVote}));
}

// The test sends forged messages in the name of one of three members to a follower.
class LyingMember : public ::testing::Test {
 protected:
  LyingMember() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    told_ = leader_ % 3 + 1;
    liar_ = told_ % 3 + 1;
    env_.RunFor(200);
    env_.Isolate(liar_);  // otherwise its real links would replace the test's link
  }
  void Say(int to, const pb::Heartbeat& heartbeat) {
    const auto header = [](Opcode opcode) -> FrameHeader {
      return {.opcode = opcode, .flags = 0, .group = {}, .request_id = 0};
    };
    pb::PeerHello hello;
    hello.set_magic(kPeerMagic);
    hello.set_feature_level_max(state::kFeatureLevelMax);
    hello.set_version_min(1);
    hello.set_version_max(1);
    hello.set_cluster_id(env_.directory_cluster(liar_).value());
    hello.set_cluster_name("test");
    hello.set_node_id(static_cast<uint64_t>(liar_));
    hello.set_incarnation(env_.options(liar_).incarnation.value());
    hello.set_has_log(true);
    hello.set_term(1);
    std::string bytes;
    AppendFrame(bytes, header(Opcode::kHello), hello);
    AppendFrame(bytes, header(Opcode::kHeartbeat), heartbeat);
    link_ = env_.AcceptStranger(to);
    env_.SendPeerBytes(to, link_, bytes);
    env_.Settle();
  }
  [[nodiscard]] uint64_t term() { return env_.node(leader_).raft().term().value(); }

  NodeEnv env_{3};
  PeerLinkId link_;
  int leader_ = 0;
  int told_ = 0;
  int liar_ = 0;
};

TEST_F(LyingMember, LosesItsLinkWithAReasonAndEndsNobody) {
  pb::Heartbeat heartbeat;
  heartbeat.set_term(term());
  for (const int to : {told_, leader_}) {
    for (int again = 0; again < 5; ++again) {
      Say(to, heartbeat);
      EXPECT_TRUE(env_.PeerWasClosed(to, link_));
      const std::vector<Received> answers = env_.TakePeerReceived(to, link_);
      ASSERT_FALSE(answers.empty());
      EXPECT_NE(answers.back().As<pb::Reason>().message().find("leads in term"), std::string::npos);
    }
    EXPECT_EQ(env_.CountNotes(to, "ALARM: node " + std::to_string(liar_)), 1);
  }
  heartbeat.set_term(term() + 1);
  heartbeat.set_commit(1'000'000);
  Say(told_, heartbeat);
  EXPECT_TRUE(env_.PeerWasClosed(told_, link_));
  env_.RunFor(1'000);
  EXPECT_EQ(env_.leader(), leader_);
  env_.ExpectSameState();
}

TEST_F(LyingMember, ACommitBeyondTheOwnLogPointsToAnOldCopyOfTheDirectory) {
  pb::Heartbeat heartbeat;
  heartbeat.set_term(term() + 1);
  heartbeat.set_commit(1'000'000);
  Say(told_, heartbeat);
  EXPECT_TRUE(env_.Noted(told_, "ALARM: this node lacks entries that it has acknowledged"));
}

TEST_F(LyingMember, DoesNotEndAllElectionsByATermWithoutANextOne) {
  pb::Heartbeat heartbeat;
  heartbeat.set_term(UINT64_MAX);
  Say(told_, heartbeat);
  Say(leader_, heartbeat);
  EXPECT_TRUE(env_.Noted(told_, "ALARM: node " + std::to_string(liar_)));
  env_.RunFor(1'000);
  EXPECT_EQ(env_.leader(), leader_);
  env_.Rejoin(liar_);
  env_.RunFor(1'000);
  env_.Crash(leader_);
  EXPECT_NE(env_.AwaitLeader(), leader_);
}

// A link on which the member never sends a hello is dead, even if TCP considers it healthy.
TEST(Links, AMemberThatDoesNotAnswerIsDialledAgainSoon) {
  NodeOptions options = NodeEnv(2).options(1);
  LocalTime now(1'000 * kNanosPerMilli);
  Node node(options, {}, now);
  std::vector<int64_t> dialled_at_ms;
  while (dialled_at_ms.size() < 3) {
    node.OnTime(now, WallTime(0));
    const NodeActions actions = node.TakeActions();
    for (const PeerDial& dial : actions.dials) {
      // The first address is not necessarily wrong, because a host name can have several addresses.
      EXPECT_EQ(dial.elsewhere, !dialled_at_ms.empty());
      dialled_at_ms.push_back(now.value() / kNanosPerMilli);
      node.OnPeerDialed(dial.peer, PeerLinkId(dialled_at_ms.size()));
    }
    now = actions.dials.empty() ? std::max(now, actions.next_wakeup) : now;
  }
  EXPECT_EQ(dialled_at_ms, (std::vector<int64_t>{1'000, 2'200, 3'400}));
}

}  // namespace
}  // namespace lockd::node
