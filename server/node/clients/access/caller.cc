#include "server/node/clients/access/caller.h"

#include <optional>
#include <utility>

#include "server/state/tables/stored_policy.h"

namespace lockd::node {

// If a client presents an access token, its certificate is ignored, even while the cluster has no
// policy and the token therefore identifies no principal. The sessions that the client opens in
// that time are anonymous, so it can still attach to them after a policy has assigned the token to
// a principal.
Caller::Caller(std::shared_ptr<const state::PolicyRecord> policy, const Credentials& credentials,
               const state::Settings& settings)
    : policy_(std::move(policy)) {
  const PolicyIndex& index = policy_->content->index();
  const bool is_modern = settings.modern_principals != 0 && !credentials.modern_name.empty();
  const std::string& certified = is_modern ? credentials.modern_name : credentials.certificate_name;
  if (!credentials.token_sha256.empty()) {
    const std::optional<absl::string_view> known = index.FindToken(credentials.token_sha256);
    if (known) principal_ = std::string(*known);
    has_unknown_token_ = !known && index.has_rules();
  } else if (certified.size() <= kPrincipalBytesMax) {
    principal_ = certified;
  }
  if (principal_ == kAnonymous) principal_.clear();
  if (!has_unknown_token_) rights_ = index.RightsOf(name());
}

absl::string_view Caller::name() const {
  if (has_unknown_token_) return "a client with an unknown token";
  return principal_.empty() ? kAnonymous : principal_;
}

}  // namespace lockd::node
