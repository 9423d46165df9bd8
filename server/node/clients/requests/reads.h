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
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/last_ends.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/types.h"
#include "server/state/lock_database.h"
#include "server/state/types.h"

namespace lockd::node {

// FairQueue: a queue that serves client connections in rotation, so that a connection with many
// items does not hold up the others. The items of one connection keep their order.
template <typename Item>
class FairQueue {
 public:
  void Push(ConnectionId connection, Item item) {
    std::list<Item>& items = items_[connection];
    if (items.empty() && !IsPaused(connection)) rotation_.push_back(connection);
    items.push_back(std::move(item));
    ++size_;
  }

  // Removes and returns the oldest item of the next connection. The queue must not be empty.
  [[nodiscard]] Item Pop() {
    const ConnectionId connection = rotation_.front();
    rotation_.pop_front();
    std::list<Item>& items = items_.at(connection);
    Item item = std::move(items.front());
    items.pop_front();
    --size_;
    if (items.empty()) {
      items_.erase(connection);
    } else {
      rotation_.push_back(connection);
    }
    return item;
  }

  // A paused connection keeps its items, but gets no turn.
  void Pause(ConnectionId connection) {
    if (paused_.insert(connection).second && Has(connection)) std::erase(rotation_, connection);
  }
  void Resume(ConnectionId connection) {
    if (paused_.erase(connection) > 0 && Has(connection)) rotation_.push_back(connection);
  }
  [[nodiscard]] bool IsPaused(ConnectionId connection) const {
    return paused_.contains(connection);
  }

  [[nodiscard]] bool Has(ConnectionId connection) const { return items_.contains(connection); }
  // Returns true if Pop has nothing to return.
  [[nodiscard]] bool empty() const { return rotation_.empty(); }
  [[nodiscard]] size_t size() const { return size_; }

 private:
  std::map<ConnectionId, std::list<Item>> items_;  // no list is empty
  std::set<ConnectionId> paused_;
  std::deque<ConnectionId> rotation_;  // the other keys of items_, next to be served first
  size_t size_ = 0;
};

// ContendedSearch: finds the locks with the most waiters among those that a client may read.
//
// The search visits only locks that have waiters, so its cost does not depend on how many locks are
// held. If very many have waiters, it takes several steps, and the state may change between them. A
// lock that has waiters throughout is visited exactly once.
class ContendedSearch {
 public:
  static constexpr size_t kCountMax = 32;

  // Visits the next locks, and keeps the `count_max` most contended of all that were visited.
  // Returns the work done, in examined records. Stops when it reaches `work_max`.
  size_t Step(const state::LockTable& locks, absl::string_view prefix, const Rights& rights,
              size_t count_max, size_t work_max);
  [[nodiscard]] bool is_done() const { return is_done_; }
  // Returns the present state of the locks that were kept and still have waiters, the most
  // contended first. Locks with equally many waiters are ordered by name.
  [[nodiscard]] std::vector<state::LockView> Result(const state::LockDatabase& database,
                                                    const Rights& rights) const;

 private:
  struct Kept {
    uint32_t waiters = 0;
    std::string name;
  };

  uint64_t next_slot_ = 0;
  bool is_done_ = false;
  std::vector<Kept> kept_;  // the most contended first
};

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
  void OnStateReplaced() { ++snapshots_received_; }
  // Answers stale and deferred reads. `age_ms` is the age of this node's state, if it is known.
  void EndTurn(std::optional<int64_t> age_ms);
  // If true, the next loop iteration is due at once.
  [[nodiscard]] bool has_work() const { return !deferred_.empty() || HasDecided(); }
  // Backpressure for a connection whose replies cannot leave: its reads are deferred until Resume,
  // which must also be called if it closes.
  void Pause(ConnectionId connection) { deferred_.Pause(connection); }
  void Resume(ConnectionId connection) { deferred_.Resume(connection); }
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
  uint64_t snapshots_received_ = 0;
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
