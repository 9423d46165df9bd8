// LeaderWatch: logs when the cluster has no leader, which voters are missing, and when it has a
// leader again. For example:
//
//   lost the majority: node 2 at b:7421 and node 3 at c:7421 are not responding, ...
//   no leader for 2s, so no lock can be granted: node 2 at b:7421 and ...
//   node 2 is the leader, after 3m without a leader
//
// An election of normal duration is not logged. A voter counts as missing if it has sent no message
// recently. That test works without a leader too, because all running voters then keep asking each
// other for votes.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_LEADER_WATCH_H_
#define LOCKD_SERVER_NODE_HEALTH_LEADER_WATCH_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_delays.h"

namespace lockd::node {

class LeaderWatch {
 public:
  // All arguments must outlive this object.
  LeaderWatch(NodeContext& context, const Formation& formation, const PeerDelays& delays)
      : context_(context),
        formation_(formation),
        delays_(delays),
        warn_after_ms_(std::max<int64_t>(2'000, 4 * context.options.election_ms_max)) {}

  // Call for each Raft message from `node`.
  void OnHeard(NodeId node, LocalTime now) { heard_at_[node] = now; }
  // Call when this node steps down as the leader without having seen a higher term, and not as part
  // of a leadership transfer. Logs a warning if too few voters respond to form a majority, unless
  // this node is stopping.
  void OnOfficeLost(LocalTime now);
  // Call regularly while this node takes part in the cluster.
  void OnTime(LocalTime now);

  // Returns when the last Raft message from `node` arrived, or nullopt if none has.
  [[nodiscard]] std::optional<LocalTime> HeardAt(NodeId node) const {
    const auto heard = heard_at_.find(node);
    return heard == heard_at_.end() ? std::nullopt : std::optional(heard->second);
  }
  // Returns a time that is well above that of a normal election.
  [[nodiscard]] int64_t warn_after_ms() const { return warn_after_ms_; }

 private:
  static constexpr int64_t kAgainMs = 60'000;
  static constexpr int64_t kAgainIfChangedMs = 10'000;  // if the set of missing voters has changed

  // Returns the other voters that have been silent for at least `ms`, in ascending order.
  [[nodiscard]] std::vector<NodeId> SilentVoters(LocalTime now, int64_t ms) const;
  // Returns true if the remaining voters form a majority. `missing` must be sorted.
  [[nodiscard]] bool IsMajorityWithout(const std::vector<NodeId>& missing) const;
  // Returns, for example, "node 2 at b:7421 and node 3 at c:7421 are".
  [[nodiscard]] std::string Name(const std::vector<NodeId>& nodes) const;

  NodeContext& context_;
  const Formation& formation_;
  const PeerDelays& delays_;
  const int64_t warn_after_ms_;
  std::map<NodeId, LocalTime> heard_at_;
  std::optional<LocalTime> since_;    // when the leader was lost
  std::optional<LocalTime> told_at_;  // when the last warning was logged
  std::vector<NodeId> told_missing_;
  bool owes_end_ = false;  // the recovery must be logged
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_LEADER_WATCH_H_
