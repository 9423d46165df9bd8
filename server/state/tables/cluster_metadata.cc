#include "server/state/tables/cluster_metadata.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "server/state/command.h"
#include "server/state/fields.h"
#include "server/state/members.h"

namespace lockd::state {
namespace {

// A replica that guessed the rules of an unknown level would diverge from the others.
void CheckLevelIsKnown(uint32_t feature_level) {
  LOCKD_CHECK(feature_level <= kFeatureLevelMax, "the cluster runs at feature level ",
              feature_level, ", this build knows levels up to ", kFeatureLevelMax,
              ": run a newer version of lockd");
}

// Checks that exactly `count` chunks of this upload are staged.
absl::Status CheckStaged(const StoredPolicy* staged, uint64_t upload_id, uint64_t count) {
  if (staged == nullptr || staged->upload_id() != upload_id) {
    return absl::InvalidArgumentError(kUploadInterrupted);
  }
  if (staged->chunks().size() == count) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("this upload has ", staged->chunks().size(), " chunks so far, not ", count));
}

}  // namespace

bool ClusterMetadata::IsOverrideUsed(uint64_t file_hash) const {
  const std::vector<uint64_t>& used = policy_->used_overrides;
  return std::find(used.begin(), used.end(), file_hash) != used.end();
}

absl::Status ClusterMetadata::CheckChange(const ChangeMembers& change) const {
  const absl::Status valid = ValidateCommand(change, settings_, feature_level_);
  return valid.ok() ? state::CheckChange(change, members_, last_node_id_) : valid;
}

CommandResult ClusterMetadata::Apply(const Bootstrap& command) {
  if (!id_.is_zero() || command.feature_level < feature_level_) return Refused(Refusal::kInvalid);
  CheckLevelIsKnown(command.feature_level);
  id_ = command.cluster_id;
  feature_level_ = command.feature_level;
  ReplaceSettings(command.settings);
  members_ = command.members;
  last_node_id_ = members_.back().node_id;
  return {};
}

CommandResult ClusterMetadata::Apply(const RegisterMember& command) {
  const Member& update = command.member;
  const auto known = std::find_if(members_.begin(), members_.end(), [&](const Member& member) {
    return member.node_id == update.node_id;
  });
  if (known == members_.end()) return Refused(Refusal::kInvalid);
  // A new incarnation of the same node id has lost the log that the old one promised to keep.
  const bool is_new = !known->incarnation.is_zero() && known->incarnation != update.incarnation;
  if (is_new) return Refused(Refusal::kInvalid);
  known->incarnation = update.incarnation;
  if (!update.peer_address.empty()) known->peer_address = update.peer_address;
  if (!update.client_address.empty()) known->client_address = update.client_address;
  return {};
}

CommandResult ClusterMetadata::Apply(const SetSettings& command) {
  ReplaceSettings(command.settings);
  return {};
}

void ClusterMetadata::ReplaceSettings(const Settings& settings) {
  // A node identifies its clients again when the record is another object.
  if (settings.modern_principals != settings_.modern_principals) {
    policy_ = std::make_shared<PolicyRecord>(*policy_);
  }
  settings_ = settings;
}

CommandResult ClusterMetadata::Apply(const SetFeatureLevel& command) {
  if (command.feature_level < feature_level_) return Refused(Refusal::kInvalid);
  CheckLevelIsKnown(command.feature_level);
  feature_level_ = command.feature_level;
  return {};
}

CommandResult ClusterMetadata::Apply(const ChangeMembers& command) {
  if (!state::CheckChange(command, members_, last_node_id_).ok()) {
    return Refused(Refusal::kInvalid);
  }
  members_ = MembersAfter(command, members_);
  if (!command.added.empty()) last_node_id_ = command.added.back().node_id;
  return {};
}

CommandResult ClusterMetadata::Apply(const SetPolicy& command) {
  return ReplacePolicy(std::make_shared<StoredPolicy>(command.policy), command.file_hash);
}

bool ClusterMetadata::IsRepeat(const StagePolicy& command) const {
  return policy_->content->upload_id() == command.upload_id ||
         (IsStaging(command.upload_id) && command.number < staged_->chunks().size());
}

bool ClusterMetadata::IsRepeat(const CommitPolicy& command) const {
  return policy_->content->upload_id() == command.upload_id;
}

absl::Status ClusterMetadata::CheckUpload(const StagePolicy& command) const {
  if (IsRepeat(command)) return absl::OkStatus();
  if (command.number == 0) return StoredPolicy(command.upload_id).CheckChunk(command.chunk);
  const absl::Status staged = CheckStaged(staged_.get(), command.upload_id, command.number);
  return staged.ok() ? staged_->CheckChunk(command.chunk) : staged;
}

absl::Status ClusterMetadata::CheckUpload(const CommitPolicy& command) const {
  if (IsRepeat(command)) return absl::OkStatus();
  absl::Status staged = CheckStaged(staged_.get(), command.upload_id, command.chunk_count);
  if (!staged.ok() || staged_->index().has_rules()) return staged;
  return absl::InvalidArgumentError("quotas and tokens need at least one rule");
}

CommandResult ClusterMetadata::Apply(const StagePolicy& command) {
  if (!CheckUpload(command).ok()) return Refused(Refusal::kInvalid);
  if (IsRepeat(command)) return {};
  if (command.number == 0) staged_ = std::make_shared<StoredPolicy>(command.upload_id);
  staged_->Add(command.chunk);
  return {};
}

CommandResult ClusterMetadata::Apply(const CommitPolicy& command) {
  if (!CheckUpload(command).ok()) return Refused(Refusal::kInvalid);
  return IsRepeat(command) ? CommandResult{} : ReplacePolicy(staged_, command.file_hash);
}

CommandResult ClusterMetadata::ReplacePolicy(std::shared_ptr<const StoredPolicy> content,
                                             uint64_t file_hash) {
  std::vector<uint64_t> used = policy_->used_overrides;
  if (file_hash != 0) {
    if (IsOverrideUsed(file_hash)) return Refused(Refusal::kInvalid);
    if (used.size() == kUsedOverridesMax) used.erase(used.begin());
    used.push_back(file_hash);
  }
  RestorePolicy({std::move(content), policy_->version + 1, std::move(used)});
  return {};
}

void ClusterMetadata::ClearMembership() {
  id_ = ClusterId(0);
  members_.clear();
  last_node_id_ = NodeId(0);
}

void ClusterMetadata::Restore(ClusterId id, uint32_t feature_level, const Settings& settings,
                              NodeId last_node_id) {
  id_ = id;
  feature_level_ = feature_level;
  settings_ = settings;
  last_node_id_ = last_node_id;
}

void ClusterMetadata::RestoreMember(Member member) {
  // A version 1 snapshot does not store the highest node id.
  last_node_id_ = std::max(last_node_id_, member.node_id);
  members_.push_back(std::move(member));
}

void ClusterMetadata::RestorePolicy(PolicyRecord record) {
  policy_ = std::make_shared<PolicyRecord>(std::move(record));
  staged_.reset();
  const StoredPolicy& content = *policy_->content;
  has_policy_ = content.index().has_rules();
  const uint64_t upload_id = content.upload_id();
  Hasher hasher(upload_id == 0 ? DigestTag::kPolicy : DigestTag::kCommittedPolicy);
  if (upload_id == 0) {
    const Policy policy = content.DecodeChunk(0);
    PolicyRecordFields(hasher, policy, *policy_);
  } else {
    CommittedPolicyFields(hasher, upload_id, *policy_);
    hasher.Word(content.digest().high).Word(content.digest().low);
  }
  policy_digest_ = hasher.Finish();
}

void ClusterMetadata::AddTo(DigestSum* sum) const {
  sum->Add(policy_digest_);
  if (staged_ != nullptr) {
    const Digest& chunks = staged_->digest();
    sum->Add(Hasher(DigestTag::kStagedPolicy).Word(chunks.high).Word(chunks.low).Finish());
  }
  if (settings_.modern_principals != 0) sum->Add(Hasher(DigestTag::kModernPrincipals).Finish());
  for (const Member& member : members_) {
    sum->Add(Hasher(DigestTag::kMember)
                 .Word(member.node_id)
                 .Bytes(member.peer_address)
                 .Bytes(member.client_address)
                 .Word(member.incarnation)
                 .Finish());
  }
  // The highest node id and the roles are hashed only if the membership could not have come from
  // Bootstrap alone. All other states thus keep the digest that builds without ChangeMembers
  // compute.
  if (AreAsFounded(members_, last_node_id_)) return;
  sum->Add(Hasher(DigestTag::kLastNodeId).Word(last_node_id_).Finish());
  for (const Member& member : members_) {
    sum->Add(Hasher(DigestTag::kRole)
                 .Word(member.node_id)
                 .Word(uint64_t{static_cast<uint8_t>(member.role)})
                 .Finish());
  }
}

}  // namespace lockd::state
