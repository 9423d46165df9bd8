// FollowerProgress lets a leader find the followers that are in contact, but store no entries. A
// hanging disk has that effect, and so does a link that loses only large packets. Such a link breaks
// and returns every few seconds, so the result must not depend on its state at any one moment.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_FOLLOWER_PROGRESS_H_
#define LOCKD_SERVER_NODE_HEALTH_FOLLOWER_PROGRESS_H_

#include <cstdint>
#include <map>

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/health/leader_watch.h"
#include "server/node/peers/peer_links.h"

namespace lockd::node {

class FollowerProgress {
 public:
  // All arguments must outlive this object.
  FollowerProgress(const NodeContext& context, const LeaderWatch& leader_watch,
                   const PeerLinks& peer_links)
      : context_(context), leader_watch_(leader_watch), peer_links_(peer_links) {}

  // A follower that receives a snapshot makes progress, although its log does not grow.
  void OnSnapshotReply(NodeId from, const raft::SnapshotChunkReply& reply);
  // Call several times a second.
  void Update();

  // Returns true if `member` has lacked committed entries for timeout_ms() without any progress.
  // Returns false if it has also been silent for that long, because it is then reported as down.
  [[nodiscard]] bool IsStalled(NodeId member) const;
  [[nodiscard]] int64_t timeout_ms() const { return 2 * leader_watch_.warn_after_ms(); }

 private:
  struct Follower {
    raft::Index matched{};
    uint64_t snapshot_offset = 0;
    LocalTime since;  // when it was last up to date, made progress, or was gone
  };

  [[nodiscard]] bool IsHeard(NodeId member) const;

  const NodeContext& context_;
  const LeaderWatch& leader_watch_;
  const PeerLinks& peer_links_;
  std::map<NodeId, Follower> followers_;  // empty unless this node leads
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_FOLLOWER_PROGRESS_H_
