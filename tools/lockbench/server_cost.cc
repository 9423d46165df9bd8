#include "tools/lockbench/server_cost.h"

#include <algorithm>

namespace lockd::lockbench {
namespace {

// Returns the earlier status of a node, or null if it is unknown or from another process.
const NodeStatus* EarlierStatus(const ClusterLook& before, const cli::NodeReport& after) {
  const auto earlier =
      std::find_if(before.nodes.begin(), before.nodes.end(),
                   [&](const auto& report) { return report.node_id == after.node_id; });
  if (earlier == before.nodes.end() || !earlier->status.ok()) return nullptr;
  // A node that does not know its own time says 0, and one that was restarted begins anew.
  const uint64_t from = earlier->status->process_cpu_us;
  return from == 0 || after.status->process_cpu_us < from ? nullptr : &*earlier->status;
}

uint64_t WrittenBytes(const NodeStatus& status) {
  for (const NodeMetric& metric : status.metrics) {
    if (metric.name == "process_written_bytes") return metric.value;
  }
  return 0;
}

Growth GrowthOf(double amount, const ClusterLook& before, const ClusterLook& after) {
  Growth growth;
  if (after.cycles > before.cycles) {
    growth.per_cycle = amount / static_cast<double>(after.cycles - before.cycles);
  }
  if (after.time > before.time) {
    growth.per_s = amount / std::chrono::duration<double>(after.time - before.time).count();
  }
  return growth;
}

}  // namespace

ServerCost ComputeServerCost(const ClusterLook& before, const ClusterLook& after) {
  const bool all_answered =
      !after.nodes.empty() && std::all_of(after.nodes.begin(), after.nodes.end(),
                                          [](const auto& report) { return report.status.ok(); });
  if (!all_answered) return {};
  ServerCost cost;
  cost.rss_bytes = 0;
  cost.longest_turn_cpu_us = 0;
  cost.longest_turn_wall_us = 0;
  uint64_t cpu_us = 0;
  uint64_t written_bytes = 0;
  uint64_t commit_from = 0;
  uint64_t commit_to = 0;
  bool is_comparable = true;
  bool are_writes_known = true;
  for (const cli::NodeReport& report : after.nodes) {
    const NodeStatus& status = *report.status;
    *cost.rss_bytes += status.rss_bytes;
    cost.longest_turn_cpu_us = std::max(*cost.longest_turn_cpu_us, status.longest_turn_cpu_us);
    cost.longest_turn_wall_us = std::max(*cost.longest_turn_wall_us, status.longest_turn_wall_us);
    const NodeStatus* const earlier = EarlierStatus(before, report);
    is_comparable = is_comparable && earlier != nullptr;
    if (earlier == nullptr) continue;
    cpu_us += status.process_cpu_us - earlier->process_cpu_us;
    commit_from = std::max(commit_from, earlier->commit_index);
    commit_to = std::max(commit_to, status.commit_index);
    // Every node has written its first files, so 0 means that its system does not count.
    are_writes_known = are_writes_known && WrittenBytes(*earlier) > 0 &&
                       WrittenBytes(status) >= WrittenBytes(*earlier);
    written_bytes += WrittenBytes(status) - WrittenBytes(*earlier);
  }
  if (!is_comparable) return cost;
  // us for each cycle is ms for each 1,000.
  cost.cpu_s_per_1000 = GrowthOf(static_cast<double>(cpu_us) / 1'000.0, before, after).per_cycle;
  if (commit_to >= commit_from) {
    cost.commits = GrowthOf(static_cast<double>(commit_to - commit_from), before, after);
  }
  if (are_writes_known) {
    cost.written_bytes =
        GrowthOf(static_cast<double>(written_bytes) / static_cast<double>(after.nodes.size()),
                 before, after);
  }
  return cost;
}

}  // namespace lockd::lockbench
