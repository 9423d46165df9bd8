// Gate: checks requests against the access policy. The router passes every request through it
// before any other part of the node sees the request.
//
//   request ──► required right (needs.h) ──► allowed: handled; the journal waits for the reply
//                                        └─► denied: refused, counted and audited
//
// A denial depends on the request, the policy and the session that the request names. It never
// depends on the state of the locks, so it reveals nothing about them. Each node uses the policy
// that it has applied. A request whose reply is deferred is checked again with Allows(), so a reply
// never reveals state under a policy that is older than that state.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_GATE_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_GATE_H_

#include <optional>
#include <type_traits>

#include "protocol/lock.pb.h"
#include "server/node/clients/access/needs.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"

namespace lockd::node {

class Gate {
 public:
  // Both arguments must outlive this object.
  Gate(NodeContext& context, ClientLinks& links) : context_(context), links_(links) {}

  // Returns true if the request may proceed. Otherwise, replies with an error and returns false.
  template <typename Request>
  [[nodiscard]] bool Admits(const FrameView& frame, RequestRef* request, Request* wire) {
    absl::string_view trace_id = links_.TraceIdOf(request->connection);
    std::optional<Need> unmet;
    if (context_.database->has_policy()) unmet = Unmet(*request, NeedOf(*wire));
    if constexpr (std::is_same_v<Request, pb::AcquireRequest>) {
      if (!wire->trace_id().empty()) trace_id = wire->trace_id();
      if (context_.database->has_policy() && !unmet) unmet = Examine(request, wire);
    } else if constexpr (std::is_same_v<Request, pb::OpenSessionRequest>) {
      if (context_.database->has_policy() && !unmet) unmet = Examine(request, wire);
      if (!wire->acquire().trace_id().empty()) trace_id = wire->acquire().trace_id();
    }
    if (!unmet && trace_id.empty() && !Journal::IsAudited(request->opcode)) return true;
    return Record(frame, request, *wire, trace_id, unmet);
  }
  // Checks a request again before its deferred reply. If it is denied, replies and returns false.
  [[nodiscard]] bool Allows(const RequestRef& request, const Need& need);

 private:
  [[nodiscard]] std::optional<Need> Unmet(const RequestRef& request, const Need& need) const;
  // Returns the need for the first name that the caller may not lock. Returns nullopt if it may
  // lock them all, or if the request is a retry whose outcome is already stored. Also removes the
  // holds of other principals from `waited_for_by`, and sets `hides_queue` if the caller may not
  // read one of the names.
  [[nodiscard]] std::optional<Need> Examine(RequestRef* request, pb::AcquireRequest* wire) const;
  // The same for the acquire of an open. If that is denied and the session exists, removes it from
  // the open instead. The client then sends it separately, which may be a retry.
  [[nodiscard]] std::optional<Need> Examine(RequestRef* request,
                                            pb::OpenSessionRequest* wire) const;
  // The slow path of Admits(), for requests that are denied, traced or audited.
  [[nodiscard]] bool Record(const FrameView& frame, RequestRef* request,
                            const google::protobuf::Message& wire, absl::string_view trace_id,
                            const std::optional<Need>& unmet);
  void Deny(const RequestRef& request, const Need& need, absl::string_view trace_id);
  [[nodiscard]] Fields WhoAsks(const RequestRef& request, absl::string_view trace_id) const;

  NodeContext& context_;
  ClientLinks& links_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_GATE_H_
