// Stored data is raised to the lowest feature level by itself. Higher levels come on request, if all
// members support them, and no member receives a log that it cannot understand.

#include "server/node/replication/feature_levels.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint32_t kNext = state::kFeatureLevelMax;
constexpr uint32_t kBefore = kNext - 1;

// Three nodes that support only the level before the highest. A restart simulates an upgrade.
class FeatureLevelTest : public ::testing::Test {
 protected:
  FeatureLevelTest() {
    for (int id = 1; id <= 3; ++id) SetVersion(id, kBefore);
    env_.StartAll();
    env_.AwaitLeader();
    env_.RunFor(200);
  }
  void SetVersion(int id, uint32_t level) { env_.options(id).feature_level_max = level; }
  void Restart(int id, uint32_t level) {
    if (env_.IsUp(id)) env_.Crash(id);
    SetVersion(id, level);
    env_.Start(id);
    env_.AwaitLeader();
    env_.RunFor(300);
  }
  uint32_t LevelAt(int id) { return env_.node(id).database().feature_level(); }
  pb::RaiseFeatureLevelReply Raise() {
    TestClient admin(env_, env_.AwaitLeader());
    return admin.Call<pb::RaiseFeatureLevelReply>(Opcode::kRaiseFeatureLevel,
                                                  pb::RaiseFeatureLevelRequest());
  }
  std::vector<std::string> Notices() {
    TestClient admin(env_, env_.AwaitLeader());
    const auto status = admin.Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
    return {status.notices().begin(), status.notices().end()};
  }
  // Returns each problem as "code: message".
  std::vector<std::string> ProblemsAt(int id) {
    const auto status =
        TestClient(env_, id).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
    std::vector<std::string> problems;
    for (const pb::Problem& problem : status.problems()) {
      problems.push_back(absl::StrCat(problem.code(), ": ", problem.message()));
    }
    return problems;
  }
  // Restarts the node with a version that does not serve at the cluster's level.
  void RestartAboveTheLevel(int id) {
    if (env_.IsUp(id)) env_.Crash(id);
    env_.options(id).feature_level_min = env_.options(id).feature_level_max = kNext;
    env_.Start(id);
  }
  int Follower() { return env_.leader() % 3 + 1; }

  NodeEnv env_{3, [](NodeOptions& options) { options.feature_level_min = kBefore; }};
};

TEST(FeatureLevel, OfANewClusterIsTheHighestOfItsFounders) {
  for (const uint32_t oldest : {kBefore, kNext}) {
    NodeEnv env(3, [](NodeOptions& options) { options.feature_level_min = kBefore; });
    env.options(2).feature_level_max = oldest;
    env.StartAll();
    const state::LockDatabase& database = env.node(env.AwaitLeader()).database();
    EXPECT_EQ(database.feature_level(), oldest);
    EXPECT_EQ(database.settings().modern_principals, 1u);
  }
}

// ---- Below the lowest level

TEST_F(FeatureLevelTest, StoredDataIsRaisedBeforeItIsServedWithAMemberDown) {
  TestClient client(env_, env_.leader());
  TestClient::Session session = client.Open();
  const uint64_t token = client.Acquire(session, "a").grant().token();
  env_.RunFor(200);
  for (const int id : {1, 2, 3}) env_.Crash(id);
  env_.after_turn = [this](int id) {
    EXPECT_TRUE(LevelAt(id) == kNext || !env_.node(id).is_serving());
  };
  for (const int id : {1, 2}) RestartAboveTheLevel(id);
  EXPECT_EQ(TestClient(env_, env_.AwaitLeader()).Get("a").token(), token);
  EXPECT_EQ(env_.CountNotes(env_.leader(), "raising the feature level of the stored data"), 1);
  RestartAboveTheLevel(3);
  env_.RunFor(1'000);
  EXPECT_EQ(LevelAt(3), kNext);
  env_.ExpectSameState();
  for (const int id : {1, 2, 3}) EXPECT_FALSE(env_.Noted(id, "level_too_low"));
}

TEST_F(FeatureLevelTest, MembersThatLackTheLowestLevelAreRefusedAndKeepServing) {
  const int leader = env_.leader();
  const int upgraded = Follower();
  RestartAboveTheLevel(upgraded);
  env_.RunFor(3'000);
  EXPECT_THAT(ProblemsAt(upgraded), Contains(AllOf(HasSubstr("peer_rejected"),
                                                   HasSubstr("without --feature-level-max"))));
  EXPECT_TRUE(env_.node(upgraded).raft().leader_id().is_zero());
  TestClient client(env_, leader);
  TestClient::Session session = client.Open();
  EXPECT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(LevelAt(leader), kBefore);
}

TEST_F(FeatureLevelTest, AFollowerOfALeaderBelowTheLowestLevelRelaysAndAsksForTheRaise) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  const int upgraded = Follower();
  RestartAboveTheLevel(upgraded);
  env_.RunFor(2'000);
  EXPECT_THAT(ProblemsAt(upgraded), ElementsAre(AllOf(HasSubstr("level_too_low"),
                                                      HasSubstr("`lockctl raise-feature-level`"))));
  EXPECT_EQ(env_.CountNotes(upgraded, "level_too_low"), 1);
  TestClient client(env_, upgraded, TestClient::Simple{});
  TestClient::Session session = client.Open();
  EXPECT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
  ASSERT_EQ(Raise().feature_level(), kNext);
  env_.RunFor(200);
  EXPECT_THAT(ProblemsAt(upgraded), IsEmpty());
}

// ---- The next level

TEST_F(FeatureLevelTest, RisesOnlyOnRequest) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  env_.RunFor(5'000);
  for (const int id : {1, 2, 3}) {
    EXPECT_EQ(LevelAt(id), kBefore);
    EXPECT_THAT(ProblemsAt(id), IsEmpty());
  }
  EXPECT_THAT(Notices(), ElementsAre(AllOf(HasSubstr(absl::StrCat("level ", kNext, " is due")),
                                           HasSubstr("`lockctl raise-feature-level`"))));
  EXPECT_EQ(Raise().feature_level(), kNext);
  EXPECT_THAT(Notices(), IsEmpty());
  env_.RunFor(200);
  env_.ExpectSameState();
}

TEST_F(FeatureLevelTest, IsHeldBackByAMemberThatIsAwayUntilItIsRemoved) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  const int away = Follower();
  env_.Crash(away);
  env_.RunFor(10'000);
  const int leader = env_.AwaitLeader();
  EXPECT_EQ(Raise().feature_level(), kBefore);
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("is unreachable")));
  pb::ChangeMembersRequest remove;
  remove.set_action(pb::MEMBER_ACTION_REMOVE);
  remove.set_node_id(static_cast<uint64_t>(away));
  TestClient admin(env_, leader);
  (void)admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, remove);
  env_.RunFor(500);
  EXPECT_EQ(Raise().feature_level(), kNext);
}

TEST_F(FeatureLevelTest, IsHeldBackByAMemberOfTheVersionBefore) {
  Restart(1, kNext);
  Restart(2, kNext);
  pb::RaiseFeatureLevelReply reply = Raise();
  EXPECT_EQ(reply.feature_level(), kBefore);
  EXPECT_THAT(reply.held_back_by(), HasSubstr(absl::StrCat("node 3 is at level ", kBefore)));
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("is blocked: node 3 is at level")));
  Restart(3, kNext);
  reply = Raise();
  EXPECT_EQ(reply.feature_level(), kNext);
  EXPECT_THAT(reply.held_back_by(), IsEmpty());
  // A second request changes nothing.
  EXPECT_EQ(Raise().feature_level(), kNext);
  TestClient elsewhere(env_, Follower());
  const pb::Error error =
      elsewhere.CallError(Opcode::kRaiseFeatureLevel, pb::RaiseFeatureLevelRequest());
  EXPECT_EQ(error.code(), pb::ERROR_CODE_NOT_LEADER);
}

// A follower stops just before the level is raised, and returns with the previous version.
TEST_F(FeatureLevelTest, WhoComesBackOlderGetsNoLogAndPeopleAreTold) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  const int older = Follower();
  const int leader = env_.leader();
  env_.Crash(older);
  ASSERT_EQ(Raise().feature_level(), kNext);
  SetVersion(older, kBefore);
  env_.Start(older);
  env_.RunFor(2'000);
  EXPECT_TRUE(env_.IsUp(older));
  EXPECT_EQ(LevelAt(older), kBefore);
  EXPECT_LT(env_.node(older).raft().last_index(), env_.node(leader).raft().last_index());
  EXPECT_EQ(env_.leader(), leader);
  const std::string told = absl::StrCat("node ", older, " receives no log entries or snapshots");
  EXPECT_TRUE(env_.Noted(leader, told));
  EXPECT_THAT(Notices(), ElementsAre(AllOf(HasSubstr(told), HasSubstr("newer version"))));
  // The other nodes continue without it.
  TestClient client(env_, leader);
  TestClient::Session session = client.Open();
  EXPECT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);

  Restart(older, kNext);
  env_.RunFor(1'000);
  EXPECT_EQ(LevelAt(older), kNext);
  EXPECT_THAT(Notices(), IsEmpty());
  env_.ExpectSameState();
}

TEST_F(FeatureLevelTest, ANodeBelowTheClustersLevelEndsAndSaysWhy) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  ASSERT_EQ(Raise().feature_level(), kNext);
  env_.RunFor(200);
  const int older = Follower();
  env_.Crash(older);
  SetVersion(older, kBefore);
  env_.Start(older);
  env_.RunFor(500);
  ASSERT_TRUE(env_.fatal(older).has_value());
  EXPECT_EQ(env_.fatal(older)->exit_status, 2);
  EXPECT_THAT(env_.fatal(older)->message,
              HasSubstr(absl::StrCat("the cluster is at feature level ", kNext)));
}

TEST_F(FeatureLevelTest, AnOlderNodeDoesNotJoinAndPeopleAreTold) {
  for (const int id : {1, 2, 3}) Restart(id, kNext);
  ASSERT_EQ(Raise().feature_level(), kNext);
  const int leader = env_.leader();
  pb::ChangeMembersRequest add;
  add.set_action(pb::MEMBER_ACTION_ADD);
  add.set_peer_address("peer-4:1");
  TestClient admin(env_, leader);
  ASSERT_EQ(admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, add).result(),
            pb::CHANGE_MEMBERS_RESULT_DONE);
  env_.AddJoiner(4, leader);
  SetVersion(4, kBefore);
  env_.Start(4);
  env_.RunFor(1'000);
  EXPECT_EQ(env_.node(4).raft().last_index(), raft::Index{0});
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("node 4 receives no log entries")));
  env_.Crash(4);
  SetVersion(4, kNext);
  env_.Start(4);
  EXPECT_TRUE(env_.RunUntil([&] { return LevelAt(4) == kNext; }));
}

}  // namespace
}  // namespace lockd::node
