// NodeChanges: derives timeline events from the status replies and timeouts of nodes.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_CHANGES_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_CHANGES_H_

#include <cstdint>
#include <map>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/view/records.h"

namespace lockd::lockbench {

struct NodeEvent {
  enum class Kind : uint8_t {
    kFirstLeader,  // the first leader that is observed
    kNewLeader,    // the leader of a later term, possibly the same node
    kSilent,
    kBack,       // the node responds again
    kRestarted,  // the node responds, from a new process
  };

  Kind kind = Kind::kSilent;
  NodeId node_id;
  uint64_t term = 0;  // only for leader events

  friend bool operator==(const NodeEvent&, const NodeEvent&) = default;
};

class NodeChanges {
 public:
  [[nodiscard]] std::vector<NodeEvent> Answered(const NodeStatus& status);
  [[nodiscard]] std::vector<NodeEvent> DidNotAnswer(NodeId node_id);  // zero: unknown

 private:
  struct Node {
    bool is_silent = false;
    uint64_t process_cpu_us = 0;
  };

  std::map<NodeId, Node> nodes_;
  uint64_t leader_term_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_NODE_CHANGES_H_
