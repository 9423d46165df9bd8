#include "server/node/clients/access/policy_override.h"

#include "absl/strings/str_cat.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/policy_wire.h"
#include "server/state/command.h"
#include "server/state/tables/stored_policy.h"

namespace lockd::node {
namespace {

constexpr int64_t kOfferPauseMs = 500;
// An override waits while another upload makes progress. Otherwise two nodes with different files
// would discard each other's chunks for ever.
constexpr int64_t kOtherUploadPauseMs = 2'000;

}  // namespace

PolicyOverride::PolicyOverride(NodeContext& context)
    : context_(context), is_pending_(context.options.policy_override.has_value()) {
  if (is_pending_ && !FitsLevel2(context.options.policy_override->policy)) {
    chunks_ = SplitPolicy(context.options.policy_override->policy);
  }
}

std::optional<pb::PolicyOverride> PolicyOverride::NextOffer(LocalTime now) {
  const raft::Raft& raft = *context_.raft;
  const state::LockDatabase& database = *context_.database;
  // Wait until the state is current, because a stale state may not show that this override file has
  // already been used.
  if (raft.leader_id().is_zero() || context_.applied.term != raft.term() ||
      database.cluster_id().is_zero()) {
    return std::nullopt;
  }
  const state::SetPolicy& own = *context_.options.policy_override;
  if (database.IsOverrideUsed(own.file_hash)) {
    Finish();
    return std::nullopt;
  }
  const size_t staged = chunks_.empty() ? 0 : FollowUpload(now);
  if (now < offer_at_) return std::nullopt;
  offer_at_ = now + kOfferPauseMs * kNanosPerMilli;
  const bool is_first = !std::exchange(has_tried_, true);
  // If the feature level is too low for the policy, the leader may not understand the frame.
  const state::Command last =
      chunks_.empty() ? state::Command(own) : state::CommitPolicy{own.file_hash, chunks_.size()};
  const absl::Status valid =
      state::ValidateCommand(last, database.settings(), database.feature_level());
  if (!valid.ok()) {
    if (is_first) {
      context_.outbox.Warn(
          absl::StrCat("--policy-override cannot be applied yet: ", valid.message()));
    }
    return std::nullopt;
  }
  pb::PolicyOverride offer;
  offer.set_file_hash(own.file_hash);
  offer.set_chunk_number(staged);
  offer.set_chunk_count(chunks_.size());
  if (chunks_.empty()) FillPolicy(own.policy, offer.mutable_policy());
  if (staged < chunks_.size()) FillPolicy(chunks_[staged], offer.mutable_policy());
  return offer;
}

size_t PolicyOverride::FollowUpload(LocalTime now) {
  const auto upload = context_.database->tables().cluster.staged_policy();
  if (upload == nullptr) return 0;
  const bool is_own = upload->upload_id() == context_.options.policy_override->file_hash;
  const std::pair seen(upload->upload_id(), upload->chunks().size());
  if (std::exchange(last_seen_, seen) != seen) {
    offer_at_ = is_own ? now : now + kOtherUploadPauseMs * kNanosPerMilli;
  }
  return is_own ? seen.second : 0;
}

void PolicyOverride::Finish() {
  is_pending_ = false;
  const state::SetPolicy& own = *context_.options.policy_override;
  const state::StoredPolicy& current = *context_.database->policy()->content;
  const bool is_in_force = chunks_.empty()
                               ? current.fits_level_2() && current.DecodeAll() == own.policy
                               : current.upload_id() == own.file_hash;
  context_.outbox.Warn(
      has_tried_ && is_in_force
          ? "--policy-override is the cluster's policy now; remove the flag before the next start"
          : "--policy-override is ignored: this file was used before. To use it again, change a "
            "comment in it");
}

}  // namespace lockd::node
