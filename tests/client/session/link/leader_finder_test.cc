// Tests the rule "Finding the cluster" of docs/reference/protocol.md.
#include "client/session/link/leader_finder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/client_messages.h"
#include "protocol/frame.h"

namespace lockd::client {
namespace {

// Runs a finder against nodes whose behaviour a function decides for each dial.
class FinderWorld {
 public:
  enum class Does : uint8_t { kNothing, kRefuse, kAccept, kLead, kRelay, kRedirect, kLackLeader };
  struct Node {
    Does does = Does::kNothing;
    int64_t after_ms = 1;
    uint64_t id = 0;         // If it is set, the node offers polls.
    int64_t connect_ms = 0;  // by default, the connect ends with the hello
  };
  using Network = std::function<Node(const std::string& address)>;

  explicit FinderWorld(const std::vector<std::string>& endpoints)
      : options_{.endpoints = endpoints, .first_endpoint = endpoints.front(), .greeting = {}},
        finder(options_, 1, actions_, errors) {}

  // Returns true as soon as a node is found.
  bool Run(int64_t ms, const Network& network) {
    found.reset();
    for (const LocalTime end = AddMs(now, ms); !found && now < end; now = AddMs(now, 1)) {
      for (const auto& [link, dial] : std::map(open)) {
        if (now == AddMs(dial.at, dial.node.connect_ms)) Deliver(link, {Does::kAccept});
        if (now == AddMs(dial.at, dial.node.after_ms)) Deliver(link, dial.node);
      }
      if (now >= finder.NextWakeup()) finder.OnTime(now);
      EXPECT_GT(finder.NextWakeup(), now);
      for (const LinkId link : std::exchange(actions_.close, {})) open.erase(link);
      for (const Dial& dial : std::exchange(actions_.dial, {})) {
        open[dial.link] = {now, network(dial.address)};
        dialled.push_back(dial.address);
      }
      for (const LinkId link : std::exchange(actions_.poll, {})) {
        OpenDial& dial = open.at(link);
        dial.at = now;
        dial.node.does = polled == Does::kRelay && dial.node.id == 2 ? Does::kLead : polled;
        dial.node.after_ms = polled == Does::kLackLeader ? kLeaderPollMs : 1;
      }
      open_max = std::max(open_max, open.size());
    }
    return found.has_value();
  }
  [[nodiscard]] int64_t CountOf(const std::string& address) const {
    return std::count(dialled.begin(), dialled.end(), address);
  }

 private:
  struct OpenDial {
    LocalTime at;
    Node node;
  };

  void Deliver(LinkId link, const Node& node) {
    const Does does = node.does;
    if (does == Does::kNothing || found) return;
    if (does == Does::kRefuse) {
      open.erase(link);
      return finder.OnClosed(now, link, "refused", Permanence::kTransient);
    }
    (void)finder.OnConnected(now, link, {});
    if (does == Does::kAccept) return;
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(1);
    hello.set_cluster_id(5);
    hello.set_node_id(does == Does::kLead ? 2 : 1);
    hello.set_features(does == Does::kRedirect ? 0 : kClientFeatureRelay);
    if (node.id != 0) {
      hello.set_node_id(node.id);
      hello.set_features(kClientFeatureRelay | kClientFeatureLeaderPoll);
    }
    if (does != Does::kLackLeader) {
      hello.mutable_leader()->set_node_id(2);
      hello.mutable_leader()->set_client_address(leader_address);
    }
    std::string bytes;
    AppendFrame(bytes, {.opcode = Opcode::kHello, .flags = kFlagReply}, hello);
    found = finder.OnBytes(now, link, bytes);
    if (found) open.erase(link);
  }

  const FinderOptions options_;
  LinkActions actions_;

 public:
  LocalTime now{1'000'000'000};
  std::string leader_address = "leader";
  EndpointErrors errors;
  LeaderFinder finder;
  std::optional<LeaderFinder::Found> found;
  std::map<LinkId, OpenDial> open;
  size_t open_max = 0;
  Does polled = Does::kLackLeader;  // how the nodes answer polls; node 2 leads if the others relay
  std::vector<std::string> dialled;
};

using Does = FinderWorld::Does;

FinderWorld::Network All(Does does, int64_t after_ms = 1) {
  return [=](const std::string&) { return FinderWorld::Node{does, after_ms}; };
}

FinderWorld::Network ByAddress(const std::map<std::string, FinderWorld::Node>& nodes) {
  return [=](const std::string& address) {
    return nodes.contains(address) ? nodes.at(address) : FinderWorld::Node();
  };
}

TEST(LeaderFinder, StaysAtTheFirstNodeThatHasALeader) {
  FinderWorld world({"a", "b"});
  world.finder.OnMembers({"c"});
  world.finder.Start(world.now);
  ASSERT_TRUE(world.Run(10, All(Does::kRelay)));
  EXPECT_EQ(world.found->hello.leader_address, "leader");
  EXPECT_FALSE(world.Run(5'000, All(Does::kLead)));
  EXPECT_THAT(world.dialled, testing::ElementsAre("a"));
}

TEST(LeaderFinder, ASilentNodeCostsAQuarterOfASecond) {
  FinderWorld world({"a", "b"});
  world.finder.Start(world.now);
  ASSERT_TRUE(world.Run(252, ByAddress({{"b", {Does::kLead}}})));
  EXPECT_EQ(world.finder.found_endpoint(), "b");
  EXPECT_TRUE(world.open.empty());
}

// If a third of the dials reach a frozen node, ten in a row do so once in 59,000 searches.
TEST(LeaderFinder, TriesABalancerTenTimesInThreeSecondsWhateverTheMembersDo) {
  for (const Does members : {Does::kNothing, Does::kRefuse}) {
    FinderWorld world({"balancer"});
    world.finder.OnMembers({"a", "b", "c"});
    world.finder.set_round_trip_ns(kNanosPerMilli);
    world.finder.OnFailure(world.now);
    world.Run(3'000, ByAddress({{"a", {members}}, {"b", {members}}, {"c", {members}}}));
    EXPECT_GE(world.CountOf("balancer"), 10);
    EXPECT_GE(world.CountOf("c"), 1);
    EXPECT_LE(world.open_max, 4u);
  }
}

TEST(LeaderFinder, TheFirstTwoDialsMayTakeTheWholeConnectTimeout) {
  FinderWorld world({"dead", "far", "other"});
  world.finder.Start(world.now);
  ASSERT_TRUE(world.Run(2'250, ByAddress({{"far", {Does::kLead, 1'990}}})));
  EXPECT_EQ(world.CountOf("far"), 3);
  EXPECT_EQ(world.found->handshake_ns, 1'990 * kNanosPerMilli);
  EXPECT_EQ(world.open_max, 3u);
}

TEST(LeaderFinder, AShortDialAllowsForTheRoundTrip) {
  FinderWorld world({"dead", "frozen", "far"});
  world.finder.set_round_trip_ns(500 * kNanosPerMilli);
  world.finder.Start(world.now);
  EXPECT_TRUE(world.Run(
      2'002, ByAddress({{"far", {.does = Does::kLead, .after_ms = 1'500, .connect_ms = 500}}})));
}

TEST(LeaderFinder, DialsLessOftenInALongOutage) {
  FinderWorld world({"a"});
  world.finder.Start(world.now);
  world.Run(10'000, All(Does::kNothing));
  world.dialled.clear();
  world.Run(20'000, All(Does::kNothing));
  EXPECT_EQ(world.dialled.size(), 28u);  // two for each connect timeout, and one a second
  EXPECT_EQ(world.errors.ToString(), std::string("a: ") + kNoAnswer);
}

TEST(LeaderFinder, ANearNodeWithoutALeaderDoesNotHideADistantOne) {
  FinderWorld world({"far", "near"});
  world.finder.Start(world.now);
  ASSERT_TRUE(
      world.Run(1'600, ByAddress({{"far", {Does::kRelay, 1'500}}, {"near", {Does::kLackLeader}}})));
  EXPECT_EQ(world.found->address, "far");
}

TEST(LeaderFinder, ANodeWithoutALeaderIsUsedIfNoOtherDialIsOpen) {
  FinderWorld world({"a"});
  world.finder.Start(world.now);
  EXPECT_TRUE(world.Run(5, All(Does::kLackLeader)));
}

TEST(LeaderFinder, ANearRelayThatDoesNotWorkDoesNotHideADistantLeader) {
  FinderWorld world({"near"});
  const auto network = ByAddress({{"leader", {Does::kLead, 800}}, {"near", {Does::kRelay}}});
  world.finder.Start(world.now);
  for (int tries = 0; tries < 10; ++tries) {
    ASSERT_TRUE(world.Run(3'000, network));
    if (world.found->address == "leader") return;
    world.finder.OnFailure(world.now, "leader");
  }
  FAIL();
}

TEST(LeaderFinder, AnEndpointThatIsCutOffDoesNotHideTheMembers) {
  FinderWorld world({"a"});
  const auto network = ByAddress({{"a", {Does::kLackLeader}}, {"b", {Does::kLead, 100}}});
  world.finder.OnMembers({"a", "b"});
  world.finder.OnFailure(world.now);
  ASSERT_TRUE(world.Run(100, network));
  world.finder.OnFailure(world.now);
  ASSERT_TRUE(world.Run(200, network));
  EXPECT_EQ(world.found->address, "b");
}

TEST(LeaderFinder, AFollowerThatCannotRelayGivesAHint) {
  FinderWorld world({"old"});
  world.finder.Start(world.now);
  ASSERT_TRUE(world.Run(5, ByAddress({{"old", {Does::kRedirect}}, {"leader", {Does::kLead}}})));
  EXPECT_THAT(world.dialled, testing::ElementsAre("old", "leader"));
}

TEST(LeaderFinder, BeginsAtAnotherEndpointThanWasUsedLast) {
  FinderWorld world({"a", "b", "c"});
  world.finder.OnFailure(world.now, "c");
  ASSERT_TRUE(world.Run(5, All(Does::kLead)));
  world.finder.OnFailure(world.now);
  ASSERT_TRUE(world.Run(50, All(Does::kLead)));
  EXPECT_THAT(world.dialled, testing::ElementsAre("c", testing::Ne("c")));
}

TEST(LeaderFinder, RemembersAHintUntilTheMembersAreKnown) {
  FinderWorld world({"removed"});
  world.finder.OnFailure(world.now, "leader");
  world.Run(3'000, All(Does::kRefuse));
  EXPECT_GT(world.CountOf("leader"), 2);
  world.finder.OnMembers({"member"});
  world.dialled.clear();
  world.Run(3'000, All(Does::kRefuse));
  EXPECT_THAT(world.dialled, testing::Each(testing::AnyOf("removed", "member")));
}

TEST(LeaderFinder, LearnsOnlyAddressesAndOnlyAFew) {
  FinderWorld world({"a"});
  std::vector<std::string> members(1'000);
  for (size_t i = 0; i < members.size(); ++i) members[i] = std::to_string(i);
  members.insert(members.end(), {"", std::string(1'000, 'x')});
  world.finder.OnMembers(members);
  world.finder.OnFailure(world.now, std::string(1'000, 'x'));
  world.Run(60'000, All(Does::kRefuse));
  EXPECT_GE(world.CountOf("999"), 2);
  EXPECT_EQ(world.CountOf("") + world.CountOf(std::string(1'000, 'x')), 0);
}

TEST(LeaderFinder, KeepsOneLinkToAMemberWithoutALeader) {
  FinderWorld world({"a", "b", "c"});
  const auto network = ByAddress({{"a", {Does::kLackLeader, 1, 1}}, {"b", {Does::kRefuse}}});
  world.finder.OnMembers({"a", "b", "c"});
  world.finder.Start(world.now);
  EXPECT_FALSE(world.Run(60'000, network));
  EXPECT_THAT(world.errors.ToString(), testing::HasSubstr(std::string("a: ") + kNoLeader));
  world.polled = Does::kRelay;
  EXPECT_TRUE(world.Run(502, network));
  EXPECT_EQ(world.CountOf("a"), 1);
}

TEST(LeaderFinder, BeginsOneHandshakeWithEachBusyMember) {
  FinderWorld world({"a", "b", "c"});
  world.finder.OnMembers({"a", "b", "c"});
  world.finder.Start(world.now);
  world.Run(5'000, All(Does::kAccept));
  EXPECT_THAT(world.dialled, testing::ElementsAre("a", "b", "c"));
  EXPECT_TRUE(world.Run(10, All(Does::kLead)));
}

TEST(LeaderFinder, OnlyAHolderDoublesAHandshakeThatABalancerHasBegun) {
  for (const bool has_holds : {false, true}) {
    FinderWorld world({"balancer"});
    world.finder.Start(world.now);
    world.Run(100, All(Does::kAccept));
    world.finder.OnHandshake(world.now, world.open.begin()->first, has_holds);
    EXPECT_EQ(world.Run(4'990, All(Does::kLead)), has_holds);
    EXPECT_TRUE(has_holds || world.Run(20, All(Does::kLead)));
  }
}

TEST(LeaderFinder, DialsAgainIfAKeptLinkFallsSilent) {
  FinderWorld world({"a"});
  world.finder.OnMembers({"a"});
  world.finder.Start(world.now);
  world.polled = Does::kNothing;
  EXPECT_FALSE(world.Run(10, ByAddress({{"a", {Does::kLackLeader, 1, 1}}})));
  EXPECT_TRUE(world.Run(1'500, All(Does::kLead)));
  EXPECT_TRUE(world.open.empty());
}

TEST(LeaderFinder, DialsABalancerUntilAMajorityHasAnswered) {
  FinderWorld world({"balancer"});
  world.finder.OnMembers({"balancer", "balancer", "balancer"});
  world.finder.Start(world.now);
  world.Run(3'000, ByAddress({{"balancer", {Does::kLackLeader, 1, 1}}}));
  EXPECT_GE(world.dialled.size(), 5u);
  EXPECT_EQ(world.open.size(), 1u);
  world.dialled.clear();
  world.Run(10'000, ByAddress({{"balancer", {Does::kLackLeader, 1, 3}}}));
  EXPECT_EQ(world.dialled.size(), 1u);
  // The cluster may have grown meanwhile.
  EXPECT_TRUE(world.Run(3'000, All(Does::kLead)));
}

TEST(LeaderFinder, AssumesNoMajorityWithoutTheMemberList) {
  FinderWorld world({"balancer"});
  world.finder.Start(world.now);
  uint64_t dials = 0;
  EXPECT_TRUE(world.Run(1'500, [&dials](const std::string&) {
    ++dials;
    return FinderWorld::Node{dials < 3 ? Does::kLackLeader : Does::kRelay, 1, dials};
  }));
}

TEST(LeaderFinder, APatientClientWaitsForABusyFollowerAndThenForABusyLeader) {
  for (const Does follower : {Does::kAccept, Does::kRelay}) {
    FinderWorld world({"old", "a"});
    world.finder.OnMembers({"old", "a", "leader"});
    world.leader_address = "old";
    world.finder.Start(world.now);
    ASSERT_TRUE(world.Run(5, All(Does::kLead)));
    world.leader_address = "leader";
    world.polled = Does::kRelay;
    world.dialled.clear();
    world.finder.set_patience_ns(2'000 * kNanosPerMilli);
    world.finder.OnFailure(world.now);
    const auto network = ByAddress({{"a", {follower, 1, 1}}, {"leader", {Does::kAccept}}});
    EXPECT_FALSE(world.Run(1'990, network));
    EXPECT_EQ(world.dialled.size(), follower == Does::kRelay ? 2 : 1);
    EXPECT_EQ(world.Run(300, network), follower == Does::kRelay);
    EXPECT_EQ(world.CountOf("leader"), 1);
  }
}

TEST(LeaderFinder, APatientClientOfALargerClusterGetsPastOneFrozenMember) {
  for (const auto& row : {std::pair(4u, Does::kLead), {5u, Does::kLead}, {5u, Does::kAccept}}) {
    const Does others = row.second;
    std::vector<std::string> members = {"leader", "a", "b", "c", "d"};
    members.resize(row.first);
    FinderWorld world(members);
    world.finder.OnMembers(members);
    world.finder.Start(world.now);
    ASSERT_TRUE(world.Run(5, All(Does::kLead)));
    world.finder.set_patience_ns(2'000 * kNanosPerMilli);
    world.finder.OnFailure(world.now);
    int dials = 0;
    const auto network = [&](const std::string& address) -> FinderWorld::Node {
      if (address == "leader") return {Does::kRefuse};
      return {++dials == 1 ? Does::kAccept : others};
    };
    EXPECT_EQ(world.Run(others == Does::kLead ? 400 : 1'990, network), others == Does::kLead);
    EXPECT_EQ(dials, 2);
  }
}

TEST(LeaderFinder, ADirectClientTriesTheLeaderOnceBeforeItTakesARelay) {
  for (const Does leader : {Does::kLead, Does::kAccept, Does::kNothing, Does::kRefuse}) {
    FinderWorld world({"leader", "a"});
    world.finder.Start(world.now);
    ASSERT_TRUE(world.Run(5, All(Does::kLead)));
    world.polled = Does::kRelay;
    world.finder.OnFailure(world.now);
    ASSERT_TRUE(
        world.Run(300, ByAddress({{"a", {Does::kRelay, 1, 1}},
                                  {"leader", {leader, 100, 2, leader == Does::kAccept ? 1 : 0}}})));
    EXPECT_EQ(world.found->address, leader == Does::kLead ? "leader" : "a");
    EXPECT_EQ(world.CountOf("a"), 1);
    EXPECT_TRUE(world.open.empty());
    if (leader == Does::kLead) continue;
    // Only a slow leader is spared an early move.
    world.finder.Approach(world.now, "leader");
    EXPECT_EQ(world.Run(14'999, All(Does::kLead)), leader != Does::kAccept);
    EXPECT_TRUE(leader != Does::kAccept || world.Run(15'005, All(Does::kLead)));
  }
}

TEST(LeaderFinder, ApproachesTheLeaderLessAndLessOften) {
  FinderWorld world({"a"});
  world.finder.OnMembers({"b"});
  world.finder.Approach(world.now, "leader");
  EXPECT_FALSE(world.Run(1'001, All(Does::kRelay)));
  EXPECT_EQ(world.dialled.size(), 1u);
  EXPECT_FALSE(world.Run(120'000, All(Does::kRefuse)));
  EXPECT_THAT(world.dialled, testing::Each("leader"));
  EXPECT_LE(world.dialled.size(), 12u);
  EXPECT_TRUE(world.Run(30'002, All(Does::kLead)));
}

}  // namespace
}  // namespace lockd::client
