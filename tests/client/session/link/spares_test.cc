// Tests the spares of "Finding the cluster" in docs/reference/protocol.md.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "tests/client/session/link/pool_world.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

// The members are a, b and c. The pool's caller uses a, which leads.
class Spares : public PoolWorld {
 public:
  struct Setup {
    std::vector<std::string> endpoints = {"a"};
    size_t budget = 2;
    bool has_standbys = false;
    bool counts_spares = true;
  };
  explicit Spares(const Setup& setup) : PoolWorld(setup.endpoints, setup.has_standbys) {
    counts_spares = setup.counts_spares;
    polled = Does::kRelay;
    Elect("a");
    if (!setup.has_standbys) pool.set_budget(setup.budget);
    pool.set_patience(1'000 * kNanosPerMilli, 2'000 * kNanosPerMilli);
    pool.Start(now);
    EXPECT_TRUE(Pass(5));
    SetMembers({"a", "b", "c"});
    dialled.clear();
  }
  // The last letter of an address names its node.
  static uint64_t IdOf(const std::string& address) {
    return static_cast<uint64_t>(address.back() - 'a') + 1;
  }
  void Elect(const std::string& address) {
    leader = IdOf(address);
    leader_address = address;
  }
  bool Pass(int64_t ms) {
    return Run(ms, [this](const std::string& address) {
      if (faulty.contains(address)) return faulty.at(address);
      return Node{IdOf(address) == leader ? Does::kLead : Does::kRelay, 1, IdOf(address)};
    });
  }
  void Prepare() {
    ASSERT_FALSE(Pass(10'100));
    ASSERT_EQ(open.size(), 2u);
    dialled.clear();
  }

  std::map<std::string, Node> faulty;
};

TEST(PoolSpares, AreDialledAfterASecondAndThenCostNothing) {
  Spares world({});
  world.Pass(990);
  EXPECT_THAT(world.dialled, IsEmpty());
  EXPECT_FALSE(world.Pass(600'000));
  EXPECT_THAT(world.dialled, UnorderedElementsAre("b", "c"));
  EXPECT_EQ(world.polls, 0u);
  EXPECT_EQ(world.pool.NextWakeup(), kNeverLocal);
}

TEST(PoolSpares, FollowTheBudget) {
  Spares world({.budget = 0});
  world.Pass(60'000);
  EXPECT_THAT(world.dialled, IsEmpty());
  world.pool.set_budget(2);
  world.Prepare();
  world.pool.set_budget(0);
  world.Pass(1);
  EXPECT_THAT(world.open, IsEmpty());
}

TEST(PoolSpares, AreOneForEachNodeWhateverItsAddresses) {
  Spares world({.endpoints = {"host-a", "host-b", "host-c"}});
  world.Prepare();
  world.Pass(120'000);
  EXPECT_THAT(world.dialled, IsEmpty());
}

TEST(PoolSpares, AreNotSoughtThroughABalancer) {
  Spares world({.endpoints = {"balancer-a"}});
  world.faulty = {{"b", {}}, {"c", {}}};
  world.Pass(120'000);
  EXPECT_EQ(world.CountOf("balancer-a"), 0);
  EXPECT_LE(world.CountOf("b"), 10);
  EXPECT_TRUE(world.errors.empty());
}

TEST(PoolSpares, AreNotKeptBeyondThePrincipalsQuota) {
  Spares full({.counts_spares = false});
  full.Pass(60'000);
  EXPECT_THAT(full.dialled, IsEmpty());

  Spares mixed({});
  mixed.counts_spares = false;
  mixed.Pass(240'000);
  EXPECT_THAT(mixed.dialled, UnorderedElementsAre("b", "c"));
  EXPECT_THAT(mixed.open, IsEmpty());
}

TEST(PoolSpares, AreSeldomDialledWhereTheyAreRefusedOrMeetAnotherCluster) {
  Spares world({});
  world.faulty = {{"b", {Does::kTurnAway}}, {"c", {.does = Does::kLead, .id = 1, .cluster_id = 6}}};
  EXPECT_FALSE(world.Pass(240'000));
  EXPECT_THAT(world.dialled, UnorderedElementsAre("b", "c"));
  EXPECT_THAT(world.open, IsEmpty());
}

TEST(PoolSpares, ThatWereRefusedAreDialledWithNewCredentials) {
  Spares world({});
  world.faulty = {{"b", {Does::kTurnAway}}};
  world.Pass(60'000);
  world.faulty.clear();
  world.pool.OnNewCredentials(world.now);
  world.Pass(20'010);
  EXPECT_THAT(world.OpenAddresses(), UnorderedElementsAre("b", "c"));
}

TEST(PoolSpares, ReturnWithinHalfAMinuteOfTheirNode) {
  for (const Does down : {Does::kRefuse, Does::kNothing}) {
    Spares world({});
    world.Prepare();
    world.faulty = {{"b", {down}}};
    world.Let("b", Does::kRefuse);
    world.Pass(300'000);
    EXPECT_LE(world.dialled.size(), 28u);
    world.faulty.clear();
    world.Pass(25'100);
    EXPECT_THAT(world.OpenAddresses(), UnorderedElementsAre("b", "c"));
  }
}

TEST(PoolSpares, OfARemovedMemberAreClosed) {
  Spares world({.endpoints = {"a", "b", "c"}});
  world.Prepare();
  world.SetMembers({"a", "b"});
  world.Pass(60'000);
  EXPECT_THAT(world.OpenAddresses(), ElementsAre("b"));
  EXPECT_THAT(world.dialled, IsEmpty());
}

TEST(PoolSpares, StayUntilTheirReplacementHasAnswered) {
  Spares world({});
  world.Prepare();
  const LinkId old = world.LinkTo("b");
  world.faulty = {{"b", {Does::kRefuse}}};
  world.pool.Replace(old);
  world.Pass(5'000);
  EXPECT_EQ(world.LinkTo("b"), old);
  EXPECT_THAT(world.dialled, ElementsAre("b"));
  world.faulty.clear();
  world.pool.Replace(old);
  world.Pass(20'100);
  EXPECT_THAT(world.OpenAddresses(), ElementsAre("c", "b"));
}

TEST(PoolSpares, CarryASearchWithoutADial) {
  Spares world({});
  world.Prepare();
  world.polled = Does::kLackLeader;
  world.pool.Search(world.now, {});
  EXPECT_FALSE(world.Pass(9'000));
  EXPECT_LE(world.polls, 2u * 18);
  world.Elect("c");
  world.Let("b", Does::kRelay);
  EXPECT_FALSE(world.Pass(100));
  world.Let("c", Does::kLead);
  ASSERT_TRUE(world.Pass(2));
  EXPECT_EQ(world.found->address, "c");
  EXPECT_THAT(world.dialled, IsEmpty());
  EXPECT_THAT(world.OpenAddresses(), ElementsAre("b"));
}

TEST(PoolSpares, SaveDialsEvenBeforeTheMembersAreKnown) {
  Spares world({.endpoints = {"a", "b", "c"}});
  world.Prepare();
  world.SetMembers({});
  world.polled = Does::kLackLeader;
  world.faulty = {{"a", {Does::kRefuse}}};
  world.pool.Search(world.now, {});
  world.Pass(700);
  EXPECT_THAT(world.dialled, ::testing::Each("a"));
}

TEST(PoolSpares, LeadASearchToALeaderThatHasNone) {
  Spares world({});
  world.Prepare();
  world.pool.Search(world.now, {});
  ASSERT_TRUE(world.Pass(30));
  EXPECT_THAT(world.dialled, ElementsAre("a"));
  EXPECT_EQ(world.open.size(), 2u);
}

TEST(PoolSpares, ThatAreSilentDelayTheDialsByASecondAndStayOpen) {
  Spares world({});
  world.Prepare();
  const LinkId spare = world.LinkTo("b");
  world.polled = Does::kNothing;
  world.faulty = {{"a", {Does::kAccept}}, {"b", {Does::kAccept}}, {"c", {Does::kAccept}}};
  world.pool.Search(world.now, {});
  world.Pass(1'000);
  EXPECT_THAT(world.dialled, IsEmpty());
  world.Pass(2'000);
  EXPECT_THAT(world.dialled, ElementsAre("a", "b"));
  world.pool.Settle(world.now);
  world.Pass(1);
  EXPECT_EQ(world.LinkTo("b"), spare);
  EXPECT_EQ(world.open.size(), 2u);
}

TEST(PoolSpares, ThatAreDeadLeaveTheLastMemberUntilAnotherDialIsOverdue) {
  struct Row {
    Does a, b;
    int64_t delay_ms;
  };
  for (const Row& row :
       {Row{Does::kAccept, Does::kAccept, 3'000}, Row{Does::kNothing, Does::kAccept, 1'250},
        Row{Does::kAccept, Does::kNothing, 1'250}}) {
    Spares world({});
    world.Prepare();
    world.Elect("c");
    world.polled = Does::kNothing;
    world.faulty = {{"a", {row.a}}, {"b", {row.b}}};
    world.pool.Search(world.now, {});
    EXPECT_FALSE(world.Pass(row.delay_ms));
    EXPECT_EQ(world.CountOf("c"), 0);
    EXPECT_TRUE(world.Pass(100));
  }
}

TEST(PoolSpares, AreTheOnlyReasonForDialsToDelayTheLastMemberByMoreThanASecond) {
  Spares world({.budget = 0});
  world.Elect("c");
  world.faulty = {{"a", {Does::kAccept}}, {"b", {Does::kAccept}}};
  world.pool.Search(world.now, {});
  EXPECT_TRUE(world.Pass(1'400));
}

TEST(PoolSpares, ThatAreDeadDoNotTakeTheLeadersTurn) {
  Spares world({.endpoints = {"a", "b", "c"}});
  world.Prepare();
  world.polled = Does::kNothing;
  world.faulty = {{"b", {Does::kAccept}}, {"c", {Does::kAccept}}};
  world.pool.Search(world.now, {});
  EXPECT_TRUE(world.Pass(1'100));
}

TEST(PoolSpares, ThatAreDeadDelayASessionWithAShortTtlLess) {
  Spares world({});
  world.pool.set_patience(200 * kNanosPerMilli, 400 * kNanosPerMilli);
  world.Prepare();
  world.polled = Does::kNothing;
  world.pool.Search(world.now, {});
  EXPECT_TRUE(world.Pass(230));
}

TEST(PoolSpares, ThatHaveAnsweredHaveTimeToAwaitALeader) {
  Spares world({});
  world.pool.set_patience(200 * kNanosPerMilli, 400 * kNanosPerMilli);
  world.Prepare();
  world.polled = Does::kLackLeader;
  world.faulty = {
      {"a", {Does::kRefuse}}, {"b", {Does::kLackLeader, 1, 2}}, {"c", {Does::kLackLeader, 1, 3}}};
  world.pool.Search(world.now, {});
  world.Pass(9'000);
  EXPECT_LE(world.CountOf("b") + world.CountOf("c"), 2);
}

TEST(PoolSpares, WaitLongForANewLeaderOrAfterASilenceButNotForAStuckProxy) {
  struct Row {
    const char* leader;
    int64_t silence_ms, relayed_after_ms;
  };
  for (const Row& row : {Row{"a", 0, 250}, Row{"a", 1'500, 1'500}, Row{"c", 0, 2'000}}) {
    Spares world({});
    world.Prepare();
    world.faulty = {{"a", {Does::kAccept}}, {"b", {Does::kAccept}}, {"c", {Does::kAccept}}};
    world.Elect(row.leader);
    world.polled = Does::kNothing;
    world.pool.Search(world.now, {});
    world.Pass(row.silence_ms + 25);
    const auto pass_while_b_answers = [&world](int64_t ms) {
      for (; ms > 0; ms -= 50) {
        world.Let("b", Does::kRelay);
        if (world.Pass(50)) return true;
      }
      return false;
    };
    EXPECT_FALSE(pass_while_b_answers(row.relayed_after_ms)) << row.relayed_after_ms;
    EXPECT_TRUE(pass_while_b_answers(150)) << row.relayed_after_ms;
  }
}

TEST(PoolSpares, SaveTheDialOfABalancerThatHasLedToTheDeadLeader) {
  Spares world({.endpoints = {"balancer-a"}});
  world.Prepare();
  world.faulty = {{"a", {Does::kRefuse}}};
  world.polled = Does::kLackLeader;
  world.pool.Search(world.now, {.hint = "a"});
  world.Pass(900);
  EXPECT_GT(world.CountOf("a"), 0);
  EXPECT_EQ(world.CountOf("balancer-a"), 0);
}

TEST(PoolSpares, DoNotHideALeaderThatAdvertisesTheBalancer) {
  Spares world({.endpoints = {"balancer-a"}});
  world.leader = 3;
  world.leader_address = "balancer-a";
  std::vector<ConnectionPool::Member> members;
  for (uint64_t id = 1; id <= 3; ++id) members.push_back({NodeId{id}, "balancer-a"});
  world.pool.OnMembers(world.now, members, members.back());
  world.faulty = {{"balancer-a", {Does::kRelay, 1, 2}}};
  EXPECT_FALSE(world.Pass(3'000));
  EXPECT_THAT(world.OpenAddresses(), IsEmpty());  // A spare would use up a place at the balancer.
  world.faulty = {{"balancer-a", {Does::kLead, 1, 3}}};
  EXPECT_TRUE(world.Pass(5'000));
}

TEST(PoolSpares, EndARelayOnceTheLeadersOneAnswers) {
  Spares world({});
  world.Prepare();
  world.pool.OnMembers(world.now, {{NodeId{1}, "a"}, {NodeId{2}, "b"}, {NodeId{3}, "c"}},
                       {NodeId{3}, "c"});
  world.Elect("c");
  ASSERT_TRUE(world.Pass(1'010));
  EXPECT_EQ(world.found->address, "c");
  EXPECT_THAT(world.dialled, IsEmpty());
}

TEST(PoolStandbys, AreSparesThatNeedNoBudget) {
  Spares world({.has_standbys = true});
  world.Prepare();
  EXPECT_THAT(world.OpenAddresses(), UnorderedElementsAre("b", "c"));
  EXPECT_TRUE(world.pool.AwaitsNotice());
}

TEST(PoolStandbys, ThatHaveAnnouncedALeaderAreUsedAtOnce) {
  Spares world({.endpoints = {"a", "b", "c"}, .has_standbys = true});
  world.Prepare();
  world.Elect("c");
  world.Let("c", Does::kLead);
  EXPECT_FALSE(world.Pass(1'000));
  EXPECT_FALSE(world.pool.AwaitsNotice());
  world.pool.Search(world.now, {});
  EXPECT_TRUE(world.Pass(25));
  EXPECT_THAT(world.dialled, IsEmpty());
}

}  // namespace
}  // namespace lockd::client
