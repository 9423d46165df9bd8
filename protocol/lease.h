// A lease is a session with one hold and no disconnect grace, which no process keeps alive. The
// HTTP API and lockctl share its text forms, its requests and the rules for its loss.
//
//   lease_<hex>            a *handle*, from the HTTP API: session id, nonce, TTL, then the time of
//                          the grant and the maximum hold if there is one, and a CRC-32C
//   lockd-lease:<ticket>   from lockctl: a session ticket, which also names the cluster and locks
//
// An attach renews and confirms a lease. An attach and a close release it.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_LEASE_H_
#define LOCKD_PROTOCOL_LEASE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/client_messages.h"

namespace lockd {

// The prefixes let secret scanners recognize a lease.
inline constexpr char kHandlePrefix[] = "lease_";
inline constexpr char kLeasePrefix[] = "lockd-lease:";

// The only sequence numbers that the HTTP API uses before it returns a handle.
inline constexpr uint64_t kHandleAcquireSequence = 1;
inline constexpr uint64_t kHandleCancelSequence = 2;

// All that is needed to renew and release a lease.
struct LeaseHandle {
  uint64_t session_id = 0;  // distinguishes successive leases with the same nonce
  std::string nonce{};
  int64_t ttl_ms = 0;
  int64_t granted_time_ms = 0;  // cluster time; only used with a maximum hold
  int64_t max_hold_ms = 0;      // 0: none
  uint64_t last_sequence = kHandleCancelSequence;

  friend bool operator==(const LeaseHandle&, const LeaseHandle&) = default;
};

[[nodiscard]] std::string FormatHandle(const LeaseHandle& lease);
// Returns nullopt if the text is malformed or its checksum is wrong.
[[nodiscard]] std::optional<LeaseHandle> ParseHandle(absl::string_view text);
// Accepts both forms, with white space around them. Sets `ticket` only if the text has one.
[[nodiscard]] std::optional<LeaseHandle> ParseLease(absl::string_view text,
                                                    client::pb::SessionTicket* ticket);

[[nodiscard]] client::pb::AttachSessionRequest AttachRequestFor(const LeaseHandle& lease);
[[nodiscard]] client::pb::CloseSessionRequest CloseRequestFor(const LeaseHandle& lease);
// Returns the request that cancels the acquire, or releases its hold as unused. Unlike after a
// close, `at_least` does not apply, and the next holder learns how the previous one ended.
[[nodiscard]] client::pb::ReconcileRequest GiveBackRequestFor(const LeaseHandle& lease);

// The state of the hold of a lease whose session lives.
enum class LeaseState : uint8_t {
  kHeld,
  kRevoked,
  // The maximum hold has passed, but not the cluster's margin. The session must stay open: a close
  // would be a release, without the lock-delay, and the next holder would not see "max_hold".
  kEnding,
  kEnded,
};

[[nodiscard]] LeaseState StateOfLease(const LeaseHandle& lease,
                                      const client::pb::AttachSessionReply& attached);
// Returns how long the caller may rely on the lease, counted from when it sent the renewal whose
// reply has `stamp`. Returns 0 after the maximum hold.
[[nodiscard]] int64_t LeaseValidMs(const LeaseHandle& lease, const client::pb::Stamp& stamp);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_LEASE_H_
