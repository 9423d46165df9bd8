#include "protocol/lease.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/strip.h"
#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/hex.h"
#include "protocol/base/time.h"
#include "protocol/limits.h"
#include "protocol/ticket_text.h"

namespace lockd {
namespace {

constexpr size_t kShortHandleBytes = 8 + kNonceBytes + 8 + 4;

// Any caller can compute a checksum, so the numbers could otherwise overflow.
bool HasValidTimes(const LeaseHandle& lease) {
  return lease.ttl_ms > 0 && lease.ttl_ms <= kDurationMsMax && lease.granted_time_ms >= 0 &&
         lease.max_hold_ms >= 0 && lease.max_hold_ms <= kDurationMsMax;
}

int64_t HeldMs(const LeaseHandle& lease, const client::pb::Stamp& stamp) {
  return std::max(stamp.cluster_time_ms(), lease.granted_time_ms) - lease.granted_time_ms;
}

}  // namespace

// Only a lease with a maximum hold time has the longer form.
std::string FormatHandle(const LeaseHandle& lease) {
  std::string bytes;
  AppendLittle(bytes, lease.session_id);
  bytes += lease.nonce;
  AppendLittle(bytes, static_cast<uint64_t>(lease.ttl_ms));
  if (lease.max_hold_ms != 0) {
    AppendLittle(bytes, static_cast<uint64_t>(lease.granted_time_ms));
    AppendLittle(bytes, static_cast<uint64_t>(lease.max_hold_ms));
  }
  AppendLittle(bytes, Crc32c(bytes));
  return kHandlePrefix + absl::BytesToHexString(bytes);
}

std::optional<LeaseHandle> ParseHandle(absl::string_view text) {
  const std::string bytes = BytesFromHex(absl::StripPrefix(text, kHandlePrefix)).value_or("");
  ByteReader reader(bytes);
  LeaseHandle lease;
  lease.session_id = reader.U64();
  lease.nonce = std::string(reader.Bytes(kNonceBytes));
  lease.ttl_ms = static_cast<int64_t>(reader.U64());
  if (bytes.size() > kShortHandleBytes) {
    lease.granted_time_ms = static_cast<int64_t>(reader.U64());
    lease.max_hold_ms = static_cast<int64_t>(reader.U64());
  }
  if (!reader.ok() || !HasValidTimes(lease) || FormatHandle(lease) != text) return std::nullopt;
  return lease;
}

std::optional<LeaseHandle> ParseLease(absl::string_view text, client::pb::SessionTicket* ticket) {
  text = absl::StripAsciiWhitespace(text);
  if (!absl::ConsumePrefix(&text, kLeasePrefix)) return ParseHandle(text);
  if (!ReadTicketText(text, ticket) || ticket->holds_size() != 1 || ticket->grace_ms() != 0) {
    return std::nullopt;
  }
  LeaseHandle lease{.session_id = ticket->session_id(),
                    .nonce = ticket->nonce(),
                    .ttl_ms = ticket->ttl_ms(),
                    .granted_time_ms = ticket->holds(0).grant().granted_time_ms(),
                    .max_hold_ms = ticket->holds(0).request().max_hold_ms(),
                    .last_sequence = ticket->sequence()};
  if (!HasValidTimes(lease)) return std::nullopt;
  return lease;
}

client::pb::AttachSessionRequest AttachRequestFor(const LeaseHandle& lease) {
  client::pb::AttachSessionRequest request;
  request.set_session_id(lease.session_id);
  request.set_nonce(lease.nonce);
  return request;
}

client::pb::CloseSessionRequest CloseRequestFor(const LeaseHandle& lease) {
  client::pb::CloseSessionRequest request;
  request.set_session_id(lease.session_id);
  return request;
}

// The acknowledgement discards the stored grant in the same step, so that a retry of the acquire
// cannot report it.
client::pb::ReconcileRequest GiveBackRequestFor(const LeaseHandle& lease) {
  client::pb::ReconcileRequest request;
  request.mutable_mutation()->set_session_id(lease.session_id);
  request.mutable_mutation()->set_sequence(lease.last_sequence + 1);
  request.mutable_mutation()->set_acknowledged_through(lease.last_sequence);
  request.set_watermark(lease.last_sequence);
  return request;
}

LeaseState StateOfLease(const LeaseHandle& lease, const client::pb::AttachSessionReply& attached) {
  if (!attached.marks().revoked_acquire_ids().empty()) return LeaseState::kRevoked;
  if (LeaseValidMs(lease, attached.stamp()) > 0) return LeaseState::kHeld;
  return HeldMs(lease, attached.stamp()) < ServerDurationMs(lease.max_hold_ms) ? LeaseState::kEnding
                                                                               : LeaseState::kEnded;
}

// When the caller sent its request, cluster time was at most the stamp. The cluster's margin for the
// whole hold covers the drift during the rest of it.
int64_t LeaseValidMs(const LeaseHandle& lease, const client::pb::Stamp& stamp) {
  if (lease.max_hold_ms == 0) return lease.ttl_ms;
  return std::clamp<int64_t>(lease.max_hold_ms - HeldMs(lease, stamp), 0, lease.ttl_ms);
}

}  // namespace lockd
