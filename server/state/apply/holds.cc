#include "server/state/apply/holds.h"

#include <algorithm>
#include <utility>

#include "protocol/base/reach.h"
#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

// Returns the spec for one part of a multi-name hold. The record of the last name has the fields
// that apply to the whole hold.
HoldSpec SpecOfPart(LockMode mode, uint64_t permits, uint64_t of, HoldState state) {
  HoldExtras extras;
  extras.permits = permits;
  extras.of = of;
  extras.state = state;
  extras.is_part = true;
  return HoldSpec{.max_hold_ms = 0, .mode = mode, .more = std::move(extras)};
}

// Makes `also[next]` the current claim of a request, and drops the claims before it.
void AdvanceToClaim(size_t next, HoldSpec* spec) {
  HoldExtras more = *spec->more;
  spec->mode = more.also[next].mode;
  more.permits = more.also[next].permits;
  more.of = more.also[next].of;
  more.also.erase(more.also.begin(), more.also.begin() + static_cast<std::ptrdiff_t>(next) + 1);
  spec->more.Set(std::move(more));
}

}  // namespace

Grant Holds::GrantNames(LockSlot lock, SessionSlot session, Sequence acquire, const HoldSpec& spec,
                        HoldSlot reserved) {
  HoldRecord hold;
  hold.session = tables_.sessions[session].id;
  hold.acquire = acquire;
  hold.token = FencingToken(tables_.NextNumber());
  hold.granted_at = tables_.time;
  hold.granted_wall = tables_.wall_time;
  hold.session_slot = session;
  if (reserved == kNoRecord && (!spec.more || spec.more->also.empty())) {
    hold.spec = spec;
    return CompleteGrant(Add(lock, hold));
  }
  LOCKD_REACH(kSeveralNamesGranted);
  LockTable& locks = tables_.locks;
  const auto add_part = [&](LockSlot at, LockMode mode, uint64_t permits, uint64_t of) {
    hold.spec = SpecOfPart(mode, permits, of, HoldState::kHeld);
    hold.next_part = Add(at, hold);
  };
  while (reserved != kNoRecord) {
    const HoldRecord taken = locks.hold(reserved);
    locks.RemoveHold(reserved);
    tables_.sessions.CountHolds(session, -1);
    add_part(taken.lock, taken.spec.mode, taken.spec.more->permits, taken.spec.more->of);
    reserved = taken.next_part;
  }
  const HoldExtras& more = *spec.more;
  HoldSpec last = spec;
  if (!more.also.empty()) {
    add_part(lock, spec.mode, more.permits, more.of);
    for (size_t i = 0; i + 1 < more.also.size(); ++i) {
      const Claim& claim = more.also[i];
      add_part(locks.FindOrCreate(claim.name), claim.mode, claim.permits, claim.of);
    }
    lock = locks.FindOrCreate(more.also.back().name);
    AdvanceToClaim(more.also.size() - 1, &last);
  }
  hold.spec = std::move(last);
  return CompleteGrant(Add(lock, hold));
}

Grant Holds::CompleteGrant(HoldSlot hold) {
  if (tables_.locks.hold(hold).awaits_mark()) notices_.MarkAtGrant(hold);
  context_.changes().RecordHold(LockChangeKind::kGranted, hold);
  return GrantOf(hold);
}

LockSlot Holds::Reserve(LockSlot lock, size_t count, WaiterRecord* waiter) {
  LOCKD_REACH(kNameReserved);
  HoldRecord hold;
  hold.session = waiter->session;
  hold.acquire = waiter->acquire;
  hold.granted_at = tables_.time;
  hold.granted_wall = tables_.wall_time;
  hold.session_slot = waiter->session_slot;
  hold.next_part = waiter->reserved;
  const auto reserve = [&](LockSlot at, LockMode mode, uint64_t permits, uint64_t of) {
    hold.token = FencingToken(tables_.NextNumber());
    hold.spec = SpecOfPart(mode, permits, of, HoldState::kReserved);
    hold.next_part = Add(at, hold);
  };
  const HoldExtras& more = *waiter->spec.more;
  reserve(lock, waiter->spec.mode, more.permits, more.of);
  for (size_t i = 0; i + 1 < count; ++i) {
    const Claim& claim = more.also[i];
    reserve(tables_.locks.FindOrCreate(claim.name), claim.mode, claim.permits, claim.of);
  }
  waiter->reserved = hold.next_part;
  const LockSlot next = tables_.locks.Find(more.also[count - 1].name);
  AdvanceToClaim(count - 1, &waiter->spec);
  return next;
}

Grant Holds::Convert(HoldSlot slot, Sequence acquire, LockMode mode) {
  SessionTable& sessions = tables_.sessions;
  const HoldRecord& hold = tables_.locks.hold(slot);
  const Sequence converts = hold.acquire;
  const FencingToken token =
      IsDown(hold.spec.mode, mode) ? hold.token : FencingToken(tables_.NextNumber());
  sessions.RemoveAcquire(hold.session_slot, converts);
  sessions.AddAcquire(hold.session_slot, acquire, AcquireRef::Holding(slot));
  notices_.Untrack(slot);
  tables_.locks.ConvertHold(slot, acquire, mode, token);
  notices_.Track(slot);
  if (hold.spec.more->is_wanted) {
    sessions.RemoveWanted(hold.session_slot, converts);
    sessions.AddWanted(hold.session_slot, acquire);
  }
  if (hold.awaits_mark()) notices_.MarkAtGrant(slot);
  context_.changes().RecordConversion(slot, converts);
  return GrantOf(slot);
}

uint64_t Holds::FreeNames(HoldSlot first) {
  uint64_t names = 0;
  for (HoldSlot part = first; part != kNoRecord; ++names) {
    const HoldRecord& record = tables_.locks.hold(part);
    const HoldSlot next = record.next_part;
    if (record.session_slot != kNoRecord) tables_.sessions.CountHolds(record.session_slot, -1);
    if (record.spec.more) CountExtras(record, -1);
    context_.freed_locks().push_back(record.lock);
    tables_.locks.RemoveHold(part);
    part = next;
  }
  return names;
}

Grant Holds::GrantOf(HoldSlot slot) const {
  const LockTable& locks = tables_.locks;
  const HoldRecord& hold = locks.hold(slot);
  Grant grant;
  grant.token = hold.token;
  grant.mode = hold.spec.mode;
  grant.fence_floor = hold.first_token();
  if (hold.spec.mode != LockMode::kExclusive || hold.next_part != kNoRecord) {
    for (HoldSlot part = slot; part != kNoRecord; part = locks.hold(part).next_part) {
      grant.fence_floor = std::min(grant.fence_floor, locks.FloorOf(locks.hold(part).lock));
    }
  }
  grant.granted_at = hold.granted_at;
  if (hold.spec.max_hold_ms != 0) grant.hold_deadline = hold.granted_at + hold.spec.max_hold_ms;
  if (!tables_.hold_ends.empty()) grant.previous = PreviousEnd(slot);
  if (hold.spec.more) grant.is_wanted = hold.spec.more->is_wanted;
  return grant;
}

HoldEnd Holds::PreviousEnd(HoldSlot hold) const {
  const LockTable& locks = tables_.locks;
  HoldEnds::Known last;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    const HoldRecord& record = locks.hold(part);
    last = std::max(last, tables_.LastEndOf(locks[record.lock].name.view(), record.is_sole()));
  }
  return last.end;
}

HoldSlot Holds::Add(LockSlot lock, const HoldRecord& hold) {
  SessionTable& sessions = tables_.sessions;
  const HoldSlot slot = tables_.locks.AddHold(lock, hold);
  if (hold.session_slot != kNoRecord) sessions.CountHolds(hold.session_slot, 1);
  if (hold.spec.more) CountExtras(hold, 1);
  notices_.OnLockChanged(lock);
  if (hold.is_part()) return slot;
  if (hold.spec.more) notices_.Track(slot);
  if (hold.session_slot != kNoRecord) {
    sessions.AddAcquire(hold.session_slot, hold.acquire, AcquireRef::Holding(slot));
    if (hold.spec.more && hold.spec.more->is_wanted) {
      sessions.AddWanted(hold.session_slot, hold.acquire);
    }
  }
  if (hold.deadline() != kNeverCluster) ArmDeadline(slot);
  return slot;
}

void Holds::CountExtras(const HoldRecord& hold, int64_t sign) {
  const HoldExtras& more = *hold.spec.more;
  if (more.delayed_by) tables_.sessions.CountDelayed(*more.delayed_by, sign);
  if (hold.session_slot == kNoRecord) return;
  tables_.sessions.CountValueBytes(hold.session_slot, sign * std::ssize(more.value));
}

void Holds::ArmDeadline(HoldSlot slot) {
  const HoldRecord& hold = tables_.locks.hold(slot);
  tables_.locks.set_hold_deadline_handle(
      slot, tables_.deadlines.Arm({hold.deadline(), hold.first_token().value(), slot}));
}

void Holds::ShareDeadline(HoldSlot whole) {
  LockTable& locks = tables_.locks;
  const DeadlineHandle handle = locks.hold(whole).deadline_handle;
  for (HoldSlot part = whole; part != kNoRecord; part = locks.hold(part).next_part) {
    locks.set_hold_deadline_handle(part, handle);
  }
}

}  // namespace lockd::state
