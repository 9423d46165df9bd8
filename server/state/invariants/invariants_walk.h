// Helpers for the checks of invariants.h, which iterate over all records of one kind.
//
// Each check returns a description of the first violation, or "" if there is none.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_
#define LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_

#include <string>

#include "absl/strings/str_cat.h"
#include "server/state/lock_database.h"

namespace lockd::state {

// Calls `check(slot, record)` for each record, until it returns a message.
template <typename T, typename Check>
std::string ForEachRecord(const Slab<T>& slab, Check check) {
  for (const Slot<T> slot : slab.live_slots()) {
    std::string wrong = check(slot, slab[slot]);
    if (!wrong.empty()) return wrong;
  }
  return "";
}

template <typename Check>
std::string ForEachSession(const LockDatabase& db, Check check) {
  return ForEachRecord(db.sessions().slab(), check);
}

template <typename Check>
std::string ForEachLock(const LockDatabase& db, Check check) {
  return ForEachRecord(db.locks().slab(), check);
}

template <typename Check>
std::string ForEachHold(const LockDatabase& db, Check check) {
  return ForEachRecord(db.locks().hold_slab(), check);
}

template <typename Check>
std::string ForEachWaiter(const LockDatabase& db, Check check) {
  return ForEachRecord(db.locks().waiter_slab(), check);
}

inline std::string NameOf(const LockRecord& lock) {
  return absl::StrCat("lock '", lock.name.view(), "'");
}
// Describes the lock of a hold. Requires that the check HoldsLinked has passed.
inline std::string NameOf(const LockDatabase& db, const HoldRecord& hold) {
  return NameOf(db.locks()[hold.lock]);
}

// -- invariants_marks.cc --
[[nodiscard]] std::string WantedKnown(const LockDatabase& db);
[[nodiscard]] std::string RevokedKnown(const LockDatabase& db);
[[nodiscard]] std::string HoldEndsInOrder(const LockDatabase& db);
// -- invariants_modes.cc --
[[nodiscard]] std::string PartsJoined(const LockDatabase& db);
[[nodiscard]] std::string ModesCounted(const LockDatabase& db);
[[nodiscard]] std::string SizesIndexed(const LockDatabase& db);
[[nodiscard]] std::string ConversionJoined(const LockDatabase& db);
[[nodiscard]] std::string AbsenceFollowsSession(const LockDatabase& db);
[[nodiscard]] std::string NobodyForgotten(const LockDatabase& db);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_
