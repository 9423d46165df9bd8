#include "server/api/lease.h"

#include <algorithm>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/hex.h"
#include "protocol/limits.h"
#include "protocol/tls/token.h"

namespace lockd::api {
namespace {

// Lets secret scanners recognize a handle.
constexpr char kHandlePrefix[] = "lease_";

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
  return tls::Sha256(text).substr(0, kNonceBytes);
}

std::string FormatHandle(const LeaseHandle& handle) {
  std::string bytes;
  AppendLittle(bytes, handle.session_id);
  bytes += handle.nonce;
  AppendLittle(bytes, static_cast<uint64_t>(handle.ttl_ms));
  AppendLittle(bytes, Crc32c(bytes));
  return kHandlePrefix + absl::BytesToHexString(bytes);
}

std::optional<LeaseHandle> ParseHandle(absl::string_view text) {
  const std::string bytes = BytesFromHex(absl::StripPrefix(text, kHandlePrefix)).value_or("");
  ByteReader reader(bytes);
  LeaseHandle handle;
  handle.session_id = reader.U64();
  handle.nonce = std::string(reader.Bytes(kNonceBytes));
  handle.ttl_ms = static_cast<int64_t>(reader.U64());
  if (!reader.ok() || FormatHandle(handle) != text) return std::nullopt;
  return handle;
}

pb::AttachSessionRequest AttachRequestFor(const LeaseHandle& handle) {
  pb::AttachSessionRequest request;
  request.set_session_id(handle.session_id);
  request.set_nonce(handle.nonce);
  return request;
}

pb::CloseSessionRequest CloseRequestFor(const LeaseHandle& handle) {
  pb::CloseSessionRequest request;
  request.set_session_id(handle.session_id);
  return request;
}

}  // namespace lockd::api
