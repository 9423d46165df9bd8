#include "server/node/clients/access/tree_claims.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/match.h"
#include "protocol/limits.h"

namespace lockd::node {

bool IsParentClaim(absl::string_view name, pb::LockMode mode, const pb::AcquireRequest& wire) {
  if (mode != pb::LOCK_MODE_INTENT_SHARED && mode != pb::LOCK_MODE_INTENT_EXCLUSIVE) return false;
  // The request is not validated yet, and the search is quadratic.
  if (static_cast<size_t>(wire.also_size()) >= kNamesMax) return false;
  const auto is_below = [name](absl::string_view other) {
    return other.size() > name.size() && other[name.size()] == '/' && absl::StartsWith(other, name);
  };
  return is_below(wire.name()) ||
         std::any_of(wire.also().begin(), wire.also().end(),
                     [&](const pb::Claim& claim) { return is_below(claim.name()); });
}

}  // namespace lockd::node
