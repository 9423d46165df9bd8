#include "server/node/clients/access/policy_changes.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/policy_wire.h"
#include "server/node/clients/access/caller.h"
#include "server/node/clients/access/journal.h"
#include "server/state/command.h"
#include "server/state/tables/stored_policy.h"

namespace lockd::node {
namespace {

size_t BytesOfPolicyIn(const state::Command& command) {
  if (const auto* set = std::get_if<state::SetPolicy>(&command)) return SizeOf(set->policy);
  const auto* stage = std::get_if<state::StagePolicy>(&command);
  return stage != nullptr ? SizeOf(stage->chunk) : kEmptyPolicyBytes;
}

// Indexing a policy is so much work that an entry has room for only a few chunks.
size_t WorkOfPolicyIn(const state::Command& command) {
  return 3 * BytesOfPolicyIn(command);
}

state::Command CommandOfOverride(const pb::PolicyOverride& wire) {
  if (wire.chunk_count() == 0) return state::SetPolicy{PolicyOf(wire.policy()), wire.file_hash()};
  if (wire.chunk_number() < wire.chunk_count()) {
    return state::StagePolicy{wire.file_hash(), wire.chunk_number(), PolicyOf(wire.policy())};
  }
  return state::CommitPolicy{wire.file_hash(), wire.chunk_count(), wire.file_hash()};
}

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
  has_tried_ = true;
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

void PolicyChanges::On(const RequestRef& request, const pb::SetPolicyRequest& wire) {
  if (!context_.is_serving) return links_.ReplyNotServing(request);
  if (wire.upload_id() == 0 && wire.chunk_count() == 0) {
    const state::Command command = state::SetPolicy{PolicyOf(wire.policy())};
    absl::Status status = Check(command);
    if (status.ok()) {
      const Policy& policy = std::get<state::SetPolicy>(command).policy;
      status = CheckEffect(request.connection, std::make_shared<state::StoredPolicy>(policy));
    }
    return Submit(request, command, status);
  }
  const state::CommitPolicy commit{wire.upload_id(), wire.chunk_count()};
  const state::ClusterMetadata& cluster = context_.database->tables().cluster;
  absl::Status status = wire.has_policy()
                            ? absl::InvalidArgumentError("set either policy or upload_id, not both")
                            : Check(commit);
  if (status.ok() && !cluster.IsRepeat(commit)) {
    status = CheckEffect(request.connection, cluster.staged_policy());
  }
  Submit(request, commit, status);
}

void PolicyChanges::On(const RequestRef& request, const pb::StagePolicyRequest& wire) {
  if (!context_.is_serving) return links_.ReplyNotServing(request);
  const state::Command command =
      state::StagePolicy{wire.upload_id(), wire.number(), PolicyOf(wire.chunk())};
  Submit(request, command, Check(command));
}

absl::Status PolicyChanges::Check(const state::Command& command) const {
  const state::ClusterMetadata& cluster = context_.database->tables().cluster;
  absl::Status valid = state::ValidateCommand(command, cluster.settings(), cluster.feature_level());
  if (!valid.ok()) return valid;
  if (const auto* stage = std::get_if<state::StagePolicy>(&command)) {
    return cluster.CheckUpload(*stage);
  }
  const auto* commit = std::get_if<state::CommitPolicy>(&command);
  return commit != nullptr ? cluster.CheckUpload(*commit) : valid;
}

void PolicyChanges::Submit(const RequestRef& request, const state::Command& command,
                           const absl::Status& status) {
  if (!status.ok()) {
    return links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, status.message());
  }
  commands_.Submit(request, command, BytesOfPolicyIn(command), Admission::kWindDown,
                   WorkOfPolicyIn(command));
}

absl::Status PolicyChanges::CheckEffect(ConnectionId author,
                                        std::shared_ptr<const state::StoredPolicy> policy) const {
  if (!policy->index().has_rules()) return absl::OkStatus();
  if (const NodeId open = peer_links_.FirstWithout(kPeerFeatureOnlyTls); !open.is_zero()) {
    return absl::InvalidArgumentError(
        absl::StrCat("a policy needs TLS on all nodes, and node ", open,
                     " accepts plain connections: start it with --certificate, --key and "
                     "--authority, and without --tls optional"));
  }
  // Only the first policy requires all nodes to be up. Revoking a right must not wait for a node.
  for (const state::Member& peer : formation_.peers()) {
    if (context_.database->has_policy() || peer_links_.IsLinked(peer.node_id)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "the first policy needs all nodes up, to verify that they require TLS, but node ",
        peer.node_id, " is unreachable"));
  }
  const Caller then(
      std::make_shared<state::PolicyRecord>(state::PolicyRecord{std::move(policy), 0, {}}),
      links_.CredentialsOf(author), context_.database->settings());
  if (then.rights().Allow(Verb::kPolicy)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("this policy would lock you out: under it, ", then.name(),
                   " could not set the next one. Add a rule with may = [\"policy\"] for yourself"));
}

// ---- Overrides

void PolicyChanges::OfferOverride(LocalTime now) {
  std::optional<pb::PolicyOverride> offer = override_.NextOffer(now);
  if (!offer) return;
  const OverrideMessage message{.from = context_.options.node_id,
                                .to = context_.raft->leader_id(),
                                .wire = *std::move(offer)};
  if (message.to == message.from) {
    OnOverride(message);
  } else {
    peer_links_.Send(message);
  }
}

void PolicyChanges::OnOverride(const OverrideMessage& message) {
  const pb::PolicyOverride& wire = message.wire;
  const state::LockDatabase& database = *context_.database;
  const state::Command command = CommandOfOverride(wire);
  const bool is_in_flight = std::any_of(proposed_.begin(), proposed_.end(), [&](const auto& other) {
    return other.first == message.from || other.second.file_hash() == wire.file_hash();
  });
  if (!context_.is_serving || is_in_flight || wire.file_hash() == 0 ||
      database.IsOverrideUsed(wire.file_hash()) || !Check(command).ok()) {
    return;
  }
  if (const auto* stage = std::get_if<state::StagePolicy>(&command)) {
    if (database.tables().cluster.IsRepeat(*stage)) return;
    pb::StagePolicyRequest as_request;
    as_request.set_upload_id(stage->upload_id);
    as_request.set_number(stage->number);
    *as_request.mutable_chunk() = wire.policy();
    Audit("stage-policy", message.from, as_request, "unknown");
  } else {
    proposed_[message.from] = wire;
  }
  group_commit_.Add(command, BytesOfPolicyIn(command), Nobody{}, WorkOfPolicyIn(command));
}

void PolicyChanges::AuditOverrides() {
  const state::LockDatabase& database = *context_.database;
  std::erase_if(proposed_, [&](const auto& proposed) {
    const pb::PolicyOverride& wire = proposed.second;
    const bool is_done = database.IsOverrideUsed(wire.file_hash());
    // If another upload has replaced the chunks, the node has to offer them again.
    const bool is_possible = wire.chunk_count() == 0 || Check(CommandOfOverride(wire)).ok();
    if (!is_done && is_possible && context_.is_serving) return false;
    pb::SetPolicyRequest as_request;
    *as_request.mutable_policy() = wire.policy();
    if (wire.chunk_count() != 0) as_request.set_upload_id(wire.file_hash());
    as_request.set_chunk_count(wire.chunk_count());
    Audit("policy-override", proposed.first, as_request, is_done ? "done" : "unknown");
    return true;
  });
}

void PolicyChanges::Audit(absl::string_view event, NodeId author,
                          const google::protobuf::Message& request, absl::string_view result) {
  Fields fields = {{"principal", absl::StrCat("node ", author)}};
  AddMessageFields(request, &fields);
  fields.emplace_back("result", result);
  links_.journal().Audit(event, std::move(fields));
}

}  // namespace lockd::node
