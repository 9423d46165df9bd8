// PolicyChanges: turns both ways to change the policy into commands. An operator can send requests,
// or a node that was started with --policy-override sends its policy to the leader over a peer link
// (PolicyOverride).
//
// A small policy is one command. A larger one is staged chunk by chunk in the replicated state, and
// one more command puts it into force, so no client is ever checked against a part of a policy.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_CHANGES_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_CHANGES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/command_requests.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/state/types.h"

namespace lockd::node {

// PolicyOverride: decides what a node that was started with --policy-override offers to the leader.
//
// The leader does not reply. The node sees the progress in its own state, and repeats an offer
// until the state shows it. A large policy is offered chunk by chunk, with the file's hash as
// upload id.
class PolicyOverride {
 public:
  // `context` must outlive this object.
  explicit PolicyOverride(NodeContext& context);

  // Returns true until the state shows that the file has been used.
  [[nodiscard]] bool is_pending() const { return is_pending_; }
  // Returns the message to send to the leader now, if one is due. Requires is_pending().
  [[nodiscard]] std::optional<pb::PolicyOverride> NextOffer(LocalTime now);

 private:
  void Finish();
  // Returns the number of this file's chunks that are staged, and reschedules the next offer.
  size_t FollowUpload(LocalTime now);

  NodeContext& context_;
  bool is_pending_;
  bool has_tried_ = false;
  std::vector<Policy> chunks_;               // empty if the policy needs none
  std::pair<uint64_t, size_t> last_seen_{};  // the id and the chunk count of the staged upload
  LocalTime offer_at_;
};

class PolicyChanges {
 public:
  // All arguments must outlive this object.
  PolicyChanges(NodeContext& context, const Formation& formation, ClientLinks& links,
                PeerLinks& peer_links, CommandRequests& commands, GroupCommit& group_commit)
      : context_(context),
        formation_(formation),
        links_(links),
        peer_links_(peer_links),
        commands_(commands),
        group_commit_(group_commit),
        override_(context) {}

  void On(const RequestRef& request, const pb::SetPolicyRequest& wire);
  void On(const RequestRef& request, const pb::StagePolicyRequest& wire);
  void OnOverride(const OverrideMessage& message);
  // Call after applying entries, and before proposing the next one.
  void OnTime(LocalTime now) {
    if (!proposed_.empty()) AuditOverrides();
    if (override_.is_pending()) OfferOverride(now);
  }

 private:
  // Returns why apply would refuse the command in the current state.
  [[nodiscard]] absl::Status Check(const state::Command& command) const;
  // Returns why `policy` must not be set. It is refused if a node accepts plain connections, if it
  // is the first policy and a node is unreachable, or if `author` could not change it again.
  // Removing the policy is never refused here.
  [[nodiscard]] absl::Status CheckEffect(ConnectionId author,
                                         std::shared_ptr<const state::StoredPolicy> policy) const;
  // Replies with `status` if it is an error, and submits the command otherwise.
  void Submit(const RequestRef& request, const state::Command& command, const absl::Status& status);
  void OfferOverride(LocalTime now);
  void AuditOverrides();
  void Audit(absl::string_view event, NodeId author, const google::protobuf::Message& request,
             absl::string_view result);

  NodeContext& context_;
  const Formation& formation_;
  ClientLinks& links_;
  PeerLinks& peer_links_;
  CommandRequests& commands_;
  GroupCommit& group_commit_;
  PolicyOverride override_;
  std::map<NodeId, pb::PolicyOverride> proposed_;  // by this leader, but not applied yet
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_POLICY_CHANGES_H_
