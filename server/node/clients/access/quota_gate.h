// QuotaGate: refuses new work of a principal that is above its quota `requests_per_s`, or whose
// connection is above the quota `connections`. Requests pass it before the Gate, so the rate also
// limits how many denials a principal can write to the audit log.
//
// New work is an open, an acquire, a change of a value, a read or a watch. All other requests pass:
// they keep or give up locks, report the status, or let an operator repair the cluster.
//
// A refusal is immediate, so it delays no later request on the connection. An acquire or a change
// of a value gets the final result LIMIT instead of the error RESOURCE_EXHAUSTED. After that error,
// a client would keep the request in its window of sequence numbers and repeat it, and its releases
// would have to wait once the window was full. The refused request is not logged, which leaves a
// gap in the sequence numbers just as a denial does.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_QUOTA_GATE_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_QUOTA_GATE_H_

#include <cstdint>
#include <optional>

#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"
#include "server/node/clients/access/connection_quota.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/command_requests.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"

namespace lockd::node {

class QuotaGate {
 public:
  // All arguments must outlive this object.
  QuotaGate(const NodeContext& context, ClientLinks& links, Tenants& tenants,
            ConnectionQuota& connections, CommandRequests& commands)
      : context_(context),
        links_(links),
        tenants_(tenants),
        connections_(connections),
        commands_(commands) {}

  [[nodiscard]] static constexpr bool IsNewWork(Opcode opcode) {
    const bool is_read = opcode >= Opcode::kGetLock && opcode < Opcode::kTransferLeadership;
    return opcode == Opcode::kOpenSession || opcode == Opcode::kAcquire ||
           opcode == Opcode::kSetValue || (is_read && opcode != Opcode::kStatus);
  }

  // Returns true if the request may proceed. Otherwise, replies and returns false.
  template <typename Request>
  [[nodiscard]] bool Admits(const FrameView& frame, const RequestRef& request,
                            const Request& wire) {
    if (!context_.database->has_policy() || !IsNewWork(request.opcode)) return true;
    if constexpr (requires { wire.follows_unanswered(); }) {
      // The client of a session whose first open has taken effect may hold a lock.
      const bool is_retry = wire.follows_unanswered() && !wire.has_acquire();
      if (is_retry && context_.database->HasSessionWith(wire.nonce())) return true;
    }
    if constexpr (requires { wire.mutation(); }) {
      return AdmitsNewWork(frame, request, &wire.mutation());
    } else {
      return AdmitsNewWork(frame, request, nullptr);
    }
  }

  [[nodiscard]] LocalTime NextWakeup() const;

 private:
  struct Refusal {
    Quota quota;
    int64_t retry_after_ms;
  };

  [[nodiscard]] bool AdmitsNewWork(const FrameView& frame, const RequestRef& request,
                                   const pb::Mutation* mutation);
  // Counts the request, and returns the quota that it exceeds.
  [[nodiscard]] std::optional<Refusal> Charge(const ConnectionQuota::Standing& standing);
  void Refuse(const RequestRef& request, const pb::Mutation* mutation, Tenant& tenant,
              const Refusal& refusal);

  const NodeContext& context_;
  ClientLinks& links_;
  Tenants& tenants_;
  ConnectionQuota& connections_;
  CommandRequests& commands_;
  LocalTime refilling_until_;  // after this time, the buckets of all principals are full
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_QUOTA_GATE_H_
