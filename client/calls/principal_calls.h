// The calls about principals, for lockctl: who the client is, what each principal uses, and ending
// all sessions of one.
//
// Threading: as for the calls of Client.
#ifndef LOCKD_CLIENT_CALLS_PRINCIPAL_CALLS_H_
#define LOCKD_CLIENT_CALLS_PRINCIPAL_CALLS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/options.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/view/records.h"

namespace lockd {

struct UsageRecord {
  struct Quota {
    std::string name;  // the key in a policy file
    uint64_t used = 0;
    std::optional<uint64_t> limit;
    uint64_t refusals = 0;
  };
  std::string principal;
  NodeId node_id;  // the node that counted the connections, requests and refusals
  std::vector<Quota> quotas;
};

struct IdentityRecord {
  struct Right {
    std::string verb;
    std::vector<std::string> names;  // prefixes; none for a verb that applies to the cluster
    uint64_t names_omitted = 0;
  };
  std::string authentication;  // "none", "certificate", "token", "unknown_token" or "other"
  bool tls = false;
  std::string address;
  bool has_policy = false;
  std::vector<Right> rights;
  UsageRecord usage;
};

using OnSessionEnded = std::function<void(SessionId, const EndSessionRecord&)>;

namespace internal {
struct EndSessionsOfCall;
struct ListUsageCall;
struct PeekLockCall;
struct WhoAmICall;
}  // namespace internal

// void(absl::StatusOr<IdentityRecord>). Needs no right.
template <typename CompletionToken>
auto WhoAmI(Client& client, ReadOptions options, CompletionToken&& token) {
  return client.InitiateCall<internal::WhoAmICall, absl::StatusOr<IdentityRecord>>(token, options);
}

// void(absl::StatusOr<std::vector<UsageRecord>>). Returns the usage of `principal` or, if that is
// empty, of all principals that the client may see. The timeout applies to each page.
template <typename CompletionToken>
auto ListUsage(Client& client, std::string principal, ReadOptions options,
               CompletionToken&& token) {
  return client.InitiateCall<internal::ListUsageCall, absl::StatusOr<std::vector<UsageRecord>>>(
      token, std::move(principal), options);
}

// void(absl::StatusOr<LockRecord>). Like Client::GetLock at the leader, for a read that the user
// has not asked for. If the client may not read the lock, the audit log records no denial.
template <typename CompletionToken>
auto PeekLock(Client& client, std::string name, ReadOptions options, CompletionToken&& token) {
  return client.InitiateCall<internal::PeekLockCall, absl::StatusOr<LockRecord>>(
      token, std::move(name), options);
}

// void(absl::Status). Ends the current sessions of `principal`, and calls `on_ended` on the loop
// for each. The timeout applies to each session.
template <typename CompletionToken>
auto EndSessionsOf(Client& client, std::string principal, EndSessionOptions options,
                   OnSessionEnded on_ended, CompletionToken&& token) {
  return client.InitiateCall<internal::EndSessionsOfCall, absl::Status>(
      token, std::move(principal), std::move(options), std::move(on_ended));
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_PRINCIPAL_CALLS_H_
