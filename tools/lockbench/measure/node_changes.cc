#include "tools/lockbench/measure/node_changes.h"

namespace lockd::lockbench {

std::vector<NodeEvent> NodeChanges::Answered(const NodeStatus& status) {
  using Kind = NodeEvent::Kind;
  std::vector<NodeEvent> events;
  Node& node = nodes_[status.node_id];
  if (status.process_cpu_us < node.process_cpu_us) {
    events.push_back({Kind::kRestarted, status.node_id});
  } else if (node.is_silent) {
    events.push_back({Kind::kBack, status.node_id});
  }
  node = {.is_silent = false, .process_cpu_us = status.process_cpu_us};
  // A term has only one leader, so only a higher term can reveal a change.
  if (!status.leader_id.is_zero() && status.term > leader_term_) {
    events.push_back(
        {leader_term_ == 0 ? Kind::kFirstLeader : Kind::kNewLeader, status.leader_id, status.term});
    leader_term_ = status.term;
  }
  return events;
}

std::vector<NodeEvent> NodeChanges::DidNotAnswer(NodeId node_id) {
  if (node_id.is_zero() || nodes_[node_id].is_silent) return {};
  nodes_[node_id].is_silent = true;
  return {{NodeEvent::Kind::kSilent, node_id}};
}

}  // namespace lockd::lockbench
