// Reads: questions about the state that change nothing.
//
// A linearizable read waits until a majority has confirmed, after the question came, that this node
// leads, and until what was committed by then is applied (read index, thesis 6.4). A stale read is
// answered at the end of the turn in which it came, from what this node has applied, whatever its
// role, with the age of that (freshness.h): before the end of the turn a process that stood still
// does not know yet for how long it did.
//
// Each reply is one bounded step of the TurnBudget: a page of a list examines a limited number of
// records. When the budget is spent, further reads are deferred to the following iterations, where
// the connections take turns. A deferred read shows the state at the time of its reply, so a
// linearizable one stays linearizable.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_READS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_READS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "consensus/raft/types.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/last_ends.h"
#include "server/node/clients/requests/contended_search.h"
#include "server/node/clients/requests/fair_queue.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"

namespace lockd::node {

class Reads {
 public:
  using Query =
      std::variant<pb::GetLockRequest, pb::ListLocksRequest, pb::ListSessionsRequest,
                   pb::GetSettingsRequest, pb::GetPolicyRequest, pb::GetPolicyChunkRequest>;

  // All must outlive this.
  Reads(NodeContext& context, ClientLinks& connections, Gate& gate, LastEnds& last_ends)
      : context_(context), connections_(connections), gate_(gate), last_ends_(last_ends) {}

  void On(const RequestRef& request, Query query);
  // The core has decided about a read; it is answered now, or once enough is applied.
  void OnReleased(const raft::ReleasedRead& released);
  // More is applied.
  void OnApplied();
  // Answers stale and deferred reads. `age_ms` is the age of this node's state, if it is known.
  void EndTurn(std::optional<int64_t> age_ms);
  // If true, the next loop iteration is due at once.
  [[nodiscard]] bool has_work() const { return !deferred_.empty() || HasDecided(); }
  // Leadership is lost: nothing can be confirmed any more.
  void FailAll();

 private:
  struct Read {
    RequestRef request;
    Query query;
    // Of a request for the most contended locks: its progress, and how many snapshots the node had
    // installed by then. Each one moves the locks to other slots.
    ContendedSearch search{};
    uint64_t snapshots_received = 0;
  };

  // Returns true if the oldest linearizable read can be answered, or has failed.
  [[nodiscard]] bool HasDecided() const;
  void TakeDecided();
  // `age_ms` is zero for a linearizable read, and -1 where it is unknown.
  void AnswerOrDefer(Read read, int64_t age_ms);
  void AnswerAndCharge(const Read& read, int64_t age_ms);
  void Answer(const Read& read, int64_t age_ms);
  void AnswerGetLock(const RequestRef& request, const pb::GetLockRequest& query, int64_t age_ms);
  void AnswerListLocks(const RequestRef& request, const pb::ListLocksRequest& query,
                       int64_t age_ms);
  void AnswerListHolds(const RequestRef& request, const pb::ListLocksRequest& query,
                       int64_t age_ms);
  // Does one step of the search. If that is not the last, defers the request again.
  void AnswerMostContended(Read read, int64_t age_ms);
  void AnswerRecentEvents(const RequestRef& request, const pb::GetLockRequest& query,
                          int64_t age_ms);
  void AnswerListFolder(const RequestRef& request, const pb::ListLocksRequest& query,
                        int64_t age_ms);
  void AnswerListSessions(const RequestRef& request, const pb::ListSessionsRequest& query,
                          int64_t age_ms);
  void AnswerGetSettings(const RequestRef& request);
  void AnswerGetPolicy(const RequestRef& request);
  void AnswerGetPolicyChunk(const RequestRef& request, const pb::GetPolicyChunkRequest& query);

  NodeContext& context_;
  ClientLinks& connections_;
  Gate& gate_;
  LastEnds& last_ends_;
  uint64_t last_context_ = 0;
  std::map<uint64_t, Read> waiting_;         // by the core's context number
  std::deque<raft::ReleasedRead> released_;  // in the order in which Raft decided them
  uint64_t failed_through_ = 0;  // the reads up to this context number have lost their leader
  std::vector<Read> stale_;      // of this turn
  FairQueue<Read> deferred_;
  size_t list_work_ = 0;  // done for the current reply, in examined records
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_READS_H_
