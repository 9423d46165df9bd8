// The invariants of locks that can be held in several modes, and of holds of several names.

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/state/invariants/invariants_walk.h"
#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

// Returns the length of the chain at `first`. If a part does not belong to `hold`, or the chain
// loops, returns more than the number of hold records.
uint64_t CountParts(const LockDatabase& db, const HoldRecord& hold, HoldSlot first,
                    HoldState state) {
  const Slab<HoldRecord>& holds = db.locks().hold_slab();
  uint64_t count = 0;
  for (HoldSlot id = first; id != kNoRecord; id = holds[id].next_part) {
    const bool belongs =
        holds.Contains(id) && holds[id].is_part() && holds[id].state() == state &&
        holds[id].session == hold.session && holds[id].acquire == hold.acquire &&
        holds[id].session_slot == hold.session_slot &&
        (state != HoldState::kClosed || holds[id].deadline_handle == hold.deadline_handle);
    if (!belongs || ++count > holds.live_count()) return holds.live_count() + 1;
  }
  return count;
}

}  // namespace

std::string PartsJoined(const LockDatabase& db) {
  uint64_t parts = 0;
  uint64_t joined = 0;
  (void)ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    parts += hold.is_part() ? 1 : 0;
    if (!hold.is_part()) joined += CountParts(db, hold, hold.next_part, hold.state());
    return std::string();
  });
  (void)ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    HoldRecord owner;
    owner.session = waiter.session;
    owner.acquire = waiter.acquire;
    owner.session_slot = waiter.session_slot;
    joined += CountParts(db, owner, waiter.reserved, HoldState::kReserved);
    return std::string();
  });
  return parts == joined ? "" : absl::StrCat(parts, " parts, ", joined, " joined");
}

std::string ModesCounted(const LockDatabase& db) {
  return ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    ModeCounts counts;
    bool is_exclusive = true;
    for (HoldSlot hold = lock.first_hold; hold != kNoRecord; hold = db.locks().hold(hold).next) {
      const HoldSpec& spec = db.locks().hold(hold).spec;
      ++counts.holds[static_cast<size_t>(spec.mode)];
      if (db.locks().hold(hold).is_closed()) ++counts.closed_holds;
      counts.permits += spec.more->permits;
      is_exclusive = is_exclusive && spec.mode == LockMode::kExclusive;
    }
    for (WaiterSlot waiter = lock.first_waiter; waiter != kNoRecord;
         waiter = db.locks().waiter(waiter).next) {
      const LockMode mode = db.locks().waiter(waiter).spec.mode;
      WaiterSlot& first = counts.first_waiter[static_cast<size_t>(mode)];
      const bool is_absent = db.locks().waiter(waiter).is_absent;
      if (is_absent) ++counts.absent_waiters[static_cast<size_t>(mode)];
      if (first == kNoRecord && !is_absent) first = waiter;
      is_exclusive = is_exclusive && mode == LockMode::kExclusive && !is_absent;
    }
    if (lock.modes == kNoRecord) {
      const uint32_t exclusive_holds = counts.holds[static_cast<size_t>(LockMode::kExclusive)];
      return is_exclusive && db.locks().HoldsOf(id) == exclusive_holds
                 ? std::string()
                 : NameOf(lock) + " has modes";
    }
    const ModeCounts& known = db.locks().mode_slab()[lock.modes];
    const bool is_exact = known.holds == counts.holds && known.permits == counts.permits &&
                          known.closed_holds == counts.closed_holds &&
                          known.first_waiter == counts.first_waiter &&
                          known.absent_waiters == counts.absent_waiters;
    return is_exact ? std::string() : NameOf(lock) + " is counted wrongly";
  });
}

std::string SizesIndexed(const LockDatabase& db) {
  if (db.locks().enforces_sizes() != (db.feature_level() >= 7)) return "the level disagrees";
  return ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    uint64_t smallest = SemaphoreSizes::kNone;
    for (HoldSlot hold = lock.first_hold; hold != kNoRecord; hold = db.locks().hold(hold).next) {
      const uint64_t size = db.locks().hold(hold).spec.more->of;
      if (size != 0) smallest = std::min(smallest, size);
    }
    const bool is_exact = db.locks().sizes().SmallestOfOthers(id, SessionId()) == smallest;
    return is_exact ? std::string() : NameOf(lock) + " has another size";
  });
}

std::string ConversionJoined(const LockDatabase& db) {
  uint64_t joined = 0;
  std::string wrong = ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    if (lock.modes == kNoRecord) return std::string();
    const ModeCounts& modes = db.locks().mode_slab()[lock.modes];
    if (modes.conversion == kNoRecord && modes.converting == kNoRecord) return std::string();
    if (db.locks().waiter_slab().Contains(modes.conversion) &&
        db.locks().hold_slab().Contains(modes.converting)) {
      const WaiterRecord& waiter = db.locks().waiter(modes.conversion);
      const HoldRecord& hold = db.locks().hold(modes.converting);
      joined += waiter.is_conversion() ? 1 : 0;
      if (waiter.lock == id && hold.lock == id && waiter.session == hold.session &&
          waiter.spec.more->converts == hold.acquire && hold.is_convertible()) {
        return std::string();
      }
    }
    return NameOf(lock) + " has a conversion of another hold";
  });
  uint64_t conversions = 0;
  (void)ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    conversions += waiter.is_conversion() ? 1 : 0;
    return std::string();
  });
  if (wrong.empty() && joined != conversions) {
    wrong = absl::StrCat(joined, " of locks, ", conversions, " conversions");
  }
  return wrong;
}

std::string AbsenceFollowsSession(const LockDatabase& db) {
  return ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    const Session& session = db.sessions()[waiter.session_slot];
    const bool may_lag = session.ended || (db.sessions().unswept().contains(session.id) &&
                                           waiter.acquire >= session.sweep_from);
    const bool follows = waiter.is_conversion() ? !waiter.is_absent
                                                : may_lag || waiter.is_absent == session.is_absent;
    if (follows && !(waiter.is_absent && waiter.reserved != kNoRecord)) return std::string();
    return absl::StrCat("acquire ", waiter.acquire, " of session ", session.id);
  });
}

std::string NobodyForgotten(const LockDatabase& db) {
  if (db.tables().is_restore_delayed()) return "";
  return ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    const WaiterSlot next = db.locks().NextToTake(id);
    const bool is_known = next == kNoRecord || db.granter().IsInBacklog(db.locks().waiter(next));
    return is_known ? std::string() : NameOf(lock) + " could be handed on";
  });
}

}  // namespace lockd::state
