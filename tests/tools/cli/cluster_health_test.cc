// Tests how the health of a cluster is derived from the status of its nodes.
//
//                 node 1       node 2       node 3
//   healthy       leads        follows      silent
//   not healthy   leads alone  silent       silent      no majority confirms a read
//   not healthy   candidate    silent       silent
#include "tools/cli/cluster_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace lockd::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

const absl::Status& Refused() {
  static const absl::Status refused = absl::UnavailableError("no leader answered");
  return refused;
}

std::string AddressOf(uint64_t node_id) {
  return "10.0.0." + std::to_string(node_id) + ":7420";
}

NodeReport Answer(uint64_t node_id, const std::string& role, uint64_t leader_id,
                  uint64_t cluster_id = 7) {
  NodeStatus status;
  status.node_id = NodeId(node_id);
  status.role = role;
  status.leader_id = NodeId(leader_id);
  status.cluster_id = ClusterId(cluster_id);
  for (uint64_t id = 1; id <= 3; ++id) {
    status.members.push_back({.node_id = NodeId(id),
                              .peer_address = "",
                              .client_address = AddressOf(id),
                              .role = MemberRole::kVoter,
                              .was_seen = true});
  }
  return {AddressOf(node_id), NodeId(node_id), status};
}
NodeReport Silence(uint64_t node_id) {
  return {AddressOf(node_id), NodeId(node_id),
          absl::UnavailableError(AddressOf(node_id) + ": Connection refused")};
}

TEST(ClusterHealth, ALeaderWithAMajorityIsHealthyAndTheMissingAreNamed) {
  const Health all =
      HealthOf({Answer(1, "leader", 1), Answer(2, "follower", 1), Answer(3, "follower", 1)},
               absl::OkStatus());
  EXPECT_TRUE(all.is_serving);
  EXPECT_EQ(all.ToString(), "healthy: node 1 leads, 3 of 3 voters are up");
  const Health two =
      HealthOf({Answer(1, "leader", 1), Answer(2, "follower", 1), Silence(3)}, absl::OkStatus());
  EXPECT_TRUE(two.is_serving);
  EXPECT_EQ(two.ToString(),
            "healthy: node 1 leads, 2 of 3 voters are up; missing: node 3 (10.0.0.3:7420: "
            "Connection refused)");
}

TEST(ClusterHealth, FollowersThatOnlyTheLeaderReachesAreEnough) {
  EXPECT_TRUE(
      HealthOf({Answer(1, "leader", 1), Silence(2), Silence(3)}, absl::OkStatus()).is_serving);
}

TEST(ClusterHealth, ALeaderThatNoMajorityConfirmsIsNone) {
  const Health health = HealthOf({Answer(1, "leader", 1), Silence(2), Silence(3)}, Refused());
  EXPECT_FALSE(health.is_serving);
  EXPECT_THAT(health.ToString(), HasSubstr("NOT healthy: node 1 leads, but no majority"));
  EXPECT_THAT(health.ToString(), HasSubstr("node 2 ("));
  EXPECT_THAT(health.ToString(), HasSubstr("node 3 ("));
}

TEST(ClusterHealth, WithoutALeaderTheNodesThatAnswerAreNotMissing) {
  const Health health =
      HealthOf({Answer(1, "pre-candidate", 0), Silence(2), Silence(3)}, Refused());
  EXPECT_FALSE(health.is_serving);
  EXPECT_TRUE(health.leader_id.is_zero());
  EXPECT_THAT(health.ToString(), HasSubstr("no node leads, 1 of 3 voters are up"));
  EXPECT_THAT(health.ToString(), Not(HasSubstr("node 1 (")));
}

TEST(ClusterHealth, ALeaderThatDoesNotAnswerIsNamed) {
  const Health health =
      HealthOf({Answer(1, "follower", 3), Answer(2, "follower", 3), Silence(3)}, Refused());
  EXPECT_FALSE(health.is_serving);
  EXPECT_THAT(health.ToString(), HasSubstr("node 3 leads, but does not answer"));
}

TEST(ClusterHealth, NodesOfSeveralClustersAreNotHealthyHoweverManyLead) {
  const Health health =
      HealthOf({Answer(1, "leader", 1, 7), Answer(2, "leader", 2, 8)}, absl::OkStatus());
  EXPECT_FALSE(health.is_serving);
  EXPECT_THAT(health.ToString(), HasSubstr("10.0.0.1:7420 | 10.0.0.2:7420"));
}

TEST(ClusterHealth, ALeaderThatCannotCommitIsNotHealthyAlthoughReadsWork) {
  std::vector reports = {Answer(1, "leader", 1), Answer(2, "follower", 1),
                         Answer(3, "follower", 1)};
  reports[1].status->problems = {{"certificate_expired", "renew it", true}};
  EXPECT_TRUE(HealthOf(reports, absl::OkStatus()).is_serving);
  reports[0].status->problems = {{"commits_stalled", "check the disks", true}};
  EXPECT_EQ(
      HealthOf(reports, absl::OkStatus()).ToString(),
      "NOT healthy: node 1 leads, but cannot grant locks, 3 of 3 voters are up; "
      "commits_stalled on node 1 (check the disks); certificate_expired on node 2 (renew it)");
}

TEST(ClusterHealth, AProblemOfTheWholeClusterIsShownOnce) {
  std::vector reports = {Answer(1, "follower", 2), Answer(2, "leader", 2),
                         Answer(3, "follower", 2)};
  for (NodeReport& report : reports) report.status->problems = {{"limit_near", "9 of 10"}};
  EXPECT_EQ(HealthOf(reports, absl::OkStatus()).ToString(),
            "healthy: node 2 leads, 3 of 3 voters are up; limit_near on node 2 (9 of 10)");
}

TEST(ClusterHealth, NobodyAnswers) {
  const Health health =
      HealthOf({{"10.0.0.9:1", NodeId(0), absl::UnavailableError("refused")}}, Refused());
  EXPECT_EQ(health.ToString(), "NOT healthy: no node answers; missing: 10.0.0.9:1: refused");
}

TEST(ClusterHealth, OneNodeIsHealthyWhenItLeadsOrFollows) {
  EXPECT_EQ(HealthOf(Answer(1, "leader", 1)).ToString(), "healthy: node 1 leads");
  EXPECT_EQ(HealthOf(Answer(2, "follower", 1)).ToString(), "healthy: node 2 follows node 1");
  EXPECT_EQ(HealthOf(Answer(2, "candidate", 0)).ToString(),
            "NOT healthy: node 2 is not ready: candidate, knows no leader");
  EXPECT_FALSE(HealthOf(Answer(2, "loading", 1)).is_serving);
  EXPECT_FALSE(HealthOf(Silence(2)).is_serving);
}

}  // namespace
}  // namespace lockd::cli
