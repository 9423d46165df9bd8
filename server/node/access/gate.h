// Gate: the one place where requests meet the policy. The router shows it every request before any
// other part of the node sees it.
//
//   request ──► needs.h: what it needs ──► allowed: on to its part; the journal awaits the answer
//                                      └─► denied: answered, counted, audited
//
// A denial depends on the request and the policy only, never on what is locked. A node goes by the
// policy that it has applied. What is answered later than it was asked passes again (Allows), so
// that no state is ever shown under an older policy than its own.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_GATE_H_
#define LOCKD_SERVER_NODE_ACCESS_GATE_H_

#include <optional>
#include <type_traits>

#include "protocol/lock.pb.h"
#include "server/node/access/needs.h"
#include "server/node/context.h"
#include "server/node/requests/client_links.h"
#include "server/node/requests/pending_requests.h"

namespace lockd::node {

class Gate {
 public:
  // Both must outlive this.
  Gate(NodeContext& context, ClientLinks& links) : context_(context), links_(links) {}

  // False: it was answered here.
  template <typename Request>
  [[nodiscard]] bool Admits(const FrameView& frame, RequestRef* request, Request* wire) {
    absl::string_view trace_id = links_.TraceIdOf(request->connection);
    std::optional<Need> unmet;
    if (context_.database->has_policy()) unmet = Unmet(*request, NeedOf(*wire));
    if constexpr (std::is_same_v<Request, pb::AcquireRequest>) {
      if (!wire->trace_id().empty()) trace_id = wire->trace_id();
      if (context_.database->has_policy() && !unmet) unmet = Examine(request, wire);
    }
    if (!unmet && trace_id.empty() && !Journal::IsAudited(request->opcode)) return true;
    return Record(frame, request, *wire, trace_id, unmet);
  }
  // Before a late answer. False: it was answered here.
  [[nodiscard]] bool Allows(const RequestRef& request, const Need& need);

 private:
  [[nodiscard]] std::optional<Need> Unmet(const RequestRef& request, const Need& need) const;
  // The first name that may not be locked. Takes out of the request what is not its business.
  [[nodiscard]] std::optional<Need> Examine(RequestRef* request, pb::AcquireRequest* wire) const;
  // The rest of Admits, for the few requests that leave a line somewhere.
  [[nodiscard]] bool Record(const FrameView& frame, RequestRef* request,
                            const google::protobuf::Message& wire, absl::string_view trace_id,
                            const std::optional<Need>& unmet);
  void Deny(const RequestRef& request, const Need& need, absl::string_view trace_id);
  [[nodiscard]] Fields WhoAsks(const RequestRef& request, absl::string_view trace_id) const;

  NodeContext& context_;
  ClientLinks& links_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_GATE_H_
