// Journal: writes the audit log and the request traces.
//
// The audit log records operators' changes, denials, reached quotas, holds that ended without a
// release, and optionally grants and releases. A request with a trace id produces a line in the
// node's own log, unless it is a routine one such as a keep-alive, or kTracesPerSecondMax is
// exceeded. The line for a request is written when the node replies, so that it includes the result.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_JOURNAL_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_JOURNAL_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"
#include "server/node/clients/access/line_limit.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/types.h"

namespace lockd::node {

// Adds the fields of `message` that are set and on an allowlist. So secrets and lock values never
// reach a log, even if the protocol gains new fields.
void AddMessageFields(const google::protobuf::Message& message, Fields* fields);

class Journal {
 public:
  // Clients choose what is traced, so this limit keeps them from flooding the log.
  static constexpr int kTracesPerSecondMax = 100;

  // `context` must outlive this object.
  explicit Journal(NodeContext& context) : context_(context) {}

  // Returns true for operators' requests, except those that change nothing and reveal no locks.
  [[nodiscard]] static bool IsAudited(Opcode opcode) {
    return opcode >= Opcode::kTransferLeadership && opcode != Opcode::kGetSettings &&
           opcode != Opcode::kGetPolicy && opcode != Opcode::kGetPolicyChunk &&
           opcode != Opcode::kWhoAmI && opcode != Opcode::kListUsage;
  }

  struct RequestFlags {
    bool is_allowed = true;
    bool is_traced = false;
  };
  // If the request is to be audited or traced, starts its line and sets `request->journal_line`.
  void OnRequestReceived(RequestRef* request, const google::protobuf::Message& wire, Fields who,
                         RequestFlags flags);
  // These complete the line of a request. Call them even if the client has disconnected.
  void OnAnswer(const RequestRef& request, const google::protobuf::Message& reply);
  void OnError(const RequestRef& request, pb::ErrorCode code, absl::string_view message);
  // Audits the holds that an applied entry ended without a release and, at AuditLevel::kGrants, its
  // grants, conversions and releases. `changes` is encoded as in state/lock_changes.h. Only the
  // leader calls this.
  void OnApplied(raft::Index index, absl::string_view changes);

  void Audit(absl::string_view event, Fields fields);
  void AuditDenial(absl::string_view principal, Opcode opcode, Fields fields) {
    LineLimit& limit = IsAudited(opcode) ? failures_ : denials_;
    if (limit.Admits(context_.now, principal, &fields)) Audit("denied", std::move(fields));
  }

 private:
  struct Line {
    Fields fields;
    bool is_audited = false;
    bool is_traced = false;
  };

  [[nodiscard]] bool MayTraceOneMore();
  void Finish(const RequestRef& request, const Fields& result);

  NodeContext& context_;
  uint32_t last_line_ = 0;
  std::map<uint32_t, Line> unanswered_;
  LocalTime traces_until_;  // the end of the second in which `traces_` were counted
  int traces_ = 0;
  LineLimit denials_{/*burst=*/20, /*interval_ms=*/10'000};
  LineLimit failures_{/*burst=*/100, /*interval_ms=*/10'000};  // of operators' requests
  LineLimit unknowns_{/*burst=*/100, /*interval_ms=*/10'000};  // These may have taken effect.
  LineLimit ends_{/*burst=*/100'000, /*interval_ms=*/1'000};   // One crash can end many holds.
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_JOURNAL_H_
