#include "client/groups/members.h"

#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/groups/assignment.h"
#include "protocol/base/text.h"

namespace lockd::client {
namespace {

std::string Head(uint32_t shards) {
  return absl::StrCat("shards=", shards, " ");
}

}  // namespace

std::string MemberValue(uint32_t shards, const std::string& address) {
  return absl::StrCat(Head(shards), "address=", address);
}

std::string LeavingValue(uint32_t shards) {
  return absl::StrCat(Head(shards), "leaving");
}

absl::Status CheckAgreement(const std::string& lock, const std::vector<LockHolder>& holders,
                            uint32_t shards) {
  for (const LockHolder& holder : holders) {
    if (absl::StartsWith(holder.value, Head(shards))) continue;
    const absl::string_view theirs = absl::StripPrefix(holder.value, "shards=");
    return absl::FailedPreconditionError(absl::StrCat(
        "this process has ", shards, " shards, but ", QuoteForLog(holder.owner_id), " holds ",
        QuoteForLog(lock), " with ", QuoteForLog(theirs.substr(0, theirs.find(" "))),
        "; use the same number, or stop all members before you change it"));
  }
  return absl::OkStatus();
}

Share ShareOf(FencingToken member, const std::vector<LockHolder>& holders, uint32_t shards) {
  const std::string head = MemberValue(shards, "");
  std::vector<std::string> addresses;
  std::optional<size_t> own;
  for (const LockHolder& holder : holders) {
    if (holder.mode != LockMode::kShared || !absl::StartsWith(holder.value, head)) continue;
    if (holder.token == member) own = addresses.size();
    addresses.push_back(holder.value.substr(head.size()));
  }
  Share share{.is_mine = std::vector<bool>(shards),
              .has_others = addresses.size() > (own.has_value() ? 1U : 0U)};
  if (!own.has_value()) return share;
  const std::vector<size_t> owners = AssignShards(addresses, shards);
  for (uint32_t shard = 0; shard < shards; ++shard) share.is_mine[shard] = owners[shard] == *own;
  return share;
}

}  // namespace lockd::client
