// LeaderWatch: tells people, in the log, when the cluster has no leader, who is missing, and when
// it is over.
//
//   node 1   lost the majority: node 2 at b:7421 and node 3 at c:7421 do not answer ...
//            no leader for 2s: node 2 at b:7421 and node 3 at c:7421 do not answer ...
//            node 2 leads, after 3m without a leader
//
// An election that takes its usual time is not worth a word. Missing is a voter of which no message
// came lately: without a leader, all that are there ask each other for votes.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_LEADER_WATCH_H_
#define LOCKD_SERVER_NODE_LEADER_WATCH_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"

namespace lockd::node {

class LeaderWatch {
 public:
  // Which must outlive this.
  explicit LeaderWatch(NodeContext& context)
      : context_(context),
        warn_after_ms_(std::max<int64_t>(2'000, 4 * context.options.election_ms_max)) {}

  // A message of Raft came from this node.
  void OnHeard(NodeId node, LocalTime now) { heard_at_[node] = now; }
  // This node has led until now, and nobody has taken its place.
  void OnOfficeLost(LocalTime now);
  // In each turn of a node that takes part.
  void OnTime(LocalTime now);

 private:
  static constexpr int64_t kAgainMs = 60'000;
  static constexpr int64_t kAgainIfChangedMs = 10'000;  // others are missing than before

  // Of which nothing was heard for so long; ascending.
  [[nodiscard]] std::vector<NodeId> SilentVoters(LocalTime now, int64_t ms) const;
  // Whether the voters that are left can decide anything.
  [[nodiscard]] bool IsMajorityWithout(const std::vector<NodeId>& missing) const;
  // "node 2 at b:7421 and node 3 at c:7421"
  [[nodiscard]] std::string Name(const std::vector<NodeId>& nodes) const;

  NodeContext& context_;
  const int64_t warn_after_ms_;
  std::map<NodeId, LocalTime> heard_at_;
  std::optional<LocalTime> since_;    // there is no leader
  std::optional<LocalTime> told_at_;  // that there is none
  std::vector<NodeId> told_missing_;
  bool owes_end_ = false;  // people wait to read that it is over
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_LEADER_WATCH_H_
