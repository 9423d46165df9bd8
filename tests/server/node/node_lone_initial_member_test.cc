// A node was first started without --peers by mistake, and has bootstrapped a separate cluster.

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class LoneInitialMember : public testing::Test {
 protected:
  void ForgetPeers(int id) {
    peers = env.options(id).bootstrap_members;
    env.options(id).bootstrap_members = {peers[static_cast<size_t>(id - 1)]};
  }
  // Returns true if the node has logged the explanation.
  bool IsTold(int id) { return env.Noted(id, "was first started alone: stop"); }

  NodeEnv env{3};
  std::vector<state::Member> peers;
};

// Runs with the highest and the lowest id, because ids below the highest look like removed members.
class LoneInitialMemberOfThree : public LoneInitialMember,
                                 public testing::WithParamInterface<int> {};

TEST_P(LoneInitialMemberOfThree, IsToldFromAClusterThatRemovedTheOthers) {
  const int lone = GetParam();
  ForgetPeers(lone);
  env.Start(lone);
  ASSERT_EQ(env.AwaitLeader(), lone);
  for (int id = 1; id <= 3; ++id) {
    if (id != lone) env.Start(id);
  }
  env.RunFor(3'000);
  for (int id = 1; id <= 3; ++id) {
    EXPECT_FALSE(env.fatal(id).has_value()) << id;
    EXPECT_FALSE(env.Noted(id, "removed")) << id;
    EXPECT_TRUE(IsTold(id)) << id;
    EXPECT_LE(env.CountNotes(id, "refuses the connection"), 1) << "once, not at every attempt";
  }
  // Follow the advice in the message. The other nodes need no restart.
  env.Crash(lone);
  env.Wipe(lone);
  env.options(lone).bootstrap_members = peers;
  env.Start(lone);
  const int leader = env.AwaitLeader();
  ASSERT_NE(leader, 0);
  EXPECT_EQ(env.node(leader).database().members().size(), 3u);
}
INSTANTIATE_TEST_SUITE_P(Ids, LoneInitialMemberOfThree, testing::Values(1, 3));

TEST_F(LoneInitialMember, WithAnEmptiedDiskIsNamedByBothClusters) {
  env.StartAll();
  env.AwaitLeader();
  env.RunFor(200);
  env.Crash(3);
  env.Wipe(3);
  ForgetPeers(3);
  env.options(3).cluster_id_draw = ClusterId{9'000};
  env.Start(3);
  env.RunFor(12'000);  // warnings about unknown peers are rate-limited, so wait for the next one
  for (int id = 1; id <= 3; ++id) {
    EXPECT_TRUE(env.Noted(id, "bootstrapped a separate cluster")) << id;
    EXPECT_TRUE(env.Noted(id, "lockctl member remove 3")) << id;
    EXPECT_FALSE(env.fatal(id).has_value()) << id;
  }
}

}  // namespace
}  // namespace lockd::node
