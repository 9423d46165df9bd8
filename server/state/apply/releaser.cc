#include "server/state/apply/releaser.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/strings/string_view.h"
#include "protocol/base/reach.h"

namespace lockd::state {

uint64_t Releaser::End(HoldSlot slot, HoldEnd end, HoldUse use) {
  const bool is_unused = use == HoldUse::kUnused;
  waiters_.DropConversionOf(slot);
  const HoldRecord& hold = tables_.locks.hold(slot);
  if (hold.is_revoked()) end = HoldEnd::kRevoked;
  const bool is_released = end == HoldEnd::kReleased;
  if (!is_released || (!is_unused && !tables_.hold_ends.empty())) RecordEnd(slot, end);
  if (is_released && use == HoldUse::kCutOff) RecordEnd(slot, HoldEnd::kUnknown);
  context_.changes().RecordHold(is_released ? LockChangeKind::kReleased : LockChangeKind::kEnded,
                                slot, end);
  tables_.deadlines.Disarm(hold.deadline_handle);
  tables_.locks.set_hold_deadline_handle(slot, kNoRecord);
  tables_.sessions.RemoveAcquire(hold.session_slot, hold.acquire);
  if (hold.spec.more) {
    const HoldExtras& more = *hold.spec.more;
    notices_.Untrack(slot);
    if (more.is_wanted) tables_.sessions.RemoveWanted(hold.session_slot, hold.acquire);
    ClusterTime until;
    if (!is_unused && more.at_least_ms > 0) until = hold.granted_at + more.at_least_ms;
    // A hold ends with kUnknown only after a restore from a backup. The restore has already
    // postponed the end, so no lock-delay is added.
    if (!is_released && end != HoldEnd::kUnknown && more.lock_delay_ms > 0) {
      until = std::max(until, tables_.time + more.lock_delay_ms);
    }
    if (until > tables_.time && end != HoldEnd::kRevoked) return CloseNames(slot, until);
  }
  return holds_.FreeNames(slot);
}

uint64_t Releaser::Expire(HoldSlot slot) {
  const HoldRecord& hold = tables_.locks.hold(slot);
  if (hold.state() == HoldState::kClosed) return OpenNames(slot);
  // Only a live session is notified, because a dead one gets SessionEnded instead. The owner of a
  // revoked hold was notified when the hold was revoked.
  if (!hold.is_revoked()) {
    LOCKD_REACH(kMaxHoldExpiry);
    if (tables_.IsLive(hold.session_slot)) context_.Emit(HoldExpired{hold.session, hold.token});
  }
  return End(slot, HoldEnd::kMaxHold);
}

UnlockResult Releaser::ForceUnlock(HoldSlot part, bool is_now) {
  const UnlockResult freed{UnlockResult::Kind::kFreed, {}};
  const HoldState state = tables_.locks.hold(part).state();
  if (state == HoldState::kReserved) {
    const HoldRecord& reserved = tables_.locks.hold(part);
    const Session& session = tables_.sessions[reserved.session_slot];
    waiters_.Cancel(session.acquires.find(reserved.acquire)->second.waiter());
    return freed;
  }
  const HoldSlot slot = tables_.WholeOf(part);
  if (state == HoldState::kClosed) {
    OpenNames(slot);
    return freed;
  }
  const HoldRecord& hold = tables_.locks.hold(slot);
  const Session& session = tables_.sessions[hold.session_slot];
  const bool ends_anyway =
      hold.is_revoked() || tables_.IsDead(hold) || !tables_.IsLive(hold.session_slot);
  if (!ends_anyway) {
    if (session.revoked().size() >= kMarkedHoldsMax) return {UnlockResult::Kind::kTooMany, {}};
    tables_.sessions.AddRevoked(hold.session_slot, hold.acquire);
    context_.Emit(HoldMarked{hold.session, hold.acquire, /*is_revoked=*/true});
  }
  if (is_now) {
    LOCKD_REACH(kHoldFreedNow);
    End(slot, HoldEnd::kRevoked);
    return freed;
  }
  if (!ends_anyway) Revoke(slot);
  const ClusterTime deadline = hold.deadline();
  return {UnlockResult::Kind::kRevoked,
          deadline == kNeverCluster ? session.effective_deadline() : deadline};
}

void Releaser::Revoke(HoldSlot slot) {
  waiters_.DropConversionOf(slot);
  const HoldRecord& hold = tables_.locks.hold(slot);
  const int64_t ttl_ms = tables_.sessions[hold.session_slot].ttl_ms;
  HoldExtras more = *hold.spec.more;
  more.revoked_until = std::min(hold.deadline(), tables_.LeaseFromNow(ttl_ms));
  tables_.locks.ChangeHold(slot, std::move(more));
  if (hold.deadline_handle == kNoRecord) {
    holds_.ArmDeadline(slot);
  } else {
    tables_.deadlines.Move(hold.deadline_handle, hold.deadline());
  }
}

uint64_t Releaser::CloseNames(HoldSlot hold, ClusterTime until) {
  LOCKD_REACH(kNameClosed);
  LockTable& locks = tables_.locks;
  uint64_t names = 0;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    const HoldRecord& record = locks.hold(part);
    HoldExtras extras = *record.spec.more;
    extras.state = HoldState::kClosed;
    extras.closed_until = until;
    tables_.sessions.CountValueBytes(record.session_slot, -std::ssize(extras.value));
    extras.value.clear();
    if (tables_.cluster.feature_level() >= 3) {
      const std::string& principal = *tables_.sessions[record.session_slot].principal;
      extras.delayed_by = principal.empty() ? std::string(kAnonymous) : principal;
      tables_.sessions.CountDelayed(*extras.delayed_by, 1);
    }
    if (tables_.cluster.feature_level() >= 7) {
      extras.delayed_owner = tables_.sessions[record.session_slot].owner_id;
    }
    extras.wants_notice = false;
    extras.is_wanted = false;
    tables_.sessions.CountHolds(record.session_slot, -1);
    locks.ChangeHold(part, std::move(extras));
    locks.set_session_slot(part, kNoRecord);
    ++names;
  }
  holds_.ArmDeadline(hold);
  holds_.ShareDeadline(hold);
  return names;
}

uint64_t Releaser::OpenNames(HoldSlot hold) {
  LOCKD_REACH(kClosedNameOpens);
  tables_.deadlines.Disarm(tables_.locks.hold(hold).deadline_handle);
  return holds_.FreeNames(hold);
}

void Releaser::RecordEnd(HoldSlot hold, HoldEnd end) {
  if (tables_.cluster.feature_level() < 2) return;
  const LockTable& locks = tables_.locks;
  const auto name_of = [&](const HoldRecord& part) { return locks[part.lock].name.view(); };
  const auto record = [&](const HoldRecord& part) {
    const bool is_sibling = part.spec.mode != LockMode::kExclusive;
    if (is_sibling && tables_.cluster.feature_level() < 7) return;
    if (end == HoldEnd::kReleased) {
      if (part.is_sole()) tables_.hold_ends.Forget(name_of(part));
    } else if (Writes(part.spec.mode) &&
               tables_.hold_ends.Remember(name_of(part), end, tables_.time, is_sibling)) {
      context_.CountEvictedHoldEnd();
    }
  };
  if (locks.hold(hold).next_part == kNoRecord) return record(locks.hold(hold));
  // The order of the parts differs between replicas, so sort the names.
  absl::btree_map<absl::string_view, HoldSlot> parts;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    parts.emplace(name_of(locks.hold(part)), part);
  }
  for (const auto& [name, part] : parts) record(locks.hold(part));
}

}  // namespace lockd::state
