// Answers: the results of clients' commands, as replies to those who asked and as pushes to those
// whom they concern.
//
// An outcome that comes later than its request (a queued acquire's, a session's end) goes to the
// connection that the session is bound to. A simple client gets the outcome of an acquire as the
// one answer to its request, however long that takes.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_ANSWERS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_ANSWERS_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/types.h"
#include "server/state/types.h"

namespace lockd::node {

// The requests of simple clients whose acquires are in the queue of a lock.
using QueuedRequests = absl::btree_map<std::pair<SessionId, Sequence>, RequestRef>;

// FailedRequests: requests whose outcome is unknown because the node has lost leadership, and whose
// clients have not been notified yet. There can be hundreds of thousands, so the errors are sent
// one at a time, within the budgets of the following loop iterations.
class FailedRequests {
 public:
  // Both take constant time.
  void Add(std::vector<Waiter> waiters) {
    if (!waiters.empty()) lists_.push_back(std::move(waiters));
  }
  void Add(QueuedRequests queued) {
    if (!queued.empty()) queued_.push_back(std::move(queued));
  }

  [[nodiscard]] bool empty() const { return lists_.empty() && queued_.empty(); }
  // Removes the next entry, which must exist. Returns nullopt if no client waits for it.
  [[nodiscard]] std::optional<RequestRef> Pop();

 private:
  std::deque<std::vector<Waiter>> lists_;  // none is empty
  size_t next_waiter_ = 0;                 // in the first list
  size_t next_keep_alive_ = 0;             // in that waiter
  std::deque<QueuedRequests> queued_;      // none is empty
};

class Answers {
 public:
  // All must outlive this.
  Answers(NodeContext& context, ClientLinks& links, Tenants& tenants)
      : context_(context), links_(links), tenants_(tenants) {}

  // An entry was applied, and these wait for the results of its commands (or nobody does).
  void OnApplied(const std::vector<Waiter>& waiters, const state::ApplyResult& result);
  // This node leads no more and does not know what becomes of their commands.
  void FailAll(std::vector<Waiter> waiters);
  // The same for those whose acquires are in a queue.
  void FailQueued();
  // Errors and the outcomes that follow an attach are owed if they exceed the iteration's budget.
  [[nodiscard]] bool has_owed() const { return !failed_.empty() || !replays_.empty(); }
  void SendOwed();
  // `limit`: the setting that stands in the way, of kLimit.
  void Refuse(const RequestRef& request, state::Refusal refusal,
              state::LimitKind limit = state::LimitKind::kNone);
  // An operator has ended a hold of this session, and the client does not know marks. It would go
  // on believing in the hold, so it is told that the session is over, and renews it no more.
  [[nodiscard]] bool IsOverFor(ConnectionId client, SessionId session) const;

 private:
  // The outcomes in [next, last] that a connection has yet to receive after its attach.
  struct Replay {
    ConnectionId connection;
    Sequence next;
    Sequence last;
  };

  // Returns the message for a quota of `principal` or a limit of the cluster that was reached.
  [[nodiscard]] std::string DescribeLimit(state::LimitKind limit, absl::string_view principal);
  // The same, but also counts and audits the refusal if `limit` is a quota.
  [[nodiscard]] std::string ReportLimit(state::LimitKind limit, absl::string_view principal);
  void Answer(const RequestRef& request, const state::CommandResult& result);
  void AnswerOpen(const RequestRef& request, const state::SessionResult& result,
                  const std::vector<state::CycleStep>& cycle);
  void AnswerAttach(const RequestRef& request, const state::SessionResult& result);
  void AnswerClose(const RequestRef& request, state::CloseOutcome outcome);
  void AnswerKeepAlives(const KeepAliveRefs& waiters, const state::CommandResult& result);
  void AnswerAcquire(const RequestRef& request, const state::AcquireResult& result,
                     const std::vector<state::CycleStep>& cycle);
  // Sets all fields but the stamp and `limit_message`.
  void FillReply(const RequestRef& request, const state::AcquireResult& result,
                 const std::vector<state::CycleStep>& cycle, pb::AcquireReply* reply) const;
  // As far as the client may read its locks.
  void ShowCycle(ConnectionId client, const std::vector<state::CycleStep>& cycle,
                 google::protobuf::RepeatedPtrField<pb::CycleStep>* wire) const;
  // Into an answer to an attach or a keep-alive.
  template <typename Reply>
  void AddMarks(ConnectionId client, SessionId session, Reply* reply) const;
  // How long the cluster's clock takes until then.
  [[nodiscard]] int64_t MsUntil(ClusterTime time) const;
  void SendErrorsWhileRoom();
  void SendNextError();
  // Pushes one outcome. Returns false if the replay is over.
  [[nodiscard]] bool ContinueReplay(SessionId session, Replay* replay);
  void OnEvent(const state::Event& event);
  void OnMarked(const state::HoldMarked& marked);
  void OnSessionEnded(const state::SessionEnded& ended);
  // The error of a keep-alive does not say that an operator has ended the session, so this precedes it.
  void PushIfRevoked(SessionId session);
  // Returns false if the session has no connection.
  bool PushEnd(const state::SessionEnded& ended);
  void PushOutcome(ConnectionId connection, SessionId session, Sequence acquire,
                   const state::AcquireResult& result,
                   const std::vector<state::CycleStep>& cycle = {});

  NodeContext& context_;
  ClientLinks& links_;
  Tenants& tenants_;
  // Of simple clients, those whose acquires are in a queue.
  QueuedRequests queued_;
  FailedRequests failed_;
  absl::btree_map<SessionId, Replay> replays_;
  SessionId last_replayed_;
  // The frequent messages keep their memory. So each use sets or clears every field.
  pb::AcquireReply acquire_reply_;
  pb::AcquireOutcome outcome_;
  pb::ReleaseReply release_reply_;
  pb::KeepAliveReply keep_alive_reply_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_ANSWERS_H_
