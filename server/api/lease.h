// A lease is a session with one acquire and no disconnect grace. The API keeps no state about it:
// its handle has all that any node needs to attach the session.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_LEASE_H_
#define LOCKD_SERVER_API_LEASE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"

namespace lockd::api {

struct LeaseRequest {
  pb::AcquireRequest acquire{};  // without its mutation
  int64_t ttl_ms = 10'000;
  std::string owner = "http";
  std::string secret{};  // empty if the request is not idempotent
};

// Returns the nonce for the session of a request with a secret. It differs if the principal or any
// field differs, so that a retry finds its lease and no other request does. The exception is
// `wait_ms`, because a retry may send what remains of it. All versions of lockd must return the
// same nonce, because a retry may reach a node of another version.
[[nodiscard]] std::string DeriveNonce(absl::string_view principal, const LeaseRequest& request);

// The session id distinguishes successive leases with the same nonce.
struct LeaseHandle {
  uint64_t session_id = 0;
  std::string nonce{};
  int64_t ttl_ms = 0;  // for the response to a renewal

  friend bool operator==(const LeaseHandle&, const LeaseHandle&) = default;
};

[[nodiscard]] std::string FormatHandle(const LeaseHandle& handle);
// Returns nullopt if the text is malformed or its checksum is wrong.
[[nodiscard]] std::optional<LeaseHandle> ParseHandle(absl::string_view text);

[[nodiscard]] pb::AttachSessionRequest AttachRequestFor(const LeaseHandle& handle);
[[nodiscard]] pb::CloseSessionRequest CloseRequestFor(const LeaseHandle& handle);

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_LEASE_H_
