// Tests of the log messages while the cluster has no leader.
#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class NobodyLeads : public testing::Test {
 protected:
  NobodyLeads() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    first_ = OtherThan(leader_);
    second_ = OtherThan(leader_, first_);
    env_.RunFor(1'000);
  }
  int Warnings(int id, const std::string& part) const {
    int count = 0;
    for (const NodeNote& note : env_.notes(id)) {
      if (note.warning && note.text.find(part) != std::string::npos) ++count;
    }
    return count;
  }
  static std::string At(int id) {
    return "node " + std::to_string(id) + " at peer-" + std::to_string(id) + ":1";
  }

  NodeEnv env_{3};
  int leader_ = 0;
  int first_ = 0;
  int second_ = 0;
};

TEST_F(NobodyLeads, AFollowerNamesWhoIsMissingAndSinceWhen) {
  env_.Crash(leader_);
  env_.Crash(second_);
  env_.RunFor(10'000);
  const int lower = std::min(leader_, second_);
  const int higher = std::max(leader_, second_);
  EXPECT_EQ(Warnings(first_, "no leader for 2s"), 1);
  EXPECT_EQ(Warnings(first_, At(lower) + " and " + At(higher) + " are not responding"), 1);
  env_.RunFor(190'000);
  EXPECT_EQ(Warnings(first_, "no leader for"), 4) << "one a minute";
  env_.Start(second_);
  const int next = env_.AwaitLeader();
  env_.RunFor(1'000);
  EXPECT_EQ(Warnings(first_, "node " + std::to_string(next) + " is the leader, after 3m"), 1);
  EXPECT_EQ(Warnings(second_, "is the leader, after"), 0) << "it was away";
}

TEST_F(NobodyLeads, ALeaderSaysThatItLostItsMajority) {
  env_.Isolate(leader_);
  env_.RunFor(1'500);
  EXPECT_EQ(Warnings(leader_, "lost the majority"), 1);
  const int lower = std::min(first_, second_);
  const int higher = std::max(first_, second_);
  EXPECT_EQ(Warnings(leader_, At(lower) + " and " + At(higher) + " are not responding"), 1);
  env_.Rejoin(leader_);
  env_.RunFor(2'000);
  EXPECT_EQ(Warnings(leader_, "is the leader, after"), 1);
}

TEST_F(NobodyLeads, AnElectionInItsUsualTimeIsNotWorthAWord) {
  env_.Crash(leader_);
  ASSERT_NE(env_.AwaitLeader(), 0);
  env_.RunFor(5'000);
  for (const int id : {first_, second_}) {
    EXPECT_EQ(Warnings(id, "leader"), 0);
    EXPECT_EQ(Warnings(id, "majority"), 0);
  }
}

TEST_F(NobodyLeads, AHandOverIsNoLoss) {
  env_.Stop(leader_);
  env_.RunFor(5'000);
  for (int id = 1; id <= 3; ++id) EXPECT_EQ(Warnings(id, "majority"), 0);
}

}  // namespace
}  // namespace lockd::node
