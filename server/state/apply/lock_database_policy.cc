// The policy in LockDatabase. Apply keeps it and counts its quotas. Who may ask for what is decided
// before a command is proposed (server/node/access/gate.h).

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "server/state/fields.h"
#include "server/state/lock_database.h"

namespace lockd::state {

CommandResult LockDatabase::Apply(const SetPolicy& command) {
  std::vector<uint64_t> used = policy_->used_overrides;
  if (command.file_hash != 0) {
    if (IsOverrideUsed(command.file_hash)) return Refused(Refusal::kInvalid);
    if (used.size() == kUsedOverridesMax) used.erase(used.begin());
    used.push_back(command.file_hash);
  }
  AdoptPolicy({command.policy, policy_->version + 1, std::move(used)});
  return {};
}

void LockDatabase::AdoptPolicy(PolicyRecord record) {
  policy_ = std::make_shared<PolicyRecord>(std::move(record));
  Hasher hasher(DigestTag::kPolicy);
  PolicyRecordFields(hasher, *policy_);
  policy_digest_ = hasher.Finish();
}

bool LockDatabase::IsOverrideUsed(uint64_t file_hash) const {
  const std::vector<uint64_t>& used = policy_->used_overrides;
  return std::find(used.begin(), used.end(), file_hash) != used.end();
}

bool LockDatabase::HasAllItsSessions(const std::string& principal) const {
  const auto known = sessions_.accounts().find(principal);
  const Account fresh{};
  const Account& account = known == sessions_.accounts().end() ? fresh : known->second;
  return account.usage.sessions >= account.LimitsUnder(*policy_, principal).sessions;
}

absl::string_view LockDatabase::PrincipalOf(SessionId session) const {
  const uint32_t slot = sessions_.Find(session);
  if (slot == kNoRecord) return {};
  return *sessions_[slot].principal;
}

bool LockDatabase::HasReply(SessionId session, Sequence sequence) const {
  const uint32_t slot = sessions_.Find(session);
  return slot != kNoRecord && sessions_[slot].replies.Find(sequence) != nullptr;
}

}  // namespace lockd::state
