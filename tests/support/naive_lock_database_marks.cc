// NaiveLockDatabase: operations on existing holds. It converts them, marks them as wanted, revokes
// them, and remembers how they ended.
#include <algorithm>
#include <tuple>
#include <utility>

#include "tests/support/naive_lock_database.h"

namespace lockd::state {
namespace {

constexpr uint32_t kLevelOfEnds = 2;

// Returns true if every mode that is compatible with `from` is also compatible with `to`.
bool BecomesNoStricter(LockMode from, LockMode to) {
  return std::all_of(kLockModes.begin(), kLockModes.end(), [&](const LockModeRow& other) {
    return !AreCompatible(from, other.mode) || AreCompatible(to, other.mode);
  });
}

bool IsSole(const Claim& claim) {
  return claim.mode == LockMode::kExclusive || (claim.permits > 0 && claim.permits == claim.of);
}

}  // namespace

// ---- Conversions

const NaiveLockDatabase::Request* NaiveLockDatabase::ConversionAt(const std::string& name) const {
  for (const auto& [id, request] : requests_) {
    if (request.is_conversion() && request.next().name == name) return &request;
  }
  return nullptr;
}

AcquireResult NaiveLockDatabase::Convert(Session& session, const Acquire& command) {
  const LockMode mode = command.spec.mode;
  const Request* const hold = FindRequest(session.id, command.spec.more->converts);
  const bool is_possible = hold != nullptr && !hold->waits() && !IsDead(hold->hold_deadline) &&
                           !hold->is_revoked && hold->claims.size() == 1 &&
                           hold->claims[0].name == command.name &&
                           hold->claims[0].mode != LockMode::kPermits && mode != LockMode::kPermits;
  if (!is_possible) return Outcome(AcquireOutcomeKind::kNoHold);

  const bool another_waits = ConversionAt(command.name) != nullptr;
  const Claim claim{command.name, mode};
  if (BecomesNoStricter(hold->claims[0].mode, mode) ||
      (!another_waits && FitsHolds(session.id, claim, hold))) {
    fresh_.insert(command.name);
    EndConversionOf(*hold);
    return Granted(ConvertHold(*hold, command.mutation.sequence, mode).grant);
  }
  if (command.wait_ms == 0) {
    MarkForTry(session.id, claim, hold);
    return Outcome(AcquireOutcomeKind::kBusy);
  }
  if (another_waits) return Outcome(AcquireOutcomeKind::kDeadlock);
  if (const LimitKind limit = QueueLimit(session.id, 1); limit != LimitKind::kNone) {
    return Outcome(AcquireOutcomeKind::kLimit, limit);
  }
  Request& request = requests_[{session.id, command.mutation.sequence}];
  request.session = session.id;
  request.acquire = command.mutation.sequence;
  request.claims = {claim};
  request.converts = hold->acquire;
  request.waited_for_by = command.spec.more->waited_for_by;
  request.is_inherited = command.spec.more->is_inherited;
  if (command.wait_ms != kWaitForever) request.wait_deadline = time_ + command.wait_ms;
  Take(request, 0);
  if (!request.is_inherited && WaitsForItself(request)) {
    Remove(request);
    return Outcome(AcquireOutcomeKind::kDeadlock);
  }
  return Outcome(AcquireOutcomeKind::kQueued);
}

NaiveLockDatabase::Request& NaiveLockDatabase::ConvertHold(const Request& hold, Sequence acquire,
                                                           LockMode mode) {
  auto node = requests_.extract(RequestId(hold.session, hold.acquire));
  node.key().second = acquire;
  Request& converted = requests_.insert(std::move(node)).position->second;
  if (!BecomesNoStricter(converted.claims[0].mode, mode))
    converted.grant.token = FencingToken(++counter_);
  converted.acquire = acquire;
  converted.claims[0].mode = mode;
  converted.grant.mode = mode;
  converted.is_wanted = converted.is_wanted || IsDueForMark(converted);
  converted.grant = GrantOf(converted);
  return converted;
}

NaiveLockDatabase::Request& NaiveLockDatabase::FinishConversion(const Request& conversion) {
  const Request done = conversion;
  requests_.erase(RequestId(done.session, done.acquire));
  return ConvertHold(requests_.at({done.session, done.converts}), done.acquire, done.next().mode);
}

void NaiveLockDatabase::EndConversionOf(const Request& hold) {
  for (const auto& [id, request] : requests_) {
    if (!request.is_conversion() || request.session != hold.session ||
        request.converts != hold.acquire) {
      continue;
    }
    if (IsLive(sessions_.at(hold.session))) {
      Finish(request, Outcome(AcquireOutcomeKind::kNoHold));
    } else {
      Remove(request);
    }
    return;
  }
}

// ---- Wanted

bool NaiveLockDatabase::IsInTheWay(const Request& hold, SessionId session,
                                   const Claim& claim) const {
  const Claim* const taken = hold.ClaimTaken(claim.name);
  return taken != nullptr &&
         (!AreCompatible(taken->mode, claim.mode) ||
          (claim.mode == LockMode::kPermits && !FitsHolds(session, claim, nullptr)));
}

bool NaiveLockDatabase::IsWaitedForAt(const Request& hold, const std::string& name) const {
  const Request* first_for_permits = nullptr;
  for (const auto& [id, other] : requests_) {
    if (!other.waits() || other.is_absent || other.next().name != name) continue;
    if (other.session == hold.session && other.converts == hold.acquire) continue;
    if (other.next().mode != LockMode::kPermits) {
      if (IsInTheWay(hold, other.session, other.next())) return true;
    } else if (first_for_permits == nullptr || other.position < first_for_permits->position) {
      first_for_permits = &other;
    }
  }
  return first_for_permits != nullptr &&
         IsInTheWay(hold, first_for_permits->session, first_for_permits->next());
}

bool NaiveLockDatabase::IsDueForMark(const Request& hold) const {
  return hold.awaits_mark() &&
         std::any_of(hold.claims.begin(), hold.claims.end(),
                     [&](const Claim& claim) { return IsWaitedForAt(hold, claim.name); });
}

bool NaiveLockDatabase::MarkFirst(
    const std::function<bool(const Request&, const std::string&)>& is_wanted_at) {
  std::map<std::tuple<std::string, LockMode, FencingToken>, Request*> wanted;
  for (auto& [id, request] : requests_) {
    if (!request.awaits_mark()) continue;
    for (const Claim& claim : request.claims) {
      if (is_wanted_at(request, claim.name))
        wanted[{claim.name, claim.mode, request.first_token}] = &request;
    }
  }
  if (wanted.empty()) return false;
  Request& hold = *wanted.begin()->second;
  hold.is_wanted = true;
  if (mark_budget_ > 0) --mark_budget_;
  if (!hold.is_revoked && !IsDead(hold.hold_deadline) && IsLive(sessions_.at(hold.session))) {
    events_.emplace_back(HoldMarked{hold.session, hold.acquire, false});
  }
  return true;
}

void NaiveLockDatabase::MarkForTry(SessionId session, const Claim& claim,
                                   const Request* converted) {
  const auto is_wanted_at = [&](const Request& hold, const std::string& name) {
    return &hold != converted && name == claim.name && IsInTheWay(hold, session, claim);
  };
  while (MarkFirst(is_wanted_at) && mark_budget_ > 0) {
  }
}

void NaiveLockDatabase::MarkForWaiters() {
  while (mark_budget_ > 0 && MarkFirst(std::bind_front(&NaiveLockDatabase::IsWaitedForAt, this))) {
  }
}

// ---- Ends

void NaiveLockDatabase::RememberEnd(const Request& hold, HoldEnd end, bool is_unused) {
  if (feature_level_ < kLevelOfEnds) return;
  const bool is_cut_off = sessions_.at(hold.session).end_reason == SessionEndReason::kCutOff;
  const bool is_released = end == HoldEnd::kReleased;
  for (const Claim& claim : hold.claims) {
    const bool is_exclusive = claim.mode == LockMode::kExclusive;
    const bool is_sibling = claim.mode == LockMode::kPermits ||
                            claim.mode == LockMode::kIntentExclusive ||
                            claim.mode == LockMode::kSharedIntentExclusive;
    if (!is_exclusive && !(is_sibling && feature_level_ >= 7)) continue;
    if (is_released && !is_unused && IsSole(claim)) past_ends_.erase(claim.name);
    if (is_released && !is_cut_off) continue;
    const auto earlier = past_ends_.find(claim.name);
    if (is_sibling && earlier != past_ends_.end() && earlier->second.was_exclusive) continue;
    past_ends_[claim.name] = {++past_ends_count_, is_released ? HoldEnd::kUnknown : end, time_,
                              is_exclusive};
  }
  while (past_ends_.size() > kHoldEndsMax) {
    const auto oldest = std::min_element(
        past_ends_.begin(), past_ends_.end(),
        [](const auto& a, const auto& b) { return a.second.number < b.second.number; });
    past_ends_unknown_until_ = oldest->second.when + kHoldEndUnknownMs;
    past_ends_.erase(oldest);
  }
}

void NaiveLockDatabase::ForgetOldEnds() {
  if (feature_level_ >= 7) return;
  const int64_t hours = feature_level_ >= 5 ? 31 * 24 : 1;
  std::erase_if(past_ends_,
                [&](const auto& e) { return e.second.when + hours * 3'600'000 <= time_; });
}

HoldEnd NaiveLockDatabase::PreviousEnd(const std::vector<Claim>& claims) const {
  PastEnd last;
  for (const Claim& claim : claims) {
    const auto it = past_ends_.find(claim.name);
    if (it == past_ends_.end() || (!it->second.was_exclusive && !IsSole(claim))) continue;
    if (it->second.number > last.number) last = it->second;
  }
  if (last.number == 0 && time_ < past_ends_unknown_until_) return HoldEnd::kUnknown;
  return last.end;
}

// ---- Revoked

CommandResult NaiveLockDatabase::Do(const Unlock& command) {
  const auto gives = [](UnlockResult::Kind kind, ClusterTime free_at = {}) {
    CommandResult result;
    result.value = UnlockResult{kind, free_at};
    return result;
  };
  if (command.name.empty()) {
    if (command.token.value() < restore_token_) return gives(UnlockResult::Kind::kNotHeld);
    restore_until_ = std::min(restore_until_, time_);
    return gives(UnlockResult::Kind::kFreed);
  }
  std::vector<Request*> holds;
  for (auto& [id, request] : requests_) {
    if (request.ClaimTaken(command.name) == nullptr) continue;
    if (command.token.is_zero() || (!request.waits() && request.grant.token == command.token)) {
      holds.push_back(&request);
    }
  }
  if (holds.empty()) return gives(UnlockResult::Kind::kNotHeld);
  if (holds.size() > 1) return gives(UnlockResult::Kind::kSeveral);

  Request& hold = *holds.front();
  if (hold.state == Request::State::kIsClosed) {
    Remove(hold);
    return gives(UnlockResult::Kind::kFreed);
  }
  Session& owner = sessions_.at(hold.session);
  if (hold.waits()) {
    if (IsLive(owner)) {
      CancelWaiter(hold);
    } else {
      Remove(hold);
    }
    return gives(UnlockResult::Kind::kFreed);
  }
  const bool is_over = !IsLive(owner) || hold.is_revoked || IsDead(hold.hold_deadline);
  if (is_over && !command.is_now) {
    const ClusterTime end = owner.end_deadline ? *owner.end_deadline : owner.Deadline();
    return gives(UnlockResult::Kind::kRevoked, hold.hold_deadline.value_or(end));
  }
  if (!is_over) {
    if (owner.revoked_acquires.size() >= kMarkedHoldsMax) {
      return gives(UnlockResult::Kind::kTooMany);
    }
    owner.revoked_acquires.insert(hold.acquire);
    events_.push_back(HoldMarked{hold.session, hold.acquire, true});
  }
  hold.is_revoked = true;
  if (command.is_now) {
    EndHold(hold, HoldEnd::kRevoked);
    return gives(UnlockResult::Kind::kFreed);
  }
  hold.hold_deadline = std::min(hold.hold_deadline.value_or(kNeverCluster), After(owner.ttl_ms));
  EndConversionOf(hold);
  return gives(UnlockResult::Kind::kRevoked, *hold.hold_deadline);
}

}  // namespace lockd::state
