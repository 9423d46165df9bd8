// UsageRequests: answers WhoAmI and ListUsage from this node's state and counters. The cost of a
// reply depends on neither the number of locks nor the number of principals.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_USAGE_REQUESTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_USAGE_REQUESTS_H_

#include <optional>
#include <string>

#include "protocol/lock.pb.h"
#include "server/node/clients/access/connection_quota.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"

namespace lockd::node {

class UsageRequests {
 public:
  static constexpr int kPrincipalsPerPage = 32;

  // All arguments must outlive this object.
  UsageRequests(const NodeContext& context, ClientLinks& links, Gate& gate, Tenants& tenants,
                ConnectionQuota& connections)
      : context_(context),
        links_(links),
        gate_(gate),
        tenants_(tenants),
        connections_(connections) {}

  void On(const RequestRef& request, const pb::WhoAmIRequest& wire);
  void On(const RequestRef& request, const pb::ListUsageRequest& wire);

 private:
  // Returns false, and replies, if the request needs the leader or the state is not loaded yet.
  [[nodiscard]] bool CanAnswer(const RequestRef& request, bool is_stale);
  // Returns the first principal at or after `from` that has a session or is known to this node.
  [[nodiscard]] std::optional<std::string> FirstPrincipalFrom(const std::string& from) const;
  void FillUsage(const std::string& principal, pb::PrincipalUsage* usage);

  const NodeContext& context_;
  ClientLinks& links_;
  Gate& gate_;
  Tenants& tenants_;
  ConnectionQuota& connections_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_USAGE_REQUESTS_H_
