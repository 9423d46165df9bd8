#include "server/state/apply/contention_notices.h"

#include <utility>

#include "server/state/lock_modes.h"

namespace lockd::state {

void ContentionNotices::Track(HoldSlot hold) {
  const LockTable& locks = tables_.locks;
  if (!locks.hold(hold).awaits_mark()) return;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) TrackPart(part);
}

void ContentionNotices::Untrack(HoldSlot hold) {
  const LockTable& locks = tables_.locks;
  if (!locks.hold(hold).awaits_mark()) return;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    const HoldRecord& record = locks.hold(part);
    unmarked_.erase(Key(record.lock, record.spec.mode, record.first_token()));
  }
}

void ContentionNotices::TrackPart(HoldSlot part) {
  const HoldRecord& hold = tables_.locks.hold(part);
  unmarked_.emplace(Key(hold.lock, hold.spec.mode, hold.first_token()), part);
  OnLockChanged(hold.lock);
}

void ContentionNotices::MarkAtGrant(HoldSlot hold) {
  const LockTable& locks = tables_.locks;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    if (locks.IsWaitedFor(part)) return Mark(hold);
  }
}

// Either all holds of one mode block a request or none does. The only exception is the hold that
// the request converts, so checking two holds of each mode is enough.
template <typename Predicate>
HoldSlot ContentionNotices::FirstUnmarked(LockSlot lock, Predicate blocks) const {
  for (const LockModeRow& row : kLockModes) {
    auto next = unmarked_.lower_bound(Key(lock, row.mode, FencingToken(0)));
    for (int checked = 0; checked < 2 && next != unmarked_.end(); ++checked, ++next) {
      const HoldRecord& hold = tables_.locks.hold(next->second);
      if (hold.lock != lock || hold.spec.mode != row.mode) break;
      if (blocks(next->second)) return next->second;
    }
  }
  return kNoRecord;
}

HoldSlot ContentionNotices::FirstBlockingWaiter(LockSlot lock) const {
  const LockTable& locks = tables_.locks;
  if (lock == kNoRecord || locks[lock].waiter_count == 0) return kNoRecord;
  return FirstUnmarked(lock, [&locks](HoldSlot part) { return locks.IsWaitedFor(part); });
}

void ContentionNotices::MarkForTry(SessionId session, const Claim& claim, HoldSlot converted) {
  const LockTable& locks = tables_.locks;
  const LockSlot lock = locks.Find(claim.name);
  const auto blocks = [&](HoldSlot part) {
    return part != converted && locks.IsInTheWay(part, DemandOf(session, claim));
  };
  do {
    const HoldSlot part = FirstUnmarked(lock, blocks);
    if (part == kNoRecord) return;
    MarkAndNotify(part);
  } while (!context_.notice_budget().is_exhausted());
}

void ContentionNotices::MarkForWaiters() {
  while (!contended_names_.empty()) {
    const HoldSlot part = FirstBlockingWaiter(tables_.locks.Find(*contended_names_.begin()));
    if (part == kNoRecord) {
      contended_names_.erase(contended_names_.begin());
      continue;
    }
    if (context_.notice_budget().is_exhausted()) return;
    MarkAndNotify(part);
  }
}

void ContentionNotices::Mark(HoldSlot slot) {
  Untrack(slot);
  const HoldRecord& hold = tables_.locks.hold(slot);
  HoldExtras wanted = *hold.spec.more;
  wanted.is_wanted = true;
  tables_.locks.ChangeHold(slot, std::move(wanted));
  tables_.sessions.AddWanted(hold.session_slot, hold.acquire);
}

void ContentionNotices::MarkAndNotify(HoldSlot part) {
  const HoldSlot whole = tables_.WholeOf(part);
  Mark(whole);
  const HoldRecord& hold = tables_.locks.hold(whole);
  context_.notice_budget().Spend(1 + (tables_.charges_bulk() ? tables_.locks.BulkOf(hold) : 0));
  if (hold.is_revoked() || tables_.IsDead(hold) || !tables_.IsLive(hold.session_slot)) return;
  context_.Emit(HoldMarked{hold.session, hold.acquire, /*is_revoked=*/false});
}

}  // namespace lockd::state
