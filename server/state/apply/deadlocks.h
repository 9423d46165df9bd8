// Deadlocks: whether a waiting request waits for itself.
//
// The cluster knows which requests wait for which holds. That the owner of a hold waits for a
// request it knows only if that request says so (HoldExtras::waited_for_by), or converts the hold:
//
//   request ──waits at a name for──► a hold ──whose owner waits for──► a request that names it
//                                 └► an earlier request, or one that has reserved the name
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

// Requests and holds that one search looks at, and all searches of an entry.
inline constexpr uint64_t kCycleLooksMax = 1'000;
inline constexpr uint64_t kCycleLooksPerEntryMax = 10'000;

// The waiting requests that owners of holds wait for, by hold.
class Dependences {
 public:
  void Add(const WaiterRecord& waiter, WaiterSlot id);
  void Remove(const WaiterRecord& waiter, WaiterSlot id);
  // Calls `visit` with each request that the owner of this hold waits for, by position, until it
  // returns false: there may be as many as there are waiting requests.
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

// How many of these a waiting request is responsible for.
[[nodiscard]] size_t DependencesOf(const WaiterRecord& waiter);

// The shortest way from the waiting request back to itself; empty: there is none, or it was not
// found within `budget` or within kCycleLooksMax.
[[nodiscard]] std::vector<CycleStep> FindCycle(const LockTable& locks, const SessionTable& sessions,
                                               const Dependences& dependences, WaiterSlot waiter,
                                               Budget* budget);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_DEADLOCKS_H_
