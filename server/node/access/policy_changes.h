// PolicyChanges: handles both ways to change the policy. An operator can send a SetPolicy request,
// or a node that was started with --policy-override sends its policy to the leader over a peer
// link.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_POLICY_CHANGES_H_
#define LOCKD_SERVER_NODE_ACCESS_POLICY_CHANGES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/group_commit.h"
#include "server/node/peers/peer_links.h"
#include "server/node/requests/client_links.h"
#include "server/node/requests/command_requests.h"
#include "server/state/types.h"

namespace lockd::node {

class PolicyChanges {
 public:
  // All arguments must outlive this object.
  PolicyChanges(NodeContext& context, ClientLinks& links, PeerLinks& peer_links,
                CommandRequests& commands, GroupCommit& group_commit)
      : context_(context),
        links_(links),
        peer_links_(peer_links),
        commands_(commands),
        group_commit_(group_commit),
        has_override_(context.options.policy_override.has_value()) {}

  void On(const RequestRef& request, const pb::SetPolicyRequest& wire);
  void OnOverride(const OverrideMessage& message);
  // Call after applying entries, and before proposing the next one.
  void OnTime(LocalTime now) {
    if (!proposed_.empty()) AuditOverrides();
    if (has_override_) OfferOverride(now);
  }

 private:
  // Returns why `policy` must not be set, or "" if it may be. It is refused if a node accepts plain
  // connections, if it is the first policy and a node is unreachable, or if `author` could not
  // change it again. `policy` must be valid. Removing the policy is never refused here.
  [[nodiscard]] std::string WhyRefused(ConnectionId author, const Policy& policy) const;
  void OfferOverride(LocalTime now);
  void AuditOverrides();

  NodeContext& context_;
  ClientLinks& links_;
  PeerLinks& peer_links_;
  CommandRequests& commands_;
  GroupCommit& group_commit_;
  bool has_override_;  // true while this node's override is pending
  LocalTime offer_at_;
  std::map<NodeId, pb::PolicyOverride> proposed_;  // by this leader, but not applied yet
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_POLICY_CHANGES_H_
