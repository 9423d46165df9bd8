#include "server/node/status.h"

#include <cstdint>
#include <string>
#include <utility>

#include "consensus/raft/types.h"
#include "protocol/metrics.h"
#include "server/state/digest_text.h"

namespace lockd::node {
namespace {

// Estimates for the TurnBudget.
constexpr uint64_t kStatusInstructions = 100'000;
constexpr uint64_t kDigestInstructions = 1'000'000;

const char* RoleName(const NodeContext& context) {
  if (context.is_loading) return "loading";
  if (context.is_forming() || !context.formation.participates()) return "forming";
  switch (context.raft->role()) {
    case raft::Role::kFollower:
      return "follower";
    case raft::Role::kPreCandidate:
      return "pre-candidate";
    case raft::Role::kCandidate:
      return "candidate";
    case raft::Role::kLeader:
      return "leader";
  }
  return "";
}

pb::MemberRole WireOf(state::MemberRole role) {
  switch (role) {
    case state::MemberRole::kVoter:
      return pb::MEMBER_ROLE_VOTER;
    case state::MemberRole::kLearner:
      return pb::MEMBER_ROLE_LEARNER;
    case state::MemberRole::kIncoming:
      return pb::MEMBER_ROLE_INCOMING;
    case state::MemberRole::kOutgoing:
      return pb::MEMBER_ROLE_OUTGOING;
  }
  return pb::MEMBER_ROLE_UNSPECIFIED;
}

}  // namespace

void FillMembers(const NodeContext& context,
                 google::protobuf::RepeatedPtrField<pb::MemberRecord>* members) {
  for (const state::Member& member : context.formation.members()) {
    pb::MemberRecord* record = members->Add();
    record->set_node_id(member.node_id.value());
    record->set_peer_address(member.peer_address);
    record->set_client_address(context.formation.ClientAddressOf(member.node_id));
    // Only whether it was seen: who knows an incarnation can pass for that node.
    record->set_incarnation(member.incarnation.is_zero() ? 0 : 1);
    record->set_role(WireOf(member.role));
  }
}

void StatusRequests::On(const RequestRef& request, const pb::StatusRequest& /*wire*/) {
  const raft::Raft& raft = *context_.raft;
  const state::LockDatabase& database = *context_.database;
  context_.budget.Spend(kStatusInstructions);
  MetricValues metrics = context_.metrics;
  metrics.Set("commit_index", raft.commit_index().value());
  metrics.Set("first_index", raft.first_index().value());
  metrics.Set("last_index", raft.last_index().value());
  metrics.Set("durable_index", raft.durable_index().value());
  metrics.Set("sessions", database.session_count());
  metrics.Set("locks", database.lock_count());
  metrics.Set("waiters", database.waiter_count());
  metrics.Set("disk_free_bytes", context_.disk_space.free_bytes().value_or(0));
  metrics.Set("feature_level", database.feature_level());
  metrics.Set("policy_version", database.policy()->version);
  metrics.Set("snapshot_index", context_.snapshots.newest_index().value());
  metrics.Set("snapshots_taken", context_.snapshots.taken);
  metrics.Set("snapshots_received", context_.snapshots.received);
  tally_.FillMetrics(&metrics);

  pb::StatusReply status;
  FillStamp(context_, status.mutable_stamp());
  FillMetrics(metrics, &status);
  status.set_node_id(context_.options.node_id.value());
  status.set_role(RoleName(context_));
  status.set_leader_id(raft.leader_id().value());
  // The difference of two digests would confirm a guess of what was locked between them.
  if (links_.CallerOf(request.connection).rights().Allow(Verb::kRead)) {
    // Computing the digest hashes the records that have changed recently.
    if (std::exchange(digest_index_, context_.applied.index) != context_.applied.index) {
      digest_ = state::ToText(database.digest());
      context_.budget.Spend(kDigestInstructions);
    }
    status.set_digest(digest_);
  }
  status.set_version(context_.options.version);
  status.set_client_address(context_.options.client_address);
  status.set_cluster_id(context_.formation.cluster_id().value());
  status.set_cluster_name(context_.options.cluster_name);
  status.set_disk_is_low(context_.disk_space.is_low());
  FillMembers(context_, status.mutable_members());
  health_.Fill(&status);
  for (const std::string& notice : feature_levels_.Notices()) status.add_notices(notice);
  if (database.has_policy() && (context_.options.peer_features & kPeerFeatureOnlyTls) == 0) {
    status.add_notices(
        "this node accepts plain connections, so any client can impersonate a node and bypass the "
        "policy; require TLS on this node");
  }
  links_.Reply(request, status);
}

}  // namespace lockd::node
