// Whether a cluster serves: it has a leader with a majority, and the endpoints are of one cluster.
//
// Followers that do not answer here may well answer the leader. So what decides is a read, which
// the leader answers only once a majority has confirmed it; the nodes' status says who is missing.
//
// Threading: pure value, but for CheckHealth: it runs everything on the calling thread.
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

// The leader, else the node with the newest term and entry. Null: nobody answers.
[[nodiscard]] const NodeStatus* BestInformed(const std::vector<NodeReport>& reports);

struct Health {
  struct Missing {
    NodeId node_id;  // zero: unknown
    std::string address;
    std::string why;
  };

  bool is_serving = false;
  NodeId leader_id;              // zero: nobody leads
  std::string verdict;           // without who is missing
  std::vector<Missing> missing;  // voters that do not answer or know no leader

  // One line, without its end.
  [[nodiscard]] std::string ToString() const;
};

// `read`: what came of a read that the leader had to answer.
[[nodiscard]] Health HealthOf(const std::vector<NodeReport>& reports, const absl::Status& read);
// Of one node: it leads, or follows a leader.
[[nodiscard]] Health HealthOf(const NodeReport& node);

struct HealthCheck {
  std::vector<NodeReport> reports;
  Health health;
};
// Takes no longer than the timeout. When no node leads, there is no waiting for an election.
[[nodiscard]] HealthCheck CheckHealth(const ClientOptions& client, const ReadOptions& options);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_CLUSTER_HEALTH_H_
