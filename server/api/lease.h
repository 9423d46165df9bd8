// The requests for leases (protocol/lease.h). The API keeps no state about a lease: its handle has
// all that any node needs to attach the session.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_LEASE_H_
#define LOCKD_SERVER_API_LEASE_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/client_messages.h"
#include "protocol/lease.h"

namespace lockd::api {

struct LeaseRequest {
  pb::AcquireRequest acquire{};  // without its mutation
  int64_t ttl_ms = 10'000;
  std::string owner = "http";
  std::string secret{};           // empty if the request is not idempotent
  int64_t confirm_within_ms = 0;  // 0, or less than `ttl_ms`
  int64_t poll_ms = 0;            // if not 0, a longer wait takes several requests

  [[nodiscard]] int64_t unconfirmed_ttl_ms() const {
    return confirm_within_ms != 0 ? confirm_within_ms : ttl_ms;
  }
};

// Returns the nonce for the session of a request with a secret. It differs if the principal or any
// field differs, so that a retry finds its lease and no other request does. The exceptions are
// `wait_ms` and `poll_ms`, which a retry may change. All versions of lockd must return the
// same nonce, because a retry may reach a node of another version.
[[nodiscard]] std::string DeriveNonce(absl::string_view principal, const LeaseRequest& request);

// A renewal or a release.
struct HandleRequest {
  LeaseHandle lease{};
  bool is_unused = false;  // no work was done under the lease
  bool is_lost = false;    // the caller had counted it as lost
  bool fits_ttl = true;    // `ttl_ms` is absent, or a number up to the lease's own
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_LEASE_H_
