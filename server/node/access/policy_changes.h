// PolicyChanges: the two ways to another policy. An operator sets it, or a node was started with
// --policy-override and hands that to the leader over the members' link.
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
  // All must outlive this.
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
  // After entries were applied, and before the next one is proposed.
  void OnTime(LocalTime now) {
    if (!proposed_.empty()) AuditOverrides();
    if (has_override_) OfferOverride(now);
  }

 private:
  // Why this client may not set this policy, which is valid; empty: it may.
  [[nodiscard]] std::string WhyRefused(ConnectionId author, const Policy& policy) const;
  void OfferOverride(LocalTime now);
  void AuditOverrides();

  NodeContext& context_;
  ClientLinks& links_;
  PeerLinks& peer_links_;
  CommandRequests& commands_;
  GroupCommit& group_commit_;
  bool has_override_;  // of this node, and not settled yet
  LocalTime offer_at_;
  std::map<NodeId, pb::PolicyOverride> proposed_;  // by this leader, and not applied yet
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_POLICY_CHANGES_H_
