// RightsCache: shares the Rights of a policy among all connections to which the same rules apply.
//
// Constructing Rights sorts the prefixes of the rules. Without the cache, each connection would
// keep its own sorted copy, and would sort again after each change of the policy. The cache has at
// most one entry for each pattern in the rules' `who` lists, plus one for principals that no rule
// names.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_RIGHTS_CACHE_H_
#define LOCKD_SERVER_NODE_ACCESS_RIGHTS_CACHE_H_

#include <map>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "server/state/types.h"

namespace lockd::node {

class RightsCache {
 public:
  // Returns the rights of `principal`, which point into `policy`. If `policy` differs from that of
  // the previous call, the cache starts afresh.
  [[nodiscard]] std::shared_ptr<const Rights> Get(
      const std::shared_ptr<const state::PolicyRecord>& policy, absl::string_view principal);

 private:
  std::shared_ptr<const state::PolicyRecord> policy_;
  // The key has one flag for each rule of the policy: whether the rule names the principal.
  std::map<std::vector<bool>, std::shared_ptr<const Rights>> rights_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_RIGHTS_CACHE_H_
