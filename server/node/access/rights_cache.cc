#include "server/node/access/rights_cache.h"

#include <utility>

namespace lockd::node {

std::shared_ptr<const Rights> RightsCache::Get(
    const std::shared_ptr<const state::PolicyRecord>& policy, absl::string_view principal) {
  if (policy != policy_) {
    rights_.clear();
    policy_ = policy;
  }
  std::vector<bool> applies;
  applies.reserve(policy->policy.rules.size());
  for (const Policy::Rule& rule : policy->policy.rules) {
    applies.push_back(AppliesTo(rule, principal));
  }
  std::shared_ptr<const Rights>& rights = rights_[std::move(applies)];
  if (rights == nullptr) rights = std::make_shared<Rights>(policy->policy, principal);
  return rights;
}

}  // namespace lockd::node
