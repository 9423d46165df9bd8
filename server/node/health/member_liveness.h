// MemberLiveness determines which members are alive, as far as this node can tell.
//
// An open connection proves nothing, because the kernel keeps it open for a frozen process. A
// member is therefore up only if it has recently sent a Raft message. Followers send each other
// none, so the leader lists the members that it does not hear in its hellos, and the followers rely
// on that list. A member without any connection to this node is down at once.
//
// The result is only shown to operators. No decision of the node depends on it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_
#define LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_

#include <cstdint>
#include <optional>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/health/leader_watch.h"
#include "server/node/peers/peer_links.h"

namespace lockd::node {

class MemberLiveness {
 public:
  struct Finding {
    pb::Liveness liveness = pb::LIVENESS_UNKNOWN;
    int64_t age_ms = 0;  // of the evidence
  };

  // All arguments must outlive this object.
  MemberLiveness(const NodeContext& context, const LeaderWatch& leader_watch, PeerLinks& peer_links)
      : context_(context), leader_watch_(leader_watch), peer_links_(peer_links) {}

  // Call several times a second.
  void Update();

  [[nodiscard]] Finding Of(NodeId member) const;
  // Returns the time since the last Raft message from `member`, or nullopt if it has been silent
  // for longer than timeout_ms().
  [[nodiscard]] std::optional<int64_t> HeardMsAgo(NodeId member) const;
  [[nodiscard]] int64_t timeout_ms() const { return leader_watch_.warn_after_ms(); }

 private:
  // Returns true if `member` should have sent this node a message by now, and has not.
  [[nodiscard]] bool IsSilent(NodeId member) const;

  const NodeContext& context_;
  const LeaderWatch& leader_watch_;
  PeerLinks& peer_links_;
  std::optional<LocalTime> leading_since_;  // Followers had no reason to send anything before.
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_MEMBER_LIVENESS_H_
