// ServerCost: what the cycles between two looks at the cluster have cost its nodes.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_SERVER_COST_H_
#define LOCKD_TOOLS_LOCKBENCH_SERVER_COST_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "tools/cli/cluster_status.h"

namespace lockd::lockbench {

// The status of all nodes when so many cycles were completed.
struct ClusterLook {
  std::vector<cli::NodeReport> nodes;
  uint64_t cycles = 0;
  std::chrono::steady_clock::time_point time{};
};

// How fast a counter of the nodes has grown. It is unknown if `cpu_s_per_1000` would be, but
// `per_s` needs no cycle.
struct Growth {
  std::optional<double> per_cycle;
  std::optional<double> per_s;
};

struct ServerCost {
  // Seconds of processor time of all nodes for each 1,000 cycles. Nothing when a node did not
  // answer both times, has been restarted in between, or there was no cycle.
  std::optional<double> cpu_s_per_1000;
  Growth commits;  // log entries; one can carry the requests of several clients
  // The mean of the nodes. It is also unknown if a node lacks the metric process_written_bytes.
  Growth written_bytes;
  // Memory of all nodes at the second look; nothing when one did not answer.
  std::optional<uint64_t> rss_bytes;
  // Of all nodes, since each of them began; nothing when one did not answer.
  std::optional<uint64_t> longest_turn_cpu_us;
  std::optional<uint64_t> longest_turn_wall_us;
};

[[nodiscard]] ServerCost ComputeServerCost(const ClusterLook& before, const ClusterLook& after);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_SERVER_COST_H_
