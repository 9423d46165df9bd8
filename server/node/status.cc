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

const char* RoleName(const NodeContext& context, const Formation& formation) {
  if (context.is_loading) return "loading";
  if (formation.is_forming() || !formation.participates() || context.is_stray) return "forming";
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

}  // namespace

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
  metrics.Set("disk_free_bytes", health_.disk_space().free_bytes().value_or(0));
  metrics.Set("feature_level", database.feature_level());
  metrics.Set("policy_version", database.policy()->version);
  metrics.Set("snapshot_index", files_.newest_index().value());
  metrics.Set("snapshots_taken", files_.taken);
  metrics.Set("snapshots_received", files_.received);
  clients_.FillMetrics(&metrics);
  trunks_.FillMetrics(&metrics);

  pb::StatusReply status;
  FillStamp(context_, status.mutable_stamp());
  FillMetrics(metrics, &status);
  status.set_node_id(context_.options.node_id.value());
  status.set_role(RoleName(context_, peers_.formation()));
  if (!context_.is_stray) status.set_leader_id(raft.leader_id().value());
  // The difference of two digests would confirm a guess of what was locked between them.
  if (clients_.links().CallerOf(request.connection).rights().Allow(Verb::kRead)) {
    // Computing the digest hashes the records that have changed recently.
    if (std::exchange(digest_index_, context_.applied.index) != context_.applied.index) {
      digest_ = state::ToText(database.digest());
      context_.budget.Spend(kDigestInstructions);
    }
    status.set_digest(digest_);
  }
  status.set_version(context_.options.version);
  status.set_client_address(context_.options.client_address);
  status.set_cluster_id(peers_.announced_cluster_id().value());
  status.set_cluster_name(context_.options.cluster_name);
  status.set_disk_is_low(health_.disk_space().is_low());
  if (!context_.is_stray) peers_.FillMembers(status.mutable_members());
  health_.Fill(&status);
  for (const std::string& notice : feature_levels_.Notices()) status.add_notices(notice);
  if (database.has_policy() && (context_.options.peer_features & kPeerFeatureOnlyTls) == 0) {
    status.add_notices(
        "this node accepts plain connections, so any client can impersonate a node and bypass the "
        "policy; require TLS on this node");
  }
  clients_.links().Reply(request, status);
}

}  // namespace lockd::node
