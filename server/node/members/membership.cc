#include "server/node/members/membership.h"

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "server/node/members/configurations.h"

namespace lockd::node {

bool Membership::AdoptFromState() {
  adopted_ = context_.database->members();
  const Verdict verdict = context_.formation.SetApplied(context_.database->cluster_id(), adopted_,
                                                        context_.database->last_node_id());
  switch (verdict.kind) {
    case Verdict::Kind::kRemoved:
      removal_message_ = verdict.message;
      return false;
    case Verdict::Kind::kFatal:
      context_.outbox.Die(kExitRemoved, verdict.message);
      return false;
    default:
      return true;
  }
}

void Membership::OnStateChanged() {
  const ClusterId cluster_id = context_.database->cluster_id();
  if (cluster_id.is_zero()) return;
  if (cluster_id == context_.formation.cluster_id() && context_.database->members() == adopted_) {
    return;
  }
  if (!AdoptFromState()) return;
  const raft::Raft& raft = *context_.raft;
  // While a change is in progress, the log is ahead of the state.
  if (raft.configuration_index() > context_.applied.index) return;
  if (ConfigurationOf(adopted_) == raft.configuration()) return;
  LOCKD_CHECK(raft.configuration_index().is_zero(), "after entry ", context_.applied.index,
              " the state has other members than the configuration of entry ",
              raft.configuration_index());
  // A joining node has no configuration until its log reaches the entry that added it.
  if (context_.formation.joins()) return;
  context_.outbox.Die(
      kExitWrongDirectory,
      absl::StrCat("this node was started with different members than cluster ", cluster_id,
                   " was formed with; restart it, and it will use the cluster's members"));
}

void Membership::FollowLog() {
  std::vector<state::Member> added;
  for (const raft::ConfigurationLog::Placed& placed : context_.raft->configurations().all()) {
    if (placed.index <= context_.applied.index) continue;
    for (state::Member& member : AddedBy(placed.change)) added.push_back(std::move(member));
  }
  context_.formation.SetAddedInLog(std::move(added));
}

void Membership::ExitIfExcluded() {
  if (removal_message_) context_.outbox.Die(kExitRemoved, *removal_message_);
  // With --feature-level-max, a node behaves like an older version of lockd. Such a version exits
  // when the cluster's level is too high for it, because it might not understand later entries.
  const uint32_t level = context_.database->feature_level();
  if (level <= context_.options.feature_level_max) return;
  context_.outbox.Die(
      kExitUsage,
      absl::StrCat("the cluster is at feature level ", level,
                   ", which cannot be lowered, but this node was started with --feature-level-max ",
                   context_.options.feature_level_max, ": start it without that flag"));
}

}  // namespace lockd::node
