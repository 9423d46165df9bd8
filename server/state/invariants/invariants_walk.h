// What the checks of invariants.h have in common: walks over all records of a kind.
//
// Each check returns what is wrong, empty when nothing is. The walks stop at the first thing that
// is.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_
#define LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "server/state/lock_database.h"

namespace lockd::state {

template <typename T>
[[nodiscard]] bool IsRecord(const Slab<T>& slab, uint32_t id) {
  return id < slab.end_id() && slab.IsLive(id);
}

// `check(slot, session)` for each session, until it returns something.
template <typename Check>
std::string ForEachSession(const LockDatabase& db, Check check) {
  const Slab<Session>& sessions = db.sessions().slab();
  std::string wrong;
  for (uint32_t slot = 0; slot < sessions.end_id() && wrong.empty(); ++slot) {
    if (sessions.IsLive(slot)) wrong = check(slot, sessions[slot]);
  }
  return wrong;
}

template <typename Check>
std::string ForEachLock(const LockDatabase& db, Check check) {
  const Slab<LockRecord>& locks = db.locks().slab();
  std::string wrong;
  for (uint32_t lock = 0; lock < locks.end_id() && wrong.empty(); ++lock) {
    if (locks.IsLive(lock)) wrong = check(lock, locks[lock]);
  }
  return wrong;
}

template <typename Check>
std::string ForEachHold(const LockDatabase& db, Check check) {
  const Slab<HoldRecord>& holds = db.locks().hold_slab();
  std::string wrong;
  for (uint32_t id = 0; id < holds.end_id() && wrong.empty(); ++id) {
    if (holds.IsLive(id)) wrong = check(id, holds[id]);
  }
  return wrong;
}

template <typename Check>
std::string ForEachWaiter(const LockDatabase& db, Check check) {
  const Slab<WaiterRecord>& waiters = db.locks().waiter_slab();
  std::string wrong;
  for (uint32_t id = 0; id < waiters.end_id() && wrong.empty(); ++id) {
    if (waiters.IsLive(id)) wrong = check(id, waiters[id]);
  }
  return wrong;
}

inline std::string NameOf(const LockRecord& lock) {
  return absl::StrCat("lock '", lock.name.view(), "'");
}
// The lock of a hold, once HoldsLinked has seen that it has one.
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
[[nodiscard]] std::string ConversionJoined(const LockDatabase& db);
[[nodiscard]] std::string NobodyForgotten(const LockDatabase& db);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_INVARIANTS_INVARIANTS_WALK_H_
