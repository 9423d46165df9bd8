// CollectStatus: the status of every node of a cluster, from any of its addresses.
//
// Asks all endpoints of the client at once, then the members that their answers name and that were
// not among them. A node that is listed under two addresses is reported once. If the advertised
// address of a member leads to another cluster, the member's report is an error.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_CLI_CLUSTER_STATUS_H_
#define LOCKD_TOOLS_CLI_CLUSTER_STATUS_H_

#include <string>
#include <vector>

#include <lockd/client.h>
#include <lockd/options.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/base/ids.h"
#include "protocol/view/records.h"

namespace lockd::cli {

struct NodeReport {
  std::string address;  // that was asked; empty: a member whose client address nobody knows
  NodeId node_id;       // zero: unknown
  absl::StatusOr<NodeStatus> status;
  bool is_misdirected = false;  // The member's advertised address leads to another cluster.
};

// `done` runs on the loop, with reports in order of node id, unknown ids last. The client must live
// until then.
void CollectStatus(Client& client, ReadOptions options,
                   absl::AnyInvocable<void(std::vector<NodeReport>)> done);

// Returns FailedPrecondition if the endpoints or the advertised addresses lead to several clusters.
[[nodiscard]] absl::Status CheckOneCluster(const std::vector<NodeReport>& reports);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_CLUSTER_STATUS_H_
