#include "server/state/snapshot/snapshot_checks.h"

#include <algorithm>
#include <utility>

#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

bool IsMode(LockMode mode) {
  return FindLockMode(mode) != nullptr;
}
bool IsClaim(LockMode mode, uint64_t permits, uint64_t of) {
  return IsMode(mode) &&
         (mode == LockMode::kPermits ? permits >= 1 && permits <= of && of <= kPermitsMax
                                     : permits == 0 && of == 0);
}
// Feature level 1 has only exclusive locks, whose only option is `max_hold_ms`.
bool IsHoldSpec(const HoldSpec& spec, uint32_t feature_level) {
  const HoldExtras& more = *spec.more;
  const bool may_have_principal = feature_level >= 3 && more.state == HoldState::kClosed;
  if (more.delayed_by->size() > (may_have_principal ? kPrincipalBytesMax : 0)) return false;
  const bool may_have_owner = feature_level >= 7 && more.delayed_by;
  if (more.delayed_owner->size() > (may_have_owner ? kOwnerIdBytesMax : 0)) return false;
  return (feature_level >= 2 || (!spec.more && spec.mode == LockMode::kExclusive)) &&
         IsDuration(spec.max_hold_ms) && IsClaim(spec.mode, more.permits, more.of) &&
         IsDuration(more.at_least_ms) && IsDuration(more.lock_delay_ms) &&
         more.value.size() <= kValueBytesMax && more.also.size() < kNamesMax &&
         more.state <= HoldState::kClosed && IsTime(more.closed_until, kTimeMax) &&
         IsTime(more.revoked_until, kTimeMax) && (more.wants_notice || !more.is_wanted) &&
         std::all_of(more.also.begin(), more.also.end(), [](const Claim& claim) {
           return !claim.name.empty() && claim.name.size() <= kLockNameBytesMax &&
                  IsClaim(claim.mode, claim.permits, claim.of);
         });
}

}  // namespace

// A hold has no further names to acquire, and only a part can be reserved. Only the main record of
// a granted hold can have marks.
bool IsHold(const HoldSpec& spec, uint32_t feature_level) {
  const HoldExtras& more = *spec.more;
  const bool may_be_marked = more.state == HoldState::kHeld && !more.is_part;
  const bool is_marked = more.is_wanted || !more.revoked_until.is_zero();
  return IsHoldSpec(spec, feature_level) && more.also.empty() &&
         (more.state != HoldState::kReserved || more.is_part) && (may_be_marked || !is_marked) &&
         more.converts.is_zero();
}

bool IsRequest(const HoldSpec& spec, absl::string_view name, uint32_t feature_level) {
  const HoldExtras& more = *spec.more;
  const bool ascends = std::all_of(more.also.begin(), more.also.end(), [&name](const Claim& claim) {
    return std::exchange(name, absl::string_view(claim.name)) < claim.name;
  });
  return IsHoldSpec(spec, feature_level) && ascends && more.state == HoldState::kHeld &&
         !more.is_part && more.closed_until.is_zero() && more.revoked_until.is_zero() &&
         more.first_token.is_zero() && !more.is_wanted;
}

bool AreOfOneHold(const HoldRecord& a, const HoldRecord& b) {
  return a.session == b.session && a.acquire == b.acquire && a.token == b.token &&
         a.state() == b.state() && a.spec.more->closed_until == b.spec.more->closed_until;
}

bool IsKnown(const AcquireResult& r) {
  return IsBetween(r.kind, AcquireOutcomeKind::kQueued, AcquireOutcomeKind::kNoHold) &&
         IsBetween(r.limit, LimitKind::kNone, LimitKind::kRestoreDelay) && IsMode(r.grant.mode) &&
         FindHoldEnd(r.grant.previous) != nullptr;
}
bool IsKnown(const ReleaseResult& r) {
  return IsBetween(r.outcome, ReleaseOutcome::kReleased, ReleaseOutcome::kStale);
}
bool IsKnown(const CancelResult& r) {
  return IsBetween(r.outcome, CancelOutcome::kCancelled, CancelOutcome::kEnded) &&
         IsKnown(r.acquire);
}
bool IsKnown(const SetValueResult& r) {
  return IsBetween(r.outcome, SetValueOutcome::kDone, SetValueOutcome::kQuota);
}
bool IsKnown(const ReconcileResult&) {
  return true;
}

}  // namespace lockd::state
