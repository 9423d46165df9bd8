// MemberLiveness determines which members are alive, as far as this node can tell.
//
// An open connection proves nothing, because the kernel keeps it open for a frozen process. A
// member is therefore up only if it has recently sent a Raft message. Followers send each other
// none, so the leader lists the members that it does not hear in its hellos, and the followers rely
// on that list. A member without any connection to this node is down at once.
//
// A leader also finds the followers that are in contact, but store no entries. A hanging disk has
// that effect, and so does a link that loses only large packets. Such a link breaks and returns
// every few seconds, so the result must not depend on its state at any one moment.
//
// The result is only shown to operators. No decision of the node depends on it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_
#define LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/health/leader_watch.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"

namespace lockd::node {

class MemberLiveness {
 public:
  struct Finding {
    pb::Liveness liveness = pb::LIVENESS_UNKNOWN;
    int64_t age_ms = 0;  // of the evidence
  };

  // All arguments must outlive this object.
  MemberLiveness(const NodeContext& context, const Formation& formation,
                 const LeaderWatch& leader_watch, PeerLinks& peer_links)
      : context_(context),
        formation_(formation),
        leader_watch_(leader_watch),
        peer_links_(peer_links) {}

  // Call several times a second.
  void Update();
  // A follower that receives a snapshot makes progress, although its log does not grow.
  void OnSnapshotReply(NodeId from, const raft::SnapshotChunkReply& reply);

  [[nodiscard]] Finding Of(NodeId member) const;
  // Returns the time since the last Raft message from `member`, or nullopt if it has been silent
  // for longer than timeout_ms().
  [[nodiscard]] std::optional<int64_t> HeardMsAgo(NodeId member) const;
  [[nodiscard]] int64_t timeout_ms() const { return leader_watch_.warn_after_ms(); }

  // Returns true if `member` has lacked committed entries for stall_timeout_ms() without progress.
  // Returns false if it has also been silent for that long, because it is then reported as down.
  [[nodiscard]] bool IsStalled(NodeId member) const;
  [[nodiscard]] int64_t stall_timeout_ms() const { return 2 * timeout_ms(); }

 private:
  struct Follower {
    raft::Index matched{};
    uint64_t snapshot_offset = 0;
    LocalTime since;  // when it was last up to date, made progress, or was gone
  };

  void UpdateProgress();
  [[nodiscard]] bool IsInContact(NodeId member) const;
  // Returns true if `member` should have sent this node a message by now, and has not.
  [[nodiscard]] bool IsSilent(NodeId member) const;

  const NodeContext& context_;
  const Formation& formation_;
  const LeaderWatch& leader_watch_;
  PeerLinks& peer_links_;
  std::optional<LocalTime> leading_since_;  // Followers had no reason to send anything before.
  std::map<NodeId, Follower> followers_;    // empty unless this node leads
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_
