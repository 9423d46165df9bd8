// Tenants: what this node knows about each principal's use of its quotas. It counts connections,
// requests and refusals, and writes the messages and audit lines for refusals.
//
// None of this is replicated. The usage of sessions, locks, waiters and values is in the state
// (state/tables/accounts.h).
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_TENANTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_TENANTS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "server/node/clients/access/journal.h"
#include "server/node/clients/access/request_rate.h"
#include "server/node/context.h"
#include "server/node/types.h"
#include "server/state/types.h"

namespace lockd::node {

// In the order of kQuotaKeys.
enum class Quota : uint8_t { kSessions, kLocks, kWaiters, kConnections, kRequests, kValueBytes };
[[nodiscard]] constexpr const QuotaKey& KeyOf(Quota quota) {
  return kQuotaKeys[static_cast<size_t>(quota)];
}
static_assert(KeyOf(Quota::kConnections).limit == &QuotaLimits::connections &&
              KeyOf(Quota::kRequests).limit == &QuotaLimits::requests_per_s &&
              &KeyOf(Quota::kValueBytes) == &kQuotaKeys.back());

// Returns the name by which replies refer to a quota, such as "quota.locks".
[[nodiscard]] std::string LimitNameOf(Quota quota);
// Returns nullopt if `limit_name` names a limit of the cluster instead of a quota.
[[nodiscard]] std::optional<Quota> FindQuota(absl::string_view limit_name);

struct Tenant {
  struct Refusals {
    uint64_t count = 0;
    uint64_t audited = 0;  // the value of `count` at the last audit line
    LocalTime audit_at;    // the earliest time for the next line
  };

  [[nodiscard]] absl::string_view name() const {
    return principal.empty() ? kAnonymous : principal;
  }

  std::string principal;           // empty for anonymous clients
  uint64_t connections = 0;        // within the quota
  uint64_t standbys = 0;           // parked connections and spares
  std::list<ConnectionId> excess;  // connections above the quota (quota_gate.h)
  RequestRate rate;
  std::array<Refusals, kQuotaKeys.size()> refusals;

  // Only Tenants uses these.
  QuotaLimits limits;
  std::weak_ptr<const state::PolicyRecord> limits_from;
  std::optional<std::list<Tenant*>::iterator> idle_place;
};

class Tenants {
 public:
  // A principal without connections is remembered, so that reconnecting resets neither its rate nor
  // its counts. Above this number, the principal that has been idle longest is forgotten.
  static constexpr size_t kIdleMax = 10'000;
  // Each quota of a principal causes at most one audit line in this time.
  static constexpr int64_t kAuditPauseMs = 10'000;

  // Both arguments must outlive this object.
  Tenants(NodeContext& context, Journal& journal) : context_(context), journal_(journal) {}

  // Returns the principal's record, and creates it if necessary. The record stays valid while it
  // has connections, and otherwise until the next call.
  [[nodiscard]] Tenant& Of(absl::string_view principal);
  // Call after changing the connections of `tenant`.
  void OnConnectionsChanged(Tenant& tenant);
  [[nodiscard]] const std::map<std::string, Tenant>& all() const { return tenants_; }

  [[nodiscard]] uint64_t SessionsOf(const Tenant& tenant) const {
    return context_.database->UsageOf(tenant.principal).sessions;
  }
  // Returns the quotas under the current policy.
  [[nodiscard]] const QuotaLimits& LimitsOf(Tenant& tenant) const;
  // Returns the message for a refusal, which names the principal, the quota and its value.
  [[nodiscard]] std::string Describe(Tenant& tenant, Quota quota) const;
  // Counts and audits a refusal.
  void OnRefused(Tenant& tenant, Quota quota);

 private:
  NodeContext& context_;
  Journal& journal_;
  std::map<std::string, Tenant> tenants_;
  std::list<Tenant*> idle_;  // oldest first
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_TENANTS_H_
