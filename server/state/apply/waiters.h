// Waiters: adds requests to lock queues and removes them. It updates everything that refers to a
// waiter, and owns the index that deadlock detection searches.
//
// Removing a waiter can unblock others. Except for Dequeue, the functions that remove a waiter add
// the affected locks to ApplyContext::freed_locks(), and the caller must then call
// Granter::HandOver.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_WAITERS_H_
#define LOCKD_SERVER_STATE_APPLY_WAITERS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/state/apply/apply_context.h"
#include "server/state/apply/contention_notices.h"
#include "server/state/apply/deadlocks.h"
#include "server/state/apply/holds.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class Waiters {
 public:
  Waiters(Tables& tables, ApplyContext& context, ContentionNotices& notices, Holds& holds)
      : tables_(tables), context_(context), notices_(notices), holds_(holds) {}

  // Reserves the next `available` names of a request, starting with `lock`, and queues the request
  // at the name after them. If `available` is 0, the request waits at `lock` itself. Returns the
  // slot of the new waiter.
  WaiterSlot Enqueue(LockSlot lock, WaiterRecord waiter, size_t available);
  // Inserts a record that already has its position, and arms its deadline if it has one.
  WaiterSlot Add(LockSlot lock, const WaiterRecord& waiter);
  // Changes whether a waiter is passed over, which invalidates `slot`. One that has reservations
  // frees them and moves to its first name. The caller must then call Granter::HandOver.
  void SetAbsent(WaiterSlot slot, bool is_absent);
  // Ends a request that has just moved to another queue with kDeadlock, if waiting there forms a
  // cycle and it does not have `is_inherited`.
  void FinishIfDeadlocked(WaiterSlot slot);

  // Takes a waiter out of its queue, but keeps its reservations. The caller must then grant the
  // request, queue it at its next name, or free the reservations.
  void Dequeue(WaiterSlot slot);
  // Removes a waiter and frees its reservations, but stores no outcome and does not notify the
  // client. Returns the number of reserved names that were freed.
  uint64_t Remove(WaiterSlot slot);
  // Removes a waiter and frees its reservations. Stores `outcome` in the waiter's session, and
  // emits an AcquireDone event with `outcome` and the deadlock `cycle`, if any. Returns the number
  // of reserved names that were freed.
  uint64_t Finish(WaiterSlot slot, const AcquireResult& outcome, std::vector<CycleStep> cycle = {});
  // Removes a waiter whose deadline has come or whose session is dead. If the session is live, the
  // request finishes with kTimedOut. A dead session gets no outcome and no event. Returns the
  // number of reserved names that were freed.
  uint64_t Expire(WaiterSlot slot);
  // Cancels a waiting request, and returns kCancelled. If the waiter's deadline has already come or
  // its session is dead, calls Expire instead and returns kTimedOut.
  AcquireResult Cancel(WaiterSlot slot);
  // If a request is waiting to convert `hold`, removes that request, with the outcome kNoHold if
  // its session is live. Must be called before the hold ends, is revoked, or is converted by
  // another request.
  void DropConversionOf(HoldSlot hold) {
    const WaiterSlot conversion = tables_.locks.ConversionOf(hold);
    if (conversion != kNoRecord) [[unlikely]]
      DropConversion(conversion);
  }

  // Returns the shortest wait-for cycle through a request that was just queued. The result is empty
  // if there is no cycle, or if the search exhausts its budget.
  [[nodiscard]] std::vector<CycleStep> FindDeadlock(WaiterSlot slot);

  [[nodiscard]] const Dependences& dependences() const { return dependences_; }

 private:
  void DropConversion(WaiterSlot slot);

  Tables& tables_;
  ApplyContext& context_;
  ContentionNotices& notices_;
  Holds& holds_;
  Dependences dependences_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_WAITERS_H_
