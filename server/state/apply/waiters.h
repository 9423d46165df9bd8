// Waiters: adds requests to lock queues and removes them. It updates everything that refers to a
// waiter, and owns the index that deadlock detection searches.
//
// Removing a waiter can unblock others. The affected locks go to ApplyContext::freed_locks(), and
// the caller must then call Granter::HandOver.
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
  // at the name after them. If `available` is 0, the request waits at `lock` itself.
  WaiterSlot Enqueue(LockSlot lock, WaiterRecord waiter, size_t available);
  // Inserts a record that already has its position, and arms its deadline if it has one.
  WaiterSlot Add(LockSlot lock, const WaiterRecord& waiter);

  // Takes a waiter out of its queue, but keeps its reservations. The caller grants the request or
  // queues it at its next name.
  void Dequeue(WaiterSlot slot);
  // Removes a waiter and frees its reservations, without an outcome or an event. Returns the number
  // of reservations.
  uint64_t Remove(WaiterSlot slot);
  // Like Remove, but also stores `outcome` in the session and emits it, together with `cycle`.
  uint64_t Finish(WaiterSlot slot, const AcquireResult& outcome, std::vector<CycleStep> cycle = {});
  // Removes a waiter whose deadline has come or whose session is dead. Only a live session gets the
  // outcome kTimedOut. Returns the number of reservations.
  uint64_t Expire(WaiterSlot slot);
  // Removes a waiter on request. Returns kCancelled, or kTimedOut if it had already expired.
  AcquireResult Cancel(WaiterSlot slot);
  // If a request is waiting to convert `hold`, ends it with kNoHold. Must be called before the hold
  // ends, is revoked, or is converted by another request.
  void DropConversionOf(HoldSlot hold) {
    const WaiterSlot conversion = tables_.locks.ConversionOf(hold);
    if (conversion != kNoRecord) [[unlikely]]
      DropConversion(conversion);
  }

  // Returns the shortest cycle through which a waiter waits for itself. The result is empty if
  // there is none, or if the search exhausts its budget.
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
