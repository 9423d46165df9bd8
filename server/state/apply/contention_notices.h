// ContentionNotices: marks a hold as wanted when it blocks another request, if the hold asked for
// that with `wants_notice`. A client that caches a lock uses the notice to release it.
//
// A hold is marked at most once. See "Contention notices" in docs/internals/state.md for the rules.
// The state of this class follows from the tables, so snapshots do not contain it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_CONTENTION_NOTICES_H_
#define LOCKD_SERVER_STATE_APPLY_CONTENTION_NOTICES_H_

#include <cstddef>
#include <string>
#include <tuple>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "server/state/apply/apply_context.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class ContentionNotices {
 public:
  ContentionNotices(Tables& tables, ApplyContext& context) : tables_(tables), context_(context) {}

  // Starts or stops tracking all names of a hold. Both do nothing unless the hold awaits a mark.
  // Untrack a hold before removing it or changing its mode.
  void Track(HoldSlot hold);
  void Untrack(HoldSlot hold);
  // Tracks a name that was added to an already tracked hold.
  void TrackPart(HoldSlot part);

  // Must be called when a lock gains a hold or its queue changes.
  void OnLockChanged(LockSlot lock) {
    if (unmarked_.empty() || FirstBlockingWaiter(lock) == kNoRecord) return;
    contended_names_.insert(std::string(tables_.locks[lock].name.view()));
  }

  // Marks a tracked hold if it blocks a waiter. Emits no event, because the grant carries the mark.
  void MarkAtGrant(HoldSlot hold);
  // Marks the holds that block a refused try, except the hold that the try would have converted.
  // The first one is marked even if the entry's budget is exhausted.
  void MarkForTry(const Claim& claim, HoldSlot converted = kNoRecord);
  // Marks the holds that block waiters, within the entry's budget. Runs at the end of each entry.
  void MarkForWaiters();

  // Returns true if MarkForWaiters has work left.
  [[nodiscard]] bool has_backlog() const { return !contended_names_.empty(); }
  // Returns the number of tracked names.
  [[nodiscard]] size_t tracked_count() const { return unmarked_.size(); }

 private:
  using Key = std::tuple<LockSlot, LockMode, FencingToken>;  // the token is the hold's first one

  // Returns the first tracked hold of the lock that satisfies `blocks`, ordered by mode and then by
  // age, or kNoRecord.
  template <typename Predicate>
  [[nodiscard]] HoldSlot FirstUnmarked(LockSlot lock, Predicate blocks) const;
  [[nodiscard]] HoldSlot FirstBlockingWaiter(LockSlot lock) const;
  void Mark(HoldSlot slot);
  void MarkAndNotify(HoldSlot part);

  Tables& tables_;
  ApplyContext& context_;
  // One element for each name of each hold that awaits a mark.
  absl::btree_map<Key, HoldSlot> unmarked_;
  // Names at which such a hold blocks a waiter. Elements may be stale, but between entries the
  // first one is not.
  absl::btree_set<std::string> contended_names_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_CONTENTION_NOTICES_H_
