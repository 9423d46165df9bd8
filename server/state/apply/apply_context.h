// ApplyContext: the state of one LockDatabase::Apply call. It collects the output of the entry, and
// holds its work budgets and the locks that are waiting for a hand-over.
//
// No value carries over from one entry to the next. The object is reused only so that its buffers
// keep their capacity.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_APPLY_CONTEXT_H_
#define LOCKD_SERVER_STATE_APPLY_APPLY_CONTEXT_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "server/state/apply/budget.h"
#include "server/state/apply/change_recorder.h"
#include "server/state/apply/deadlocks.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class ApplyContext {
 public:
  explicit ApplyContext(const Tables& tables) : changes_(tables) {}

  // Starts an entry with full budgets. Output goes to `result`, which must be valid until Finish.
  void Begin(const Settings& settings, bool records_changes, ApplyResult* result) {
    result_ = result;
    grant_budget_ = Budget(settings.cleanup_holds_max);
    notice_budget_ = Budget(settings.cleanup_holds_max);
    sweep_budget_ = Budget(settings.cleanup_holds_max);
    deadlock_budget_ = Budget(kCycleLooksPerEntryMax);
    if (records_changes) changes_.Start();
  }
  void Finish() {
    changes_.Stop(&result_->changes);
    result_ = nullptr;
  }
  // Returns true if no entry is in progress and every freed lock has been handed over.
  [[nodiscard]] bool is_idle() const { return result_ == nullptr && freed_locks_.empty(); }

  // These add to the ApplyResult, and may only be called between Begin and Finish.
  template <typename E>
  void Emit(E&& event) {
    result_->events.emplace_back(std::forward<E>(event));
  }
  void AddQueueWait(int64_t wait_ms) { result_->queue_waits_ms.push_back(wait_ms); }
  void AddCleanedUp(uint64_t units) { result_->cleaned_up += units; }
  void CountEvictedHoldEnd() { ++result_->hold_ends_evicted; }

  [[nodiscard]] ChangeRecorder& changes() { return changes_; }

  // Locks at which a waiter may have become grantable. Granter::HandOver empties the list.
  [[nodiscard]] std::vector<LockSlot>& freed_locks() { return freed_locks_; }

  // Limits the work of hand-overs. The first waiter at a lock that this entry has freed may be
  // exempt.
  [[nodiscard]] Budget& grant_budget() { return grant_budget_; }
  // Limits the holds that are marked as wanted.
  [[nodiscard]] Budget& notice_budget() { return notice_budget_; }
  // Limits the acquires that are visited because their session has left or returned.
  [[nodiscard]] Budget& sweep_budget() { return sweep_budget_; }
  // Limits the holds and waiters that deadlock searches visit.
  [[nodiscard]] Budget& deadlock_budget() { return deadlock_budget_; }

 private:
  ApplyResult* result_ = nullptr;
  ChangeRecorder changes_;
  std::vector<LockSlot> freed_locks_;
  Budget grant_budget_;
  Budget notice_budget_;
  Budget sweep_budget_;
  Budget deadlock_budget_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_APPLY_CONTEXT_H_
