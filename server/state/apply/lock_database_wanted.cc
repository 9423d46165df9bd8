// Wanted: holds that have asked for it are marked when they are in somebody's way.

#include <string>
#include <utility>

#include "server/state/lock_database.h"
#include "server/state/lock_modes.h"

namespace lockd::state {

// ---- Holds that may still be marked

void LockDatabase::AwaitMark(uint32_t part) {
  const HoldRecord& hold = locks_.hold(part);
  unmarked_.emplace(UnmarkedKey(hold.lock, hold.spec.mode, hold.first_token()), part);
  NoteContention(hold.lock);
}

void LockDatabase::BeginAwaitingMark(uint32_t hold) {
  if (!locks_.hold(hold).awaits_mark()) return;
  for (uint32_t part = hold; part != kNoRecord; part = locks_.hold(part).next_part) AwaitMark(part);
}

void LockDatabase::EndAwaitingMark(uint32_t hold) {
  if (!locks_.hold(hold).awaits_mark()) return;
  for (uint32_t id = hold; id != kNoRecord; id = locks_.hold(id).next_part) {
    const HoldRecord& part = locks_.hold(id);
    unmarked_.erase(UnmarkedKey(part.lock, part.spec.mode, part.first_token()));
  }
}

// Holds of one mode are all in a request's way or none is, except the one that it converts.
template <typename IsInTheWay>
uint32_t LockDatabase::FirstUnmarked(uint32_t lock, IsInTheWay is_in_the_way) const {
  for (const LockModeRow& row : kLockModes) {
    auto next = unmarked_.lower_bound(UnmarkedKey(lock, row.mode, FencingToken(0)));
    for (int looks = 0; looks < 2 && next != unmarked_.end(); ++looks, ++next) {
      const HoldRecord& hold = locks_.hold(next->second);
      if (hold.lock != lock || hold.spec.mode != row.mode) break;
      if (is_in_the_way(next->second)) return next->second;
    }
  }
  return kNoRecord;
}

uint32_t LockDatabase::FirstWaitedFor(uint32_t lock) const {
  if (lock == kNoRecord || locks_[lock].waiter_count == 0) return kNoRecord;
  return FirstUnmarked(lock, [this](uint32_t part) { return locks_.IsWaitedFor(part); });
}

// ---- Marking them

void LockDatabase::Mark(uint32_t id) {
  EndAwaitingMark(id);
  const HoldRecord& hold = locks_.hold(id);
  HoldExtras wanted = *hold.spec.more;
  wanted.is_wanted = true;
  locks_.ChangeHold(id, std::move(wanted));
  sessions_.AddWanted(hold.session_slot, hold.acquire);
}

void LockDatabase::MarkAndTell(uint32_t part) {
  const uint32_t id = WholeOf(part);
  Mark(id);
  if (marks_left_ > 0) --marks_left_;
  const HoldRecord& hold = locks_.hold(id);
  if (hold.is_revoked() || HoldIsDead(hold) || !sessions_[hold.session_slot].IsLiveAt(time_))
    return;
  events_->push_back(HoldMarked{hold.session, hold.acquire, /*is_revoked=*/false});
}

void LockDatabase::MarkAtGrant(uint32_t hold) {
  for (uint32_t part = hold; part != kNoRecord; part = locks_.hold(part).next_part) {
    if (locks_.IsWaitedFor(part)) return Mark(hold);
  }
}

void LockDatabase::MarkForTry(const Claim& claim, uint32_t converted) {
  const uint32_t lock = locks_.Find(claim.name);
  const auto is_in_the_way = [&](uint32_t part) {
    return part != converted && locks_.IsInTheWay(part, claim.mode, claim.permits, claim.of);
  };
  do {
    const uint32_t part = FirstUnmarked(lock, is_in_the_way);
    if (part == kNoRecord) return;
    MarkAndTell(part);
  } while (marks_left_ > 0);
}

void LockDatabase::MarkForWaiters() {
  while (!to_mark_.empty()) {
    const uint32_t part = FirstWaitedFor(locks_.Find(*to_mark_.begin()));
    if (part == kNoRecord) {
      to_mark_.erase(to_mark_.begin());
      continue;
    }
    if (marks_left_ == 0) return;
    MarkAndTell(part);
  }
}

}  // namespace lockd::state
