// The locks of NaiveLockDatabase: what acquires, releases, cancels and reconciles do, and how names
// are handed on.
#include <algorithm>
#include <limits>
#include <utility>

#include "tests/support/naive_lock_database.h"

namespace lockd::state {
namespace {

// Behind everybody who waits.
constexpr uint64_t kNewRequest = std::numeric_limits<uint64_t>::max();
constexpr uint32_t kLevelOfWaitingTimes = 2;

// Whether of two requests the later one waits for the earlier one.
bool Conflict(const Claim& a, const Claim& b) {
  return !AreCompatible(a.mode, b.mode) ||
         (a.mode == LockMode::kPermits && b.mode == LockMode::kPermits);
}

}  // namespace

AcquireResult NaiveLockDatabase::Outcome(AcquireOutcomeKind kind, LimitKind limit) {
  AcquireResult result;
  result.kind = kind;
  result.limit = limit;
  return result;
}

AcquireResult NaiveLockDatabase::Granted(const Grant& grant) {
  AcquireResult result = Outcome(AcquireOutcomeKind::kGranted);
  result.grant = grant;
  return result;
}

const Claim* NaiveLockDatabase::Request::ClaimTaken(const std::string& name) const {
  for (size_t i = 0; i < taken.size(); ++i) {
    if (claims[i].name == name) return &claims[i];
  }
  return nullptr;
}

// ---- Limits

uint64_t NaiveLockDatabase::NamesOf(SessionId session) const {
  uint64_t names = 0;
  for (const auto& [id, request] : requests_) {
    if (request.session == session && request.state != Request::State::kIsClosed) {
      names += request.taken.size();
    }
  }
  return names;
}

uint64_t NaiveLockDatabase::NamesMissingOf(SessionId session) const {
  uint64_t names = 0;
  for (const auto& [id, request] : requests_) {
    if (request.session == session) names += request.names_missing();
  }
  return names;
}

QuotaLimits NaiveLockDatabase::UsedBy(const std::string& principal) const {
  QuotaLimits used{0, 0, 0};
  for (const auto& [id, session] : sessions_) {
    if (policy_.quotas.empty()) break;  // no limit to compare with
    if (session.principal != principal) continue;
    if (!session.end_deadline.has_value()) ++used.sessions;
    used.locks += NamesOf(id);
    used.waiters += NamesMissingOf(id);
  }
  for (const auto& [id, request] : requests_) {
    if (request.delayed_by == principal) used.locks += request.claims.size();
  }
  return used;
}

QuotaLimits NaiveLockDatabase::AllowedTo(const std::string& principal) const {
  return QuotaOf(policy_, principal.empty() ? kAnonymous : principal);
}

LimitKind NaiveLockDatabase::HoldLimit(SessionId session, uint64_t names) const {
  if (lock_count() + names > settings_.locks_max) return LimitKind::kLocksMax;
  if (NamesOf(session) + names > settings_.locks_per_session_max) {
    return LimitKind::kLocksPerSessionMax;
  }
  const std::string& who = sessions_.at(session).principal;
  return UsedBy(who).locks + names > AllowedTo(who).locks ? LimitKind::kLocksQuota
                                                          : LimitKind::kNone;
}

LimitKind NaiveLockDatabase::QueueLimit(SessionId session, uint64_t names) const {
  uint64_t all = waiter_count() + names;
  for (const auto& [id, s] : sessions_) all += s.outcomes.size();
  if (all > settings_.waiters_max) return LimitKind::kWaitersMax;
  const uint64_t own = NamesMissingOf(session) + names + sessions_.at(session).outcomes.size();
  if (own > settings_.waiters_per_session_max) return LimitKind::kWaitersPerSessionMax;
  const std::string& who = sessions_.at(session).principal;
  const uint64_t quota = AllowedTo(who).waiters;
  if (quota == kNoQuota) return LimitKind::kNone;
  uint64_t outcomes = 0;
  uint64_t outcomes_max = quota + UsedBy(who).sessions;
  for (const auto& [id, s] : sessions_) {
    if (s.principal != who) continue;
    outcomes += s.outcomes.size();
    outcomes_max += NamesOf(id);
  }
  const bool is_over =
      UsedBy(who).waiters + names > quota || (feature_level_ >= 3 && outcomes > outcomes_max);
  return is_over ? LimitKind::kWaitersQuota : LimitKind::kNone;
}

LimitKind NaiveLockDatabase::ValueLimit(SessionId session, uint64_t more, uint64_t less) const {
  if (more <= less) return LimitKind::kNone;
  const std::string& who = sessions_.at(session).principal;
  uint64_t all = more - less;
  uint64_t own = more - less;
  for (const auto& [id, request] : requests_) {
    if (request.value.empty()) continue;
    all += request.value.size();
    if (sessions_.at(request.session).principal == who) own += request.value.size();
  }
  if (all > kValuesBytesMax) return LimitKind::kValueBytesMax;
  return own > AllowedTo(who).value_bytes ? LimitKind::kValueBytesQuota : LimitKind::kNone;
}

// ---- Commands

AcquireResult NaiveLockDatabase::Execute(Session& session, const Acquire& command) {
  const HoldExtras& more = *command.spec.more;
  if (!more.converts.is_zero()) return Convert(session, command);
  Request request;
  request.session = session.id;
  request.acquire = command.mutation.sequence;
  request.claims = {{command.name, command.spec.mode, more.permits, more.of}};
  request.claims.insert(request.claims.end(), more.also.begin(), more.also.end());
  request.max_hold_ms = command.spec.max_hold_ms;
  request.at_least_ms = more.at_least_ms;
  request.lock_delay_ms = more.lock_delay_ms;
  request.value = more.value;
  request.wants_notice = more.wants_notice;
  request.waited_for_by = more.waited_for_by;
  request.is_inherited = more.is_inherited;
  request.position = kNewRequest;

  if (const LimitKind limit = ValueLimit(session.id, request.value.size(), 0);
      limit != LimitKind::kNone) {
    return Outcome(AcquireOutcomeKind::kLimit, limit);
  }
  uint64_t names = CountTakeable(request);
  const bool must_wait = names < request.claims.size();
  LimitKind limit = LimitKind::kNone;
  if (must_wait) {
    if (command.wait_ms == 0) {
      if (IsRestoring()) return Outcome(AcquireOutcomeKind::kLimit, LimitKind::kRestoreDelay);
      MarkForTry(session.id, request.claims[names], nullptr);
      return Outcome(AcquireOutcomeKind::kBusy);
    }
    request.is_absent = session.is_absent;
    if (request.is_absent) names = 0;
    limit = QueueLimit(session.id, request.claims.size() - names);
  }
  if (limit == LimitKind::kNone && names > 0) limit = HoldLimit(session.id, names);
  if (limit != LimitKind::kNone) return Outcome(AcquireOutcomeKind::kLimit, limit);

  if (command.wait_ms != kWaitForever) request.wait_deadline = time_ + command.wait_ms;
  AcquireResult queued = Outcome(AcquireOutcomeKind::kQueued);
  if (must_wait) queued.waiters_before = GetQueue(request.claims[names].name, kNewRequest).size();
  Request& added = requests_[{session.id, request.acquire}] = request;
  Take(added, names);
  if (!added.is_inherited && WaitsForItself(added)) {
    Remove(added);
    return Outcome(AcquireOutcomeKind::kDeadlock);
  }
  return must_wait ? queued : Granted(added.grant);
}

ReleaseResult NaiveLockDatabase::Execute(Session& session, const Release& command) {
  const Request* const hold = FindHold(session.id, command);
  session.revoked_acquires.erase(hold != nullptr ? hold->acquire : command.acquire);
  if (hold == nullptr || IsDead(hold->hold_deadline)) return {ReleaseOutcome::kStale};
  EndHold(*hold, HoldEnd::kReleased, command.is_unused);
  return {ReleaseOutcome::kReleased};
}

SetValueResult NaiveLockDatabase::Execute(Session& session, const SetValue& command) {
  Request* const hold = FindRequest(session.id, command.acquire);
  if (hold == nullptr || hold->waits() || IsDead(hold->hold_deadline)) {
    return {SetValueOutcome::kStale};
  }
  const LimitKind limit = ValueLimit(session.id, command.value.size(), hold->value.size());
  if (limit == LimitKind::kValueBytesMax) return {SetValueOutcome::kLimit};
  if (limit == LimitKind::kValueBytesQuota) return {SetValueOutcome::kQuota};
  hold->value = command.value;
  return {SetValueOutcome::kDone};
}

CancelResult NaiveLockDatabase::Execute(Session& session, const Cancel& command) {
  const auto ended = [](const AcquireResult& outcome) {
    return CancelResult{outcome.kind == AcquireOutcomeKind::kGranted ? CancelOutcome::kTooLate
                                                                     : CancelOutcome::kEnded,
                        outcome};
  };
  const Request* const request = FindRequest(session.id, command.acquire);
  if (request != nullptr && request->waits()) {
    const AcquireResult outcome = CancelWaiter(*request);
    if (outcome.kind == AcquireOutcomeKind::kCancelled) {
      return {CancelOutcome::kCancelled, outcome};
    }
    return ended(outcome);
  }
  const auto outcome = session.outcomes.find(command.acquire);
  if (outcome != session.outcomes.end()) return ended(outcome->second);
  const auto reply = session.replies.find(command.acquire);
  if (reply != session.replies.end()) return ended(std::get<AcquireResult>(reply->second));
  if (request != nullptr) {
    return ended(Granted(GrantOf(*request)));
  }
  const AcquireResult cancelled = Outcome(AcquireOutcomeKind::kCancelled);
  if (command.acquire > session.acknowledged_through) {
    session.replies[command.acquire] = cancelled;
    return {CancelOutcome::kCancelled, cancelled};
  }
  return {CancelOutcome::kEnded, cancelled};
}

ReconcileResult NaiveLockDatabase::Execute(Session& session, const Reconcile& command) {
  const auto is_over = [&command](Sequence acquire) {
    return acquire > command.after && acquire <= command.watermark &&
           std::count(command.live_acquires.begin(), command.live_acquires.end(), acquire) == 0;
  };
  std::erase_if(session.revoked_acquires, is_over);
  ReconcileResult result;
  for (const Sequence acquire : AcquiresOf(session.id)) {
    // A conversion may have gone with its hold.
    if (!is_over(acquire) || FindRequest(session.id, acquire) == nullptr) continue;
    const Request& request = *FindRequest(session.id, acquire);
    if (request.waits()) {
      const AcquireResult outcome = CancelWaiter(request);
      if (outcome.kind == AcquireOutcomeKind::kCancelled) ++result.cancelled;
      continue;
    }
    if (IsDead(request.hold_deadline)) continue;
    EndHold(request, HoldEnd::kReleased, true);
    ++result.released;
  }
  return result;
}

// ---- Taking names

bool NaiveLockDatabase::FitsHolds(SessionId session, const Claim& claim,
                                  const Request* except) const {
  uint64_t permits = claim.permits;
  uint64_t size = claim.of;
  for (const auto& [id, other] : requests_) {
    const Claim* const taken = other.ClaimTaken(claim.name);
    if (taken == nullptr || &other == except) continue;
    if (!AreCompatible(taken->mode, claim.mode)) return false;
    permits += taken->permits;
    if (feature_level_ >= 7 && other.session != session) size = std::min(size, taken->of);
  }
  return claim.mode != LockMode::kPermits || permits <= size;
}

bool NaiveLockDatabase::CanTake(SessionId session, const Claim& claim, uint64_t position) const {
  const bool must_wait = std::any_of(requests_.begin(), requests_.end(), [&](const auto& r) {
    const Request& other = r.second;
    return other.waits() && !other.is_absent && other.next().name == claim.name &&
           (other.is_conversion() || other.position < position) && Conflict(other.next(), claim);
  });
  return !must_wait && !IsRestoring() && FitsHolds(session, claim, nullptr);
}

bool NaiveLockDatabase::CanGoOn(const Request& request) const {
  if (!request.waits() || request.is_absent || IsRestoring()) return false;
  if (request.is_conversion()) {
    return FitsHolds(request.session, request.next(),
                     &requests_.at({request.session, request.converts}));
  }
  const Request* const conversion = ConversionAt(request.next().name);
  return (conversion == nullptr || !CanGoOn(*conversion)) &&
         CanTake(request.session, request.next(), request.position);
}

uint64_t NaiveLockDatabase::CountTakeable(const Request& request) const {
  uint64_t names = 0;
  for (size_t i = request.taken.size(); i < request.claims.size(); ++i) {
    // It has waited only for the first of them.
    if (!CanTake(request.session, request.claims[i], names == 0 ? request.position : kNewRequest))
      break;
    ++names;
  }
  return names;
}

void NaiveLockDatabase::Take(Request& request, uint64_t names) {
  if (names < request.names_missing()) {
    for (; names > 0; --names) request.taken.push_back({++counter_, wall_time_});
    request.position = ++counter_;
    if (request.first_position == 0 || feature_level_ < 6) request.first_position = counter_;
    if (feature_level_ >= kLevelOfWaitingTimes) request.came = time_;
    return;
  }
  request.state = Request::State::kHolds;
  request.taken.assign(request.claims.size(), {0, wall_time_});
  request.grant.token = FencingToken(++counter_);
  request.first_token = request.grant.token;
  request.grant.mode = request.claims.back().mode;
  request.grant.granted_at = time_;
  if (request.max_hold_ms != 0) {
    request.grant.hold_deadline = time_ + request.max_hold_ms;
    request.hold_deadline = After(request.max_hold_ms);
  }
  request.is_wanted = IsDueForMark(request);
  request.grant = GrantOf(request);
}

Grant NaiveLockDatabase::GrantOf(const Request& hold) const {
  Grant grant = hold.grant;
  grant.fence_floor = FenceFloor(hold);
  grant.previous = PreviousEnd(hold.claims);
  grant.is_wanted = hold.is_wanted;
  return grant;
}

FencingToken NaiveLockDatabase::FenceFloor(const Request& request) const {
  FencingToken floor = request.first_token;
  for (const auto& [id, other] : requests_) {
    if (other.waits()) continue;
    for (const Claim& claim : request.claims) {
      if (other.ClaimTaken(claim.name) != nullptr) floor = std::min(floor, other.first_token);
    }
  }
  return floor;
}

// ---- Giving them back, and who is next

void NaiveLockDatabase::EndHold(const Request& request, HoldEnd end, bool is_unused) {
  if (request.is_revoked) end = HoldEnd::kRevoked;
  EndConversionOf(request);
  RememberEnd(request, end, is_unused);
  const bool is_lost =
      end == HoldEnd::kExpired || end == HoldEnd::kDisconnected || end == HoldEnd::kMaxHold;
  ClusterTime until;
  if (end != HoldEnd::kRevoked && !is_unused) {
    until = request.grant.granted_at + request.at_least_ms;
  }
  if (is_lost) until = std::max(until, time_ + request.lock_delay_ms);
  if (until <= time_) {
    Remove(request);
    return;
  }
  Request& closed = requests_.at({request.session, request.acquire});
  closed.state = Request::State::kIsClosed;
  closed.closed_until = until;
  closed.value.clear();
  if (feature_level_ >= 3) closed.delayed_by = sessions_.at(closed.session).principal;
  if (feature_level_ >= 7) closed.delayed_owner = OwnerOf(closed.session);
}

void NaiveLockDatabase::Remove(const Request& request) {
  for (size_t i = 0; i < request.taken.size(); ++i) fresh_.insert(request.claims[i].name);
  if (request.waits()) fresh_.insert(request.next().name);
  requests_.erase(RequestId(request.session, request.acquire));
}

void NaiveLockDatabase::HandOn() {
  for (;;) {
    Request* first = nullptr;
    for (auto& [id, request] : requests_) {
      if (!request.waits() || (first != nullptr && first->position < request.position)) continue;
      if (hand_on_budget_ == 0 && !fresh_.contains(request.next().name)) continue;
      if (CanGoOn(request)) first = &request;
    }
    if (first == nullptr) break;
    if (feature_level_ >= 3) {
      LookAtWithinBudget(*first);
    } else {
      const uint64_t cost = fresh_.erase(first->next().name) > 0 ? 0 : 1;
      const uint64_t names = LookAt(*first);
      if (names > 0) hand_on_budget_ -= std::min(hand_on_budget_, cost + names - 1);
    }
  }
  fresh_.clear();
}

void NaiveLockDatabase::LookAtWithinBudget(Request& request) {
  const bool is_free = fresh_.erase(request.next().name) > 0 && request.claims.size() == 1;
  if (!is_free && hand_on_budget_ == 0) return;
  const std::set<std::string> fresh = fresh_;
  const uint64_t reserved = request.taken.size();
  const uint64_t cost = reserved + std::max<uint64_t>(LookAt(request), 1);
  if (!is_free) hand_on_budget_ -= std::min(hand_on_budget_, cost);
  fresh_ = fresh;
}

// A waiting request whose turn or whose deadline has come.
uint64_t NaiveLockDatabase::LookAt(Request& request) {
  if (!IsLive(sessions_.at(request.session))) {
    Remove(request);
    return 0;
  }
  if (IsDead(request.wait_deadline)) {
    Finish(request, TimedOut(request));
    return 0;
  }
  if (request.is_conversion() &&
      IsDead(requests_.at({request.session, request.converts}).hold_deadline)) {
    Finish(request, Outcome(AcquireOutcomeKind::kNoHold));
    return 0;
  }
  if (!request.is_conversion() && sessions_.at(request.session).is_absent) {
    SetAbsent(request, true);
    return 0;
  }
  const uint64_t names = request.is_conversion() ? 1 : CountTakeable(request);
  const LimitKind limit =
      request.is_conversion() ? LimitKind::kNone : HoldLimit(request.session, names);
  if (limit != LimitKind::kNone) {
    Finish(request, Outcome(AcquireOutcomeKind::kLimit, limit));
    return 0;
  }
  if (request.is_conversion()) {
    const Request& hold = FinishConversion(request);
    Tell(hold, Granted(hold.grant));
    return names;
  }
  Take(request, names);
  if (!request.waits()) {
    Tell(request, Granted(request.grant));
  } else if (!request.is_inherited && WaitsForItself(request)) {
    Finish(request, Outcome(AcquireOutcomeKind::kDeadlock));
  }
  return names;
}

AcquireResult NaiveLockDatabase::TimedOut(const Request& request) const {
  if (request.wait_deadline >= restore_until_) return Outcome(AcquireOutcomeKind::kTimedOut);
  return Outcome(AcquireOutcomeKind::kLimit, LimitKind::kRestoreDelay);
}

void NaiveLockDatabase::Tell(const Request& request, const AcquireResult& outcome) {
  Session& session = sessions_.at(request.session);
  session.outcomes[request.acquire] = outcome;
  const auto reply = session.replies.find(request.acquire);
  if (reply != session.replies.end()) reply->second = outcome;
  events_.push_back(AcquireDone{request.session, request.acquire, outcome});
}

void NaiveLockDatabase::Finish(const Request& request, const AcquireResult& outcome) {
  Tell(request, outcome);
  Remove(request);
}

AcquireResult NaiveLockDatabase::CancelWaiter(const Request& request) {
  const AcquireResult outcome =
      IsDead(request.wait_deadline) ? TimedOut(request) : Outcome(AcquireOutcomeKind::kCancelled);
  Finish(request, outcome);
  return outcome;
}

// ---- Finding requests

NaiveLockDatabase::Request* NaiveLockDatabase::FindRequest(SessionId session, Sequence acquire) {
  const auto it = requests_.find({session, acquire});
  const bool is_over = it == requests_.end() || it->second.state == Request::State::kIsClosed;
  return is_over ? nullptr : &it->second;
}

const NaiveLockDatabase::Request* NaiveLockDatabase::FindHold(SessionId session,
                                                              const Release& command) const {
  for (const auto& [id, request] : requests_) {
    if (request.session != session || request.state != Request::State::kHolds) continue;
    const bool is_meant =
        command.acquire.is_zero()
            ? request.grant.token == command.token && request.ClaimTaken(command.name) != nullptr
            : request.acquire == command.acquire;
    if (is_meant) return &request;
  }
  return nullptr;
}

std::set<Sequence> NaiveLockDatabase::AcquiresOf(SessionId session) const {
  std::set<Sequence> acquires;
  for (const auto& [id, request] : requests_) {
    if (request.session == session && request.state != Request::State::kIsClosed) {
      acquires.insert(request.acquire);
    }
  }
  return acquires;
}

}  // namespace lockd::state
