// Peers: the part of a node that knows the other nodes. It owns the members and the links to them,
// and keeps both in step with the applied state and the log. It makes the node exit if it cannot
// remain a member.
//
// Nodes that are first started or restored without --peers each bootstrap a cluster, and these
// clusters would grant the same locks even after the flag is corrected. So while a sole voter's
// --peers names a node that was never a member, sole_voter_refusal() is set. The node then
// serves only operators' requests, which let it grow.
//
// A node is a *stray* if it was first started alone although it belongs to a cluster: it was given
// --join, or that cluster dials it. During its founding delay, it then forms none. A stray answers only status requests, and announces no
// cluster id, so that clients skip it. Only a restart ends that, because the other cluster stops
// dialling when the member is removed. A cluster that has ever had a second member has no strays.
// Neither has a restored one, which the remains of its old cluster may still dial.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_PEERS_H_
#define LOCKD_SERVER_NODE_PEERS_PEERS_H_

#include <optional>
#include <string>
#include <vector>

#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/state/types.h"

namespace lockd::node {

class Peers {
 public:
  // `context` must outlive this object.
  Peers(NodeContext& context, const raft::RecoveredLog& recovered);

  [[nodiscard]] Formation& formation() { return formation_; }
  [[nodiscard]] const Formation& formation() const { return formation_; }
  [[nodiscard]] PeerLinks& links() { return links_; }
  [[nodiscard]] const PeerLinks& links() const { return links_; }
  // Returns true if this node may vote, campaign and acknowledge. It then stays true.
  [[nodiscard]] bool participates() const {
    return context_.has_started && formation_.participates();
  }
  // If not empty, this node is a sole voter that serves no sessions for this reason.
  [[nodiscard]] const std::string& sole_voter_refusal() const {
    return context_.is_stray ? stray_refusal_ : sole_voter_refusal_;
  }
  // Returns the cluster id that clients are given, or zero.
  [[nodiscard]] ClusterId announced_cluster_id() const {
    return context_.is_stray ? ClusterId() : formation_.cluster_id();
  }
  // Lists the applied members, with the client addresses that they announce now.
  void FillMembers(google::protobuf::RepeatedPtrField<pb::MemberRecord>* members) const;

  // -- Following the members --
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

  // -- The loop iteration --
  // Exits if this node was removed, would campaign among the wrong voters, or may not run at the
  // cluster's feature level.
  void ExitIfExcluded();
  // Sets `is_stray` if there is evidence. Call it when the node starts to serve.
  void CheckIfStray();
  // Ends the founding delay when it is over, unless the node is a stray. Returns true if it has.
  [[nodiscard]] bool FoundIfDue();
  // Updates what the hellos say about this node's log.
  void PublishProgress();
  // Times out, greets and dials. Logs why this node is not an active member yet, whenever the
  // reason changes. `obstacle` is a further such reason, or empty.
  void Housekeep(const std::string& obstacle);
  [[nodiscard]] LocalTime NextWakeup(Timers timers) const;

 private:
  void WarnIfUnprotected();
  void ExitForWrongPeers();

  NodeContext& context_;
  Formation formation_;
  PeerLinks links_{context_.options, formation_, context_.outbox};
  std::string sole_voter_refusal_;
  std::string stray_refusal_;
  std::string logged_waiting_reason_;
  std::vector<state::Member> adopted_;
  NodeId adopted_last_id_;
  std::vector<state::Member> logged_;
  raft::Index replayed_through_;
  LocalTime founds_at_ = kNeverLocal;
  bool has_warned_of_flags_ = false;
  bool has_peers_instead_of_join_ = false;
  bool has_unapplied_change_ = false;  // at the last FollowLog()
  // A removed node exits one iteration later, so that its last messages and replies are sent.
  std::optional<std::string> removal_message_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_PEERS_H_
