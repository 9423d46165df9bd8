// Deadlock detection: searches the wait-for graph for a cycle through a waiting request.
//
// The cluster knows which holds block which requests. It knows that the owner of a hold is waiting
// for a request only if that request lists the hold (HoldExtras::waited_for_by) or converts it:
//
//   request ──is blocked by──► a hold ──whose owner waits for──► a request that lists the hold
//                           └► an earlier request, or one that has reserved the name
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_DEADLOCKS_H_
#define LOCKD_SERVER_STATE_APPLY_DEADLOCKS_H_

#include <cstdint>
#include <tuple>
#include <vector>

#include "absl/container/btree_set.h"
#include "server/state/apply/budget.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/session_table.h"
#include "server/state/types.h"

namespace lockd::state {

// The maximum number of requests and holds visited by one search, and by all searches of an entry.
inline constexpr uint64_t kCycleLooksMax = 1'000;
inline constexpr uint64_t kCycleLooksPerEntryMax = 10'000;

// An index from each hold to the waiting requests that its owner waits for.
class Dependences {
 public:
  void Add(const WaiterRecord& waiter, WaiterSlot id);
  void Remove(const WaiterRecord& waiter, WaiterSlot id);
  // Calls `visit` for each request that the owner of `hold` waits for, in position order, until it
  // returns false. Stopping early matters, because every waiting request could list the same hold.
  template <typename Visit>
  void ForEach(const AcquireName& hold, const Visit& visit) const {
    for (auto at = all_.lower_bound({hold, 0, WaiterSlot(0)}); at != all_.end(); ++at) {
      if (std::get<AcquireName>(*at) != hold || !visit(std::get<WaiterSlot>(*at))) return;
    }
  }
  [[nodiscard]] size_t size() const { return all_.size(); }

 private:
  absl::btree_set<std::tuple<AcquireName, uint64_t, WaiterSlot>> all_;  // hold, position, waiter
};

// Returns the number of elements that `waiter` adds to Dependences.
[[nodiscard]] size_t DependencesOf(const WaiterRecord& waiter);

// Returns the shortest cycle through `waiter`. The result is empty if there is none, or if the
// search exceeds `budget` or kCycleLooksMax.
[[nodiscard]] std::vector<CycleStep> FindCycle(const LockTable& locks, const SessionTable& sessions,
                                               const Dependences& dependences, WaiterSlot waiter,
                                               Budget* budget);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_DEADLOCKS_H_
