// Endpoints of several clusters are refused.
#include "client/calls/cluster_id_probe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace lockd::client {
namespace {

using ::testing::HasSubstr;

ProbeReply Node(uint64_t node_id, uint64_t cluster_id) {
  return {"node-" + std::to_string(node_id) + ":1", NodeId(node_id), ClusterId(cluster_id)};
}

TEST(ClusterIdProbe, NodesOfOneClusterAndThoseOfNoneYetAreFine) {
  EXPECT_TRUE(CheckOneCluster({}).ok());
  EXPECT_TRUE(CheckOneCluster({Node(1, 7), Node(2, 7), Node(3, 0)}).ok());
}

TEST(ClusterIdProbe, SeveralClustersAreRefusedAndNamed) {
  const absl::Status status = CheckOneCluster({Node(1, 7), Node(2, 8), Node(3, 7), Node(4, 0)});
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  const std::string message(status.message());
  EXPECT_THAT(message, HasSubstr("cluster 7: node-1:1 (node 1), node-3:1 (node 3); "
                                 "cluster 8: node-2:1 (node 2)"));
  EXPECT_THAT(message, Not(HasSubstr("node-4")));
}

}  // namespace
}  // namespace lockd::client
