// The calls behind lockctl acquire, renew and release, for a lease in either form (protocol/lease.h).
// Unlike Client::ResumeSession, they leave the session's secret unchanged, so any number of
// processes may use a lease, even at the same time. None of them opens a session.
//
// Each call fails with FailedPrecondition if the endpoints belong to another cluster than the
// lease names. No message contains the lease.
//
// Threading: as for the calls of Client.
#ifndef LOCKD_CLIENT_CALLS_LEASE_CALLS_H_
#define LOCKD_CLIENT_CALLS_LEASE_CALLS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/base/hold_end.h"
#include "protocol/base/ids.h"

namespace lockd {

struct LeaseRecord {
  std::string text;  // secret
  SessionId session_id;
  std::chrono::milliseconds ttl{0};
  // A handle of the HTTP API has none of the following, so its `claims` are empty.
  std::vector<Claim> claims;  // sorted by name
  FencingToken token;
  FencingToken fence_floor;
  HoldEnd previous = HoldEnd::kReleased;
};

// Returns nullopt if the text is damaged, or if its session is not a lease.
[[nodiscard]] std::optional<LeaseRecord> LeaseOfText(std::string text);

// kUnused means that no work was done under the lease, so AcquireOptions::at_least does not apply.
enum class LeaseUse : uint8_t { kUsed, kUnused };

namespace internal {
struct ProbeLeaseCall;
struct ReleaseLeaseCall;
struct RenewLeaseCall;
}  // namespace internal

// void(absl::StatusOr<BootClock::time_point>). Returns the time until which the lock is certainly
// held. Fails with NotFound and the reason if the lease is lost. The call does not confirm a
// revocation, because the work may still be running.
template <typename CompletionToken>
auto RenewLease(Client& client, const LeaseRecord& lease, ReadOptions options,
                CompletionToken&& token) {
  return client.InitiateCall<internal::RenewLeaseCall, absl::StatusOr<BootClock::time_point>>(
      token, lease.text, options);
}

// void(absl::Status). Closes the session, which also confirms a revocation. Fails with NotFound and
// the reason if the lease was lost before the call.
template <typename CompletionToken>
auto ReleaseLease(Client& client, const LeaseRecord& lease, LeaseUse use, ReadOptions options,
                  CompletionToken&& token) {
  return client.InitiateCall<internal::ReleaseLeaseCall, absl::Status>(token, lease.text, use,
                                                                       options);
}

// void(absl::StatusOr<bool>). Returns false if the lease is certainly lost, and does not renew it.
// A client that may not read the lock learns of a loss only when the session has ended.
template <typename CompletionToken>
auto MayLeaseBeHeld(Client& client, const LeaseRecord& lease, ReadOptions options,
                    CompletionToken&& token) {
  return client.InitiateCall<internal::ProbeLeaseCall, absl::StatusOr<bool>>(token, lease.text,
                                                                             options);
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_LEASE_CALLS_H_
