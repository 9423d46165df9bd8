#include "server/api/lease.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"
#include "protocol/tls/token.h"

namespace lockd::api {
namespace {

// The length keeps the text of one field from passing for that of the next.
void AppendField(absl::string_view text, std::string* to) {
  absl::StrAppend(to, text.size(), ":", text);
}

template <typename Claim>
std::string TextOfClaim(const Claim& claim) {
  std::string text;
  AppendField(claim.name(), &text);
  absl::StrAppend(&text, static_cast<int>(claim.mode()), ",", claim.permits(), ",", claim.of(),
                  ",");
  return text;
}

}  // namespace

std::string DeriveNonce(absl::string_view principal, const LeaseRequest& request) {
  const pb::AcquireRequest& acquire = request.acquire;
  std::string text =
      absl::StrCat("lockd lease,", request.ttl_ms, ",", acquire.lock_delay_ms(), ",");
  AppendField(principal, &text);
  AppendField(request.secret, &text);
  AppendField(request.owner, &text);
  AppendField(acquire.value(), &text);
  std::vector<std::string> claims = {TextOfClaim(acquire)};
  for (const pb::Claim& claim : acquire.also()) claims.push_back(TextOfClaim(claim));
  std::sort(claims.begin(), claims.end());  // Their order means nothing.
  for (const std::string& claim : claims) text += claim;
  // Without these options the text is shorter, because stored leases have such nonces.
  if (request.confirm_within_ms != 0 || acquire.at_least_ms() != 0 || acquire.max_hold_ms() != 0) {
    absl::StrAppend(&text, ";", request.confirm_within_ms, ",", acquire.at_least_ms(), ",",
                    acquire.max_hold_ms());
  }
  return tls::Sha256(text).substr(0, kNonceBytes);
}

}  // namespace lockd::api
