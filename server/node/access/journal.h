// Journal: the lines that requests and entries leave behind. Those of the audit log are for changes
// by operators, denials, ends of holds that were no release, and perhaps grants. A request with a
// trace id leaves one in the node's own log.
//
// The line of a request is made when it is answered, and has the result.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_JOURNAL_H_
#define LOCKD_SERVER_NODE_ACCESS_JOURNAL_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"
#include "server/node/context.h"
#include "server/node/requests/pending_requests.h"

namespace lockd::node {

class Journal {
 public:
  // Clients choose what is traced. They must not be able to drown the log.
  static constexpr int kTracesPerSecondMax = 100;

  // `context` must outlive this.
  explicit Journal(NodeContext& context) : context_(context) {}

  // What operators ask, but for the two questions that change nothing and give no locks away.
  [[nodiscard]] static bool IsAudited(Opcode opcode) {
    return opcode >= Opcode::kTransferLeadership && opcode != Opcode::kGetSettings &&
           opcode != Opcode::kGetPolicy;
  }

  struct RequestFlags {
    bool is_allowed = true;
    bool is_traced = false;
  };
  // Marks the request if it is to leave a line.
  void OnRequestReceived(RequestRef* request, const google::protobuf::Message& wire, Fields who,
                         RequestFlags flags);
  // Of a marked request, also if its client has gone.
  void OnAnswer(const RequestRef& request, const google::protobuf::Message& reply);
  void OnError(const RequestRef& request, pb::ErrorCode code, absl::string_view message);
  // What an entry has done to locks (state/lock_changes.h).
  void OnApplied(raft::Index index, absl::string_view changes);

  void Audit(absl::string_view event, Fields fields);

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
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_JOURNAL_H_
