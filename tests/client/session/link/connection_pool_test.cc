// Tests the search of "Finding the cluster" in docs/reference/protocol.md.
#include "client/session/link/connection_pool.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/client/session/link/pool_world.h"

namespace lockd::client {
namespace {

TEST(ConnectionPool, StaysAtTheFirstNodeThatHasALeader) {
  PoolWorld world({"a", "b"});
  world.SetMembers({"c"});
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(10, All(Does::kRelay)));
  EXPECT_EQ(world.found->hello.leader_address, "leader");
  EXPECT_FALSE(world.Run(990, All(Does::kLead)));
  EXPECT_THAT(world.dialled, testing::ElementsAre("a"));
}

TEST(ConnectionPool, ASilentNodeCostsAQuarterOfASecond) {
  PoolWorld world({"a", "b"});
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(252, ByAddress({{"b", {Does::kLead}}})));
  EXPECT_EQ(world.pool.found_endpoint(), "b");
  EXPECT_TRUE(world.open.empty());
}

// If a third of the dials reach a frozen node, ten in a row do so once in 59,000 searches.
TEST(ConnectionPool, TriesABalancerTenTimesInThreeSecondsWhateverTheMembersDo) {
  for (const Does members : {Does::kNothing, Does::kRefuse}) {
    PoolWorld world({"balancer"});
    world.SetMembers({"a", "b", "c"});
    world.pool.set_round_trip_ns(kNanosPerMilli);
    world.pool.Search(world.now, {});
    world.Run(3'000, ByAddress({{"a", {members}}, {"b", {members}}, {"c", {members}}}));
    EXPECT_GE(world.CountOf("balancer"), 10);
    EXPECT_GE(world.CountOf("c"), 1);
    EXPECT_LE(world.open_max, 9u);  // three to the balancer, and two to each member
  }
}

TEST(ConnectionPool, TheFirstDialsOfAnAddressMayTakeTheWholeConnectTimeout) {
  PoolWorld world({"dead", "far", "other"});
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(2'250, ByAddress({{"far", {Does::kLead, 1'990}}})));
  EXPECT_EQ(world.found->handshake_ns, 1'990 * kNanosPerMilli);
  EXPECT_LE(world.open_max, 6u);
}

TEST(ConnectionPool, AShortDialAllowsForTheRoundTrip) {
  PoolWorld world({"far"});
  world.pool.set_round_trip_ns(500 * kNanosPerMilli);
  world.pool.Start(world.now);
  world.Run(500, All(Does::kNothing));
  EXPECT_TRUE(world.Run(
      1'502, ByAddress({{"far", {.does = Does::kLead, .after_ms = 1'500, .connect_ms = 500}}})));
}

TEST(ConnectionPool, DialsLessOftenInALongOutage) {
  PoolWorld world({"a"});
  world.pool.Start(world.now);
  world.Run(10'000, All(Does::kNothing));
  world.dialled.clear();
  world.Run(20'000, All(Does::kNothing));
  EXPECT_EQ(world.dialled.size(), 26u);  // two for each connect timeout, and about one a second
  EXPECT_EQ(world.errors.ToString(), std::string("a: ") + kNoAnswer);
}

TEST(ConnectionPool, ANearNodeWithoutALeaderDoesNotHideADistantOne) {
  PoolWorld world({"far", "near"});
  world.pool.Start(world.now);
  ASSERT_TRUE(
      world.Run(1'600, ByAddress({{"far", {Does::kRelay, 1'500}}, {"near", {Does::kLackLeader}}})));
  EXPECT_EQ(world.found->address, "far");
}

TEST(ConnectionPool, ANodeWithoutALeaderIsUsedIfNoOtherDialIsOpen) {
  PoolWorld world({"a"});
  world.pool.Start(world.now);
  EXPECT_TRUE(world.Run(5, All(Does::kLackLeader)));
}

TEST(ConnectionPool, ANearRelayThatDoesNotWorkDoesNotHideADistantLeader) {
  PoolWorld world({"near"});
  const auto network = ByAddress({{"leader", {Does::kLead, 800}}, {"near", {Does::kRelay}}});
  world.pool.Start(world.now);
  for (int tries = 0; tries < 10; ++tries) {
    ASSERT_TRUE(world.Run(3'000, network));
    if (world.found->address == "leader") return;
    world.pool.Search(world.now, {.hint = "leader"});
  }
  FAIL();
}

TEST(ConnectionPool, AnEndpointThatIsCutOffDoesNotHideTheMembers) {
  PoolWorld world({"a"});
  const auto network = ByAddress({{"a", {Does::kLackLeader}}, {"b", {Does::kLead, 100}}});
  world.SetMembers({"a", "b"});
  world.pool.Search(world.now, {});
  ASSERT_TRUE(world.Run(100, network));
  world.pool.Search(world.now, {});
  ASSERT_TRUE(world.Run(200, network));
  EXPECT_EQ(world.found->address, "b");
}

TEST(ConnectionPool, AFollowerThatCannotRelayGivesAHint) {
  PoolWorld world({"old"});
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(5, ByAddress({{"old", {Does::kRedirect}}, {"leader", {Does::kLead}}})));
  EXPECT_THAT(world.dialled, testing::ElementsAre("old", "leader"));
}

TEST(ConnectionPool, BeginsAtAnotherEndpointThanWasUsedLast) {
  PoolWorld world({"a", "b", "c"});
  world.pool.Search(world.now, {.hint = "c"});
  ASSERT_TRUE(world.Run(5, All(Does::kLead)));
  world.pool.Search(world.now, {});
  ASSERT_TRUE(world.Run(50, All(Does::kLead)));
  EXPECT_THAT(world.dialled, testing::ElementsAre("c", testing::Ne("c")));
}

TEST(ConnectionPool, RemembersAHintUntilTheMembersAreKnown) {
  PoolWorld world({"removed"});
  world.pool.Search(world.now, {.hint = "leader"});
  world.Run(3'000, All(Does::kRefuse));
  EXPECT_GT(world.CountOf("leader"), 2);
  world.SetMembers({"member"});
  world.dialled.clear();
  world.Run(3'000, All(Does::kRefuse));
  EXPECT_THAT(world.dialled, testing::Each(testing::AnyOf("removed", "member")));
}

TEST(ConnectionPool, LearnsOnlyAddressesAndOnlyAFew) {
  PoolWorld world({"a"});
  std::vector<std::string> members(1'000);
  for (size_t i = 0; i < members.size(); ++i) members[i] = std::to_string(i);
  members.insert(members.end(), {"", std::string(1'000, 'x')});
  world.SetMembers(members);
  world.pool.Search(world.now, {.hint = std::string(1'000, 'x')});
  world.Run(60'000, All(Does::kRefuse));
  EXPECT_GE(world.CountOf("0"), 2);
  EXPECT_EQ(world.CountOf("100"), 0);
  EXPECT_EQ(world.CountOf("") + world.CountOf(std::string(1'000, 'x')), 0);
}

TEST(ConnectionPool, KeepsOneLinkToAMemberWithoutALeader) {
  PoolWorld world({"a", "b", "c"});
  const auto network = ByAddress({{"a", {Does::kLackLeader, 1, 1}}, {"b", {Does::kRefuse}}});
  world.SetMembers({"a", "b", "c"});
  world.pool.Start(world.now);
  EXPECT_FALSE(world.Run(60'000, network));
  EXPECT_THAT(world.errors.ToString(), testing::HasSubstr(std::string("a: ") + kNoLeader));
  world.polled = Does::kRelay;
  EXPECT_TRUE(world.Run(502, network));
  EXPECT_EQ(world.CountOf("a"), 1);
}

TEST(ConnectionPool, DoublesADialThatAMemberHasAcceptedOnlyLateAndBeforeItsHandshake) {
  for (const bool has_begun : {false, true}) {
    PoolWorld world({"a"});
    world.SetMembers({"a"});
    world.pool.set_patience(0, 2'000 * kNanosPerMilli);
    world.pool.Start(world.now);
    world.Run(100, All(Does::kAccept));
    if (has_begun) world.pool.OnHandshake(world.now, world.LinkTo("a"), /*has_holds=*/true);
    EXPECT_FALSE(world.Run(1'890, All(Does::kLead)));
    EXPECT_EQ(world.Run(20, All(Does::kLead)), !has_begun);
  }
}

TEST(ConnectionPool, FollowersWhoseRelaysFailDoNotKeepABalancerFromBeingDialled) {
  PoolWorld world({"balancer"});
  world.SetMembers({"", "", ""});
  world.leader = 3;
  world.leader_address = "hidden";
  world.polled = Does::kRelay;
  world.pool.Start(world.now);
  uint64_t node = 0;
  const auto network = [&node](const std::string& address) {
    if (address != "balancer") return PoolWorld::Node{};
    ++node;
    return PoolWorld::Node{node < 3 ? Does::kRelay : Does::kLead, 1, node};
  };
  const LocalTime end = AddMs(world.now, 4'000);
  while (world.now < end && world.Run(3'000, network) && !world.found->hello.leads()) {
    world.open[world.found->link] = {
        "balancer", world.now, {Does::kNothing, 1, world.found->hello.node.value()}};
    world.pool.Search(world.now, {.hint = "hidden"});
    world.pool.TakeBack(world.now, *std::move(world.found), /*has_served=*/false);
  }
  EXPECT_EQ(node, 3u);
}

TEST(ConnectionPool, TakesAnOutdatedListOfOneMemberForNoMajority) {
  PoolWorld world({"a", "b", "c"});
  world.SetMembers({"a"});
  world.leader = 2;
  world.pool.Start(world.now);
  EXPECT_TRUE(
      world.Run(300, ByAddress({{"a", {Does::kLackLeader, 1, 1}}, {"b", {Does::kLead, 1, 2}}})));
}

TEST(ConnectionPool, OnlyAHolderDoublesAHandshakeThatABalancerHasBegun) {
  for (const bool has_holds : {false, true}) {
    PoolWorld world({"balancer"});
    world.pool.Start(world.now);
    world.Run(100, All(Does::kAccept));
    world.pool.OnHandshake(world.now, world.open.begin()->first, has_holds);
    EXPECT_EQ(world.Run(4'990, All(Does::kLead)), has_holds);
    EXPECT_TRUE(has_holds || world.Run(20, All(Does::kLead)));
  }
}

TEST(ConnectionPool, DialsAgainIfAKeptLinkFallsSilent) {
  PoolWorld world({"a"});
  world.SetMembers({"a"});
  world.pool.Start(world.now);
  world.polled = Does::kNothing;
  EXPECT_FALSE(world.Run(10, ByAddress({{"a", {Does::kLackLeader, 1, 1}}})));
  EXPECT_TRUE(world.Run(1'500, All(Does::kLead)));
  EXPECT_TRUE(world.open.empty());
}

TEST(ConnectionPool, DialsABalancerUntilAMajorityHasAnswered) {
  PoolWorld world({"balancer"});
  world.SetMembers({"balancer", "balancer", "balancer"});
  world.pool.Start(world.now);
  world.Run(3'000, ByAddress({{"balancer", {Does::kLackLeader, 1, 1}}}));
  EXPECT_GE(world.dialled.size(), 5u);
  EXPECT_EQ(world.open.size(), 1u);
  world.dialled.clear();
  world.Run(6'900, ByAddress({{"balancer", {Does::kLackLeader, 1, 3}}}));
  EXPECT_EQ(world.dialled.size(), 1u);
  // The cluster may have grown meanwhile.
  EXPECT_TRUE(world.Run(3'000, All(Does::kLead)));
}

TEST(ConnectionPool, AssumesNoMajorityWithoutTheMemberList) {
  PoolWorld world({"balancer"});
  world.pool.Start(world.now);
  world.leader = 9;
  uint64_t dials = 0;
  EXPECT_TRUE(world.Run(1'500, [&dials](const std::string&) {
    ++dials;
    return PoolWorld::Node{dials < 3 ? Does::kLackLeader : Does::kRelay, 1, dials};
  }));
}

TEST(ConnectionPool, ADirectClientWaitsForTheLeaderBeforeItTakesARelay) {
  const std::pair<Does, int64_t> rows[] = {
      {Does::kLead, 100}, {Does::kAccept, 250}, {Does::kNothing, 250}, {Does::kRefuse, 250}};
  for (const auto& [leader, found_after_ms] : rows) {
    PoolWorld world({"leader", "a"});
    world.SetMembers({"a", "leader"});
    world.pool.Start(world.now);
    ASSERT_TRUE(world.Run(5, All(Does::kLead)));
    world.polled = Does::kRelay;
    world.pool.Search(world.now, {});
    const auto network = ByAddress({{"a", {Does::kRelay, 1, 1}},
                                    {"leader", {leader, 100, 2, leader == Does::kAccept ? 1 : 0}}});
    EXPECT_FALSE(world.Run(found_after_ms, network));
    ASSERT_TRUE(world.Run(30, network));
    EXPECT_EQ(world.found->address, leader == Does::kLead ? "leader" : "a");
    EXPECT_EQ(world.CountOf("a"), 1);
  }
}

TEST(ConnectionPool, ANewDialDoesNotProlongTheWaitForTheLeader) {
  PoolWorld world({"a", "leader"});
  world.pool.set_patience(0, 2'000 * kNanosPerMilli);
  world.leader = 3;
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(5, All(Does::kLead)));
  world.leader = 2;
  world.polled = Does::kRelay;
  world.pool.Search(world.now, {});
  EXPECT_TRUE(
      world.Run(2'300, ByAddress({{"a", {Does::kRelay, 1, 1}}, {"leader", {Does::kAccept}}})));
  EXPECT_GT(world.CountOf("a"), 2);
}

TEST(ConnectionPool, ARelayThatHasFailedLetsTheOtherAddressesHaveATurn) {
  PoolWorld world({"a", "b"});
  const auto network = ByAddress({{"a", {Does::kRelay, 1, 1}}, {"b", {Does::kRelay, 100, 3}}});
  world.polled = Does::kRelay;
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(5, network));
  world.open[world.found->link] = {"a", world.now, {.id = 1}};
  world.pool.Search(world.now, {});
  world.pool.TakeBack(world.now, *world.found, /*has_served=*/false);
  ASSERT_TRUE(world.Run(200, network));
  EXPECT_EQ(world.found->address, "b");
}

TEST(ConnectionPool, WhileRelayedDialsTheLeaderLessAndLessOften) {
  PoolWorld world({"a"});
  world.pool.Start(world.now);
  ASSERT_TRUE(world.Run(5, All(Does::kRelay)));
  world.dialled.clear();
  EXPECT_FALSE(world.Run(2'001, All(Does::kRelay)));
  EXPECT_EQ(world.dialled.size(), 1u);
  EXPECT_FALSE(world.Run(120'000, All(Does::kRefuse)));
  EXPECT_THAT(world.dialled, testing::Each("leader"));
  EXPECT_LE(world.dialled.size(), 16u);
  EXPECT_TRUE(world.Run(20'002, All(Does::kLead)));
}

}  // namespace
}  // namespace lockd::client
