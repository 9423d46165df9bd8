// Granter: hands freed locks over to the requests that wait for them.
//
// A command or a clean-up step first frees everything that it frees, and then calls HandOver once.
// Waiters are served in the order of their positions across all freed locks, so tokens and limits
// do not depend on the order in which the locks were freed.
//
// The work of one entry is bounded. Waiters that could take their lock but exceed the budget form a
// backlog, which the following entries serve. From feature level 3 on, a lock in the backlog may
// have no holds. The backlog follows from the tables, so snapshots do not contain it. See "Who gets
// a lock" in docs/internals/state.md for the rules.
//
// During a RestoreDelay, no waiter is served, and the backlog is empty.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_GRANTER_H_
#define LOCKD_SERVER_STATE_APPLY_GRANTER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "server/state/apply/apply_context.h"
#include "server/state/apply/holds.h"
#include "server/state/apply/waiters.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class Granter {
 public:
  Granter(Tables& tables, ApplyContext& context, Holds& holds, Waiters& waiters)
      : tables_(tables), context_(context), holds_(holds), waiters_(waiters) {}

  // Serves the waiters of ApplyContext::freed_locks(), and the backlog as far as the budget allows.
  // Erases the freed locks that end up with no holds and no waiters.
  void HandOver();

  // If a waiter could take `lock` now, adds that waiter to the backlog.
  void AddToBacklog(LockSlot lock);
  // Drops stale elements from the front of the backlog, which makes has_backlog() exact. Runs at
  // the end of an entry if the backlog is not empty.
  void PruneBacklog();
  // Visits every lock that has waiters. Call it when a RestoreDelay begins or ends.
  void RebuildBacklog();

  template <typename Visit>
  void ForEachInBacklog(Visit visit) const {
    for (const auto& [position, lock] : backlog_) {
      if (tables_.locks.slab().IsLive(lock)) visit(lock);
    }
  }

  [[nodiscard]] bool has_backlog() const { return !backlog_.empty(); }
  [[nodiscard]] bool IsInBacklog(const WaiterRecord& waiter) const {
    return backlog_.contains({waiter.position, waiter.lock});
  }

 private:
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  // The position of a waiter that could take a lock. The waiter may have left since.
  using Candidate = std::pair<uint64_t, LockSlot>;

  // Below feature level 3, removing a waiter costs nothing and makes its names fresh again, so one
  // hand-over may remove any number of waiters.
  [[nodiscard]] bool is_bounded() const { return tables_.cluster.feature_level() >= 3; }

  // Erases the freed locks that have neither holds nor waiters, and serves nobody.
  void EraseUnused();
  // Hands over the only freed lock, which has only seen exclusive requests.
  void HandOverExclusive();
  // `dropped` is true if the locks were freed by the removal of a waiter in this hand-over.
  void HandOverInPositionOrder(bool dropped);
  // Returns the candidate's waiter if it is still the next to take its lock, or else kNoRecord.
  [[nodiscard]] WaiterSlot WaiterOf(const Candidate& candidate) const;
  // Calls Serve and charges the budget. Returns false if the waiter was removed.
  bool ServeAndCharge(WaiterSlot slot, bool is_fresh);
  // Lets the next waiter of a lock take it, and returns the number of further names that the waiter
  // took in the same step. Removes the waiter and returns nullopt instead if it has timed out or
  // would exceed a limit, or if its session or the hold that it converts is dead. Also returns
  // nullopt if the waiter becomes absent.
  std::optional<uint64_t> Serve(WaiterSlot slot);
  std::optional<uint64_t> ServeConversion(WaiterSlot slot);
  void ReportGrant(const WaiterRecord& waiter, const Grant& grant);

  Tables& tables_;
  ApplyContext& context_;
  Holds& holds_;
  Waiters& waiters_;
  absl::btree_set<Candidate> backlog_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_GRANTER_H_
