// The feature level rises on request if all members support it, and no member receives a log that it
// cannot understand.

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
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Three nodes that support only level 1. A restart simulates an upgrade.
class FeatureLevelTest : public ::testing::Test {
 protected:
  FeatureLevelTest() {
    for (int id = 1; id <= 3; ++id) SetVersion(id, 1);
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
  int Follower() { return env_.leader() % 3 + 1; }

  NodeEnv env_{3};
};

TEST(FeatureLevel, OfANewClusterIsTheHighestOfItsFounders) {
  for (const uint32_t oldest : {1u, 2u, 3u, state::kFeatureLevelMax}) {
    NodeEnv env(3);
    env.options(2).feature_level_max = oldest;
    env.StartAll();
    const state::LockDatabase& database = env.node(env.AwaitLeader()).database();
    EXPECT_EQ(database.feature_level(), oldest);
    EXPECT_EQ(database.settings().modern_principals, oldest >= 3 ? 1u : 0u);
  }
}

TEST_F(FeatureLevelTest, RisesOnlyOnRequest) {
  for (const int id : {1, 2, 3}) Restart(id, state::kFeatureLevelMax);
  for (uint32_t level = 2; level <= state::kFeatureLevelMax; ++level) {
    env_.RunFor(5'000);
    for (const int id : {1, 2, 3}) EXPECT_EQ(LevelAt(id), level - 1);
    EXPECT_THAT(Notices(), ElementsAre(AllOf(HasSubstr(absl::StrCat("level ", level, " is due")),
                                             HasSubstr("`lockctl raise-feature-level`"))));
    EXPECT_EQ(Raise().feature_level(), level);
  }
  EXPECT_THAT(Notices(), IsEmpty());
  env_.RunFor(200);
  env_.ExpectSameState();
}

TEST_F(FeatureLevelTest, IsHeldBackByAMemberThatIsAwayUntilItIsRemoved) {
  for (const int id : {1, 2, 3}) Restart(id, 2);
  const int away = Follower();
  env_.Crash(away);
  env_.RunFor(10'000);
  const int leader = env_.AwaitLeader();
  EXPECT_EQ(Raise().feature_level(), 1u);
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("is unreachable")));
  pb::ChangeMembersRequest remove;
  remove.set_action(pb::MEMBER_ACTION_REMOVE);
  remove.set_node_id(static_cast<uint64_t>(away));
  TestClient admin(env_, leader);
  (void)admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, remove);
  env_.RunFor(500);
  EXPECT_EQ(Raise().feature_level(), 2u);
}

TEST_F(FeatureLevelTest, IsHeldBackByAMemberOfTheVersionBefore) {
  Restart(1, 2);
  Restart(2, 2);
  pb::RaiseFeatureLevelReply reply = Raise();
  EXPECT_EQ(reply.feature_level(), 1u);
  EXPECT_THAT(reply.held_back_by(), HasSubstr("node 3 is at level 1"));
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("is blocked: node 3 is at level 1")));
  Restart(3, 2);
  reply = Raise();
  EXPECT_EQ(reply.feature_level(), 2u);
  EXPECT_THAT(reply.held_back_by(), IsEmpty());
  // A second request changes nothing.
  EXPECT_EQ(Raise().feature_level(), 2u);
  TestClient elsewhere(env_, Follower());
  const pb::Error error =
      elsewhere.CallError(Opcode::kRaiseFeatureLevel, pb::RaiseFeatureLevelRequest());
  EXPECT_EQ(error.code(), pb::ERROR_CODE_NOT_LEADER);
}

// A follower stops just before the level is raised, and returns with the previous version.
TEST_F(FeatureLevelTest, WhoComesBackOlderGetsNoLogAndPeopleAreTold) {
  for (const int id : {1, 2, 3}) Restart(id, 2);
  const int older = Follower();
  const int leader = env_.leader();
  env_.Crash(older);
  ASSERT_EQ(Raise().feature_level(), 2u);
  SetVersion(older, 1);
  env_.Start(older);
  env_.RunFor(2'000);
  EXPECT_TRUE(env_.IsUp(older));
  EXPECT_EQ(LevelAt(older), 1u);
  EXPECT_LT(env_.node(older).raft().last_index(), env_.node(leader).raft().last_index());
  EXPECT_EQ(env_.leader(), leader);
  const std::string told = absl::StrCat("node ", older, " receives no log entries or snapshots");
  EXPECT_TRUE(env_.Noted(leader, told));
  EXPECT_THAT(Notices(), ElementsAre(AllOf(HasSubstr(told), HasSubstr("newer version")),
                                     HasSubstr("feature level 3 is blocked")));
  // The other nodes continue without it.
  TestClient client(env_, leader);
  TestClient::Session session = client.Open();
  EXPECT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);

  Restart(older, 2);
  env_.RunFor(1'000);
  EXPECT_EQ(LevelAt(older), 2u);
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("feature level 3 is blocked")));
  env_.ExpectSameState();
}

TEST_F(FeatureLevelTest, ANodeBelowTheClustersLevelEndsAndSaysWhy) {
  for (const int id : {1, 2, 3}) Restart(id, 2);
  ASSERT_EQ(Raise().feature_level(), 2u);
  env_.RunFor(200);
  const int older = Follower();
  env_.Crash(older);
  SetVersion(older, 1);
  env_.Start(older);
  env_.RunFor(500);
  ASSERT_TRUE(env_.fatal(older).has_value());
  EXPECT_EQ(env_.fatal(older)->exit_status, 2);
  EXPECT_THAT(env_.fatal(older)->message, HasSubstr("the cluster is at feature level 2"));
}

TEST_F(FeatureLevelTest, AnOlderNodeDoesNotJoinAndPeopleAreTold) {
  for (const int id : {1, 2, 3}) Restart(id, 2);
  ASSERT_EQ(Raise().feature_level(), 2u);
  const int leader = env_.leader();
  pb::ChangeMembersRequest add;
  add.set_action(pb::MEMBER_ACTION_ADD);
  add.set_peer_address("peer-4:1");
  TestClient admin(env_, leader);
  ASSERT_EQ(admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, add).result(),
            pb::CHANGE_MEMBERS_RESULT_DONE);
  env_.AddJoiner(4, leader);
  SetVersion(4, 1);
  env_.Start(4);
  env_.RunFor(1'000);
  EXPECT_EQ(env_.node(4).raft().last_index(), raft::Index{0});
  EXPECT_THAT(Notices(), ElementsAre(HasSubstr("node 4 receives no log entries"),
                                     HasSubstr("feature level 3 is blocked")));
  env_.Crash(4);
  SetVersion(4, 2);
  env_.Start(4);
  EXPECT_TRUE(env_.RunUntil([&] { return LevelAt(4) == 2; }));
}

}  // namespace
}  // namespace lockd::node
