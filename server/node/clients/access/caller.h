// Caller: the principal and the rights of a client under one policy.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_CALLER_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_CALLER_H_

#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "server/node/credentials.h"
#include "server/state/types.h"

namespace lockd::node {

class Caller {
 public:
  Caller() = default;  // has no rights
  Caller(std::shared_ptr<const state::PolicyRecord> policy, const Credentials& credentials,
         const state::Settings& settings);

  [[nodiscard]] bool IsUnder(const std::shared_ptr<const state::PolicyRecord>& policy) const {
    return policy_ == policy;
  }
  // Returns the principal as sessions store it: empty for an anonymous client or an unknown token.
  [[nodiscard]] const std::string& principal() const { return principal_; }
  // Returns a human-readable name for messages and logs.
  [[nodiscard]] absl::string_view name() const;
  [[nodiscard]] bool has_unknown_token() const { return has_unknown_token_; }
  [[nodiscard]] const Rights& rights() const { return rights_; }

 private:
  std::shared_ptr<const state::PolicyRecord> policy_;  // `rights_` point into it
  std::string principal_;
  bool has_unknown_token_ = false;
  Rights rights_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_CALLER_H_
