// Caller: who a client is under one policy, and what it may do.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_CALLER_H_
#define LOCKD_SERVER_NODE_ACCESS_CALLER_H_

#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "server/node/access/credentials.h"
#include "server/node/access/rights_cache.h"
#include "server/state/types.h"

namespace lockd::node {

class Caller {
 public:
  Caller() = default;  // nobody, who may do nothing
  Caller(std::shared_ptr<const state::PolicyRecord> policy, const Credentials& credentials,
         RightsCache* cache);

  [[nodiscard]] bool IsUnder(const std::shared_ptr<const state::PolicyRecord>& policy) const {
    return policy_ == policy;
  }
  // As sessions have it: empty if it is anonymous, or its token is not known.
  [[nodiscard]] const std::string& principal() const { return principal_; }
  // For people.
  [[nodiscard]] absl::string_view name() const;
  [[nodiscard]] const Rights& rights() const;

 private:
  std::shared_ptr<const state::PolicyRecord> policy_;  // `rights_` point into it
  std::string principal_;
  bool has_unknown_token_ = false;
  std::shared_ptr<const Rights> rights_;  // null if the caller may do nothing
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_CALLER_H_
