// Membership: keeps `context.formation`, and with it the peer links, in step with the members in
// the applied state and in the log. It also makes the node exit if it cannot remain a member.
//
// Nodes that are first started or restored without --peers each bootstrap a cluster, and these
// clusters would grant the same locks even after the flag is corrected. So while a sole voter's
// --peers names a node that was never a member, `context.sole_voter_refusal` is set. The node then
// serves only operators' requests, which let it grow.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_PEERS_H_
#define LOCKD_SERVER_NODE_PEERS_PEERS_H_

#include <optional>
#include <string>
#include <vector>

#include "server/node/context.h"
#include "server/state/types.h"

namespace lockd::node {

class Membership {
 public:
  // `context` must outlive this object.
  explicit Membership(NodeContext& context) : context_(context) {}

  // Passes the members of the applied state to the formation. Returns false if this node has been
  // removed or cannot be a member of this cluster. The node then exits in this loop iteration or
  // the next.
  [[nodiscard]] bool AdoptFromState();
  // Call after applying entries or installing a snapshot. If the members have changed, adopts them
  // and checks that Raft's configuration agrees.
  void OnStateChanged();
  // Finds the members that are added by log entries that are not applied yet, and passes them to
  // the formation. Raft uses a configuration as soon as it is in the log, so a candidate may need
  // the vote of such a member.
  void FollowLog();

  // Logs how the applied members differ from those at the previous call.
  void LogChanges();
  // Entries up to `index` are replayed from an earlier run, so their changes are not logged again.
  void set_replayed_through(raft::Index index) { replayed_through_ = index; }

  // Call at the start of each loop iteration. Exits if this node was removed, or if the cluster's
  // feature level is above the highest one that this node may run.
  void ExitIfExcluded();
  // Returns true if this node has been removed. The caller must then run the next loop iteration at
  // once, in which ExitIfExcluded() makes the node exit.
  [[nodiscard]] bool is_removed() const { return removal_message_.has_value(); }

 private:
  NodeContext& context_;
  std::vector<state::Member> adopted_;
  NodeId adopted_last_id_;
  std::vector<state::Member> logged_;
  raft::Index replayed_through_;
  bool has_unapplied_change_ = false;  // at the last FollowLog()
  // A removed node exits one iteration later, so that its last messages and replies are sent.
  std::optional<std::string> removal_message_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_PEERS_H_
