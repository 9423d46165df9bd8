// ContentionNotices: if a hold was acquired with `wants_notice` and blocks another request, marks
// the hold as wanted and notifies its owner. A client that caches a lock releases the lock when it
// gets this notice.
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

  // Starts or stops tracking all names of a hold. Both do nothing unless the hold has
  // `wants_notice` and is not marked yet. Untrack a hold before removing it or changing its mode.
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
  // Marks the tracked holds that block `claim`, which belongs to a refused try (an acquire that
  // does not wait). Skips `converted`, the hold that the try would have converted. Stops when the
  // entry's budget is exhausted, but always marks the first such hold.
  void MarkForTry(SessionId session, const Claim& claim, HoldSlot converted = kNoRecord);
  // Marks the tracked holds that block waiters, within the entry's budget. Runs at the end of an
  // entry if has_backlog() is true.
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
  // Names at which a hold in `unmarked_` blocks a waiter. An element may be out of date, but
  // between entries the first element is accurate.
  absl::btree_set<std::string> contended_names_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_CONTENTION_NOTICES_H_
