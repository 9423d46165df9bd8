#include "server/node/access/caller.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace lockd::node {

// If a client presents an access token, its certificate is ignored, even while the cluster has no
// policy and the token therefore identifies no principal. The sessions that the client opens in
// that time are anonymous, so it can still attach to them after a policy has assigned the token to
// a principal.
Caller::Caller(std::shared_ptr<const state::PolicyRecord> policy, const Credentials& credentials,
               RightsCache* cache)
    : policy_(std::move(policy)) {
  if (!credentials.token_sha256.empty()) {
    const std::vector<Policy::Token>& tokens = policy_->policy.tokens;
    const auto known = std::find_if(tokens.begin(), tokens.end(), [&](const Policy::Token& token) {
      return token.sha256 == credentials.token_sha256;
    });
    if (known != tokens.end()) principal_ = known->principal;
    has_unknown_token_ = known == tokens.end() && !policy_->policy.is_none();
  } else if (credentials.certificate_name.size() <= kPrincipalBytesMax) {
    principal_ = credentials.certificate_name;
  }
  if (principal_ == kAnonymous) principal_.clear();
  if (!has_unknown_token_) rights_ = cache->Get(policy_, name());
}

const Rights& Caller::rights() const {
  static const Rights none;
  return rights_ != nullptr ? *rights_ : none;
}

absl::string_view Caller::name() const {
  if (has_unknown_token_) return "a client with an unknown token";
  return principal_.empty() ? kAnonymous : principal_;
}

}  // namespace lockd::node
