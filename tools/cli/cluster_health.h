// Checks the health of a cluster. It is healthy if it has a leader with a majority that can grant
// locks, and all endpoints belong to it. A healthy cluster may still have problems.
//
// A follower that this client cannot reach may still be connected to the leader. The result
// therefore depends on a linearizable read, which succeeds only if a majority confirms the leader.
// The status of each node is used to list the missing voters.
//
// Threading: pure value, except for CheckHealth, which runs everything on the calling thread.
#ifndef LOCKD_TOOLS_CLI_CLUSTER_HEALTH_H_
#define LOCKD_TOOLS_CLI_CLUSTER_HEALTH_H_

#include <string>
#include <vector>

#include <lockd/options.h>
#include "absl/status/status.h"
#include "protocol/base/ids.h"
#include "protocol/view/records.h"
#include "tools/cli/cluster_status.h"

namespace lockd::cli {

// Returns the status of the leader, or else of the node with the highest term and applied index.
// The result points into `reports`. Returns null if no node replied.
[[nodiscard]] const NodeStatus* BestInformed(const std::vector<NodeReport>& reports);

struct ReportedProblem {
  NodeId node_id;  // the node that reports it
  NodeProblem problem;
  bool is_in_verdict = false;  // The verdict or the list of missing voters already states it.
};
// Returns the problems of all nodes. Those that concern the whole cluster are taken only from the
// best informed node.
[[nodiscard]] std::vector<ReportedProblem> ProblemsOf(const std::vector<NodeReport>& reports);

struct Health {
  struct Missing {
    NodeId node_id;  // Zero if unknown.
    std::string address;
    std::string why;
  };

  bool is_serving = false;
  NodeId leader_id;              // Zero if there is no leader.
  std::string verdict;           // A summary that does not list the missing voters.
  std::vector<Missing> missing;  // Voters that did not reply or know no leader.
  std::vector<ReportedProblem> problems{};
  std::vector<std::string>
      notices{};           // of the leader, such as a raise that is due; they fail no check
  bool is_strict = false;  // Missing voters and problems also count as unhealthy.

  [[nodiscard]] bool is_healthy() const {
    return is_serving && (!is_strict || (missing.empty() && problems.empty()));
  }
  // Returns one line, without a newline.
  [[nodiscard]] std::string ToString() const;
};

// Returns the health of the cluster. `read` is the result of a linearizable read.
[[nodiscard]] Health HealthOf(const std::vector<NodeReport>& reports, const absl::Status& read);
// Returns the health of one node, which is healthy if it is the leader or follows one, and has no
// problem that makes it unusable.
[[nodiscard]] Health HealthOf(const NodeReport& node);

struct HealthCheck {
  std::vector<NodeReport> reports;
  Health health;
};
// Queries the cluster, and returns within the timeout. If there is no leader, it returns without
// waiting for an election.
[[nodiscard]] HealthCheck CheckHealth(const ClientOptions& client, const ReadOptions& options);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_CLUSTER_HEALTH_H_
