// The rules by which LockDatabase grants locks: limits, holds, and who is next in a queue.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "protocol/base/reach.h"
#include "server/state/lock_database.h"
#include "server/state/lock_modes.h"

namespace lockd::state {

AcquireResult LockDatabase::Outcome(AcquireOutcomeKind kind, LimitKind limit) {
  AcquireResult result;
  result.kind = kind;
  result.limit = limit;
  return result;
}

AcquireResult LockDatabase::Granted(const Grant& grant) {
  AcquireResult result;
  result.kind = AcquireOutcomeKind::kGranted;
  result.grant = grant;
  return result;
}

// ---- Limits

LimitKind LockDatabase::HoldLimit(uint32_t slot, uint64_t names) const {
  if (locks_.hold_count() + names > settings_.locks_max) return LimitKind::kLocksMax;
  const Session& session = sessions_[slot];
  if (session.holds + names > settings_.locks_per_session_max) {
    return LimitKind::kLocksPerSessionMax;
  }
  if (session.account->usage.holds + names > LimitsOf(session).locks) return LimitKind::kLocksQuota;
  return LimitKind::kNone;
}

LimitKind LockDatabase::WaitLimit(uint32_t slot, uint64_t names) const {
  const Session& session = sessions_[slot];
  if (locks_.waiting_names() + sessions_.outcome_count() + names > settings_.waiters_max) {
    return LimitKind::kWaitersMax;
  }
  if (session.waiting_names + session.outcomes.size() + names > settings_.waiters_per_session_max) {
    return LimitKind::kWaitersPerSessionMax;
  }
  if (session.account->usage.waiting_names + names > LimitsOf(session).waiters) {
    return LimitKind::kWaitersQuota;
  }
  return LimitKind::kNone;
}

// ---- Holds

size_t LockDatabase::CountOpen(const std::vector<Claim>& claims) const {
  size_t open = 0;
  for (const Claim& claim : claims) {
    const uint32_t lock = locks_.Find(claim.name);
    if (lock != kNoRecord && !locks_.IsOpenTo(lock, claim.mode, claim.permits, claim.of)) break;
    ++open;
  }
  return open;
}

uint32_t LockDatabase::FindOrCreate(absl::string_view name) {
  const HashedName hashed = locks_.Hash(name);
  const uint32_t lock = locks_.Find(hashed);
  return lock == kNoRecord ? locks_.Create(hashed) : lock;
}

bool LockDatabase::HoldIsDead(const HoldRecord& hold) const {
  return hold.deadline() <= time_;
}

Grant LockDatabase::GrantOf(uint32_t id) const {
  const HoldRecord& hold = locks_.hold(id);
  Grant grant;
  grant.token = hold.token;
  grant.mode = hold.spec.mode;
  grant.fence_floor = hold.first_token();
  if (hold.spec.mode != LockMode::kExclusive || hold.next_part != kNoRecord) {
    for (uint32_t part = id; part != kNoRecord; part = locks_.hold(part).next_part) {
      grant.fence_floor = std::min(grant.fence_floor, locks_.FloorOf(locks_.hold(part).lock));
    }
  }
  grant.granted_at = hold.granted_at;
  if (hold.spec.max_hold_ms != 0) {
    grant.hold_deadline = hold.granted_at + hold.spec.max_hold_ms;
  }
  if (!hold_ends_.empty()) grant.previous = PreviousOf(id);
  if (hold.spec.more) grant.is_wanted = hold.spec.more->is_wanted;
  return grant;
}

namespace {

// What is at one of several names: the last one has what belongs to the whole hold.
HoldSpec SpecOfPart(LockMode mode, uint64_t permits, uint64_t of, HoldState state) {
  HoldExtras extras;
  extras.permits = permits;
  extras.of = of;
  extras.state = state;
  extras.is_part = true;
  return HoldSpec{.max_hold_ms = 0, .mode = mode, .more = std::move(extras)};
}

// Goes on from the name that the request speaks of to the one of these that comes after it.
void GoOnTo(size_t next, HoldSpec* spec) {
  HoldExtras more = *spec->more;
  spec->mode = more.also[next].mode;
  more.permits = more.also[next].permits;
  more.of = more.also[next].of;
  more.also.erase(more.also.begin(), more.also.begin() + static_cast<std::ptrdiff_t>(next) + 1);
  spec->more.Set(std::move(more));
}

}  // namespace

Grant LockDatabase::GrantNames(uint32_t lock, uint32_t slot, Sequence acquire, const HoldSpec& spec,
                               uint32_t reserved) {
  HoldRecord hold;
  hold.session = sessions_[slot].id;
  hold.acquire = acquire;
  hold.token = FencingToken(NextNumber());
  hold.granted_at = time_;
  hold.granted_wall = wall_time_;
  hold.session_slot = slot;
  if (reserved == kNoRecord && (!spec.more || spec.more->also.empty())) {
    hold.spec = spec;
    return Begin(AddHold(lock, hold));
  }
  LOCKD_REACH(kSeveralNamesGranted);
  const auto add_part = [&](uint32_t at, HoldSpec part) {
    hold.spec = std::move(part);
    hold.next_part = AddHold(at, hold);
  };
  while (reserved != kNoRecord) {
    const HoldRecord taken = locks_.hold(reserved);
    locks_.RemoveHold(reserved);
    sessions_.CountHolds(slot, -1);
    const HoldExtras& more = *taken.spec.more;
    add_part(taken.lock, SpecOfPart(taken.spec.mode, more.permits, more.of, HoldState::kHeld));
    reserved = taken.next_part;
  }
  const HoldExtras& more = *spec.more;
  HoldSpec last = spec;
  if (!more.also.empty()) {
    add_part(lock, SpecOfPart(spec.mode, more.permits, more.of, HoldState::kHeld));
    for (size_t i = 0; i + 1 < more.also.size(); ++i) {
      const Claim& claim = more.also[i];
      add_part(FindOrCreate(claim.name),
               SpecOfPart(claim.mode, claim.permits, claim.of, HoldState::kHeld));
    }
    lock = FindOrCreate(more.also.back().name);
    GoOnTo(more.also.size() - 1, &last);
  }
  hold.spec = std::move(last);
  return Begin(AddHold(lock, hold));
}

Grant LockDatabase::Begin(uint32_t hold) {
  if (locks_.hold(hold).awaits_mark()) MarkAtGrant(hold);
  if (changes_ != nullptr) [[unlikely]]
    RecordHold(LockChangeKind::kGranted, hold);
  return GrantOf(hold);
}

uint64_t LockDatabase::WaitAt(uint32_t lock, WaiterRecord waiter, size_t taken) {
  if (taken > 0) {
    LOCKD_REACH(kNameReserved);
    HoldRecord hold;
    hold.session = waiter.session;
    hold.acquire = waiter.acquire;
    hold.granted_at = time_;
    hold.granted_wall = wall_time_;
    hold.session_slot = waiter.session_slot;
    hold.next_part = waiter.reserved;
    const auto reserve = [&](uint32_t at, LockMode mode, uint64_t permits, uint64_t of) {
      hold.token = FencingToken(NextNumber());
      hold.spec = SpecOfPart(mode, permits, of, HoldState::kReserved);
      hold.next_part = AddHold(at, hold);
    };
    const HoldExtras& more = *waiter.spec.more;
    reserve(lock, waiter.spec.mode, more.permits, more.of);
    for (size_t i = 0; i + 1 < taken; ++i) {
      const Claim& claim = more.also[i];
      reserve(FindOrCreate(claim.name), claim.mode, claim.permits, claim.of);
    }
    waiter.reserved = hold.next_part;
    lock = locks_.Find(more.also[taken - 1].name);
    GoOnTo(taken - 1, &waiter.spec);
  }
  waiter.position = NextNumber();
  if (feature_level_ >= 2) waiter.queued_at = time_;
  const uint64_t before = locks_[lock].waiter_count;
  const uint32_t id = AddWaiter(lock, waiter);
  if (changes_ != nullptr) [[unlikely]]
    RecordWaiter(LockChangeKind::kQueued, id);
  return before;
}

uint32_t LockDatabase::AddHold(uint32_t lock, const HoldRecord& hold) {
  const uint32_t id = locks_.AddHold(lock, hold);
  if (hold.session_slot != kNoRecord) sessions_.CountHolds(hold.session_slot, 1);
  NoteContention(lock);
  if (hold.is_part()) return id;
  if (hold.spec.more) BeginAwaitingMark(id);
  if (hold.session_slot != kNoRecord) {
    sessions_.AddAcquire(hold.session_slot, hold.acquire, AcquireRef::Holding(id));
    if (hold.spec.more && hold.spec.more->is_wanted) {
      sessions_.AddWanted(hold.session_slot, hold.acquire);
    }
  }
  if (hold.deadline() != kNeverCluster) ArmHold(id);
  return id;
}

void LockDatabase::ArmHold(uint32_t id) {
  const HoldRecord& hold = locks_.hold(id);
  locks_.set_hold_deadline_handle(
      id, deadlines_.Arm({hold.deadline(), hold.first_token().value(), DeadlineKind::kHold, id}));
}

uint32_t LockDatabase::AddWaiter(uint32_t lock, const WaiterRecord& waiter) {
  const uint32_t id =
      waiter.is_conversion()
          ? locks_.AddConversion(
                sessions_.FindHold(waiter.session_slot, waiter.spec.more->converts), waiter)
          : locks_.Enqueue(lock, waiter);
  if (waiter.spec.more) dependences_.Add(waiter, id);
  NoteContention(lock);
  sessions_.AddAcquire(waiter.session_slot, waiter.acquire, AcquireRef::Waiting(id));
  sessions_.CountWaiting(waiter.session_slot, static_cast<int64_t>(waiter.names()));
  if (waiter.deadline != kNeverCluster) {
    locks_.set_waiter_deadline_handle(
        id, deadlines_.Arm({waiter.deadline, waiter.position, DeadlineKind::kWait, id}));
  }
  return id;
}

uint64_t LockDatabase::EndHold(uint32_t hold, HoldEnd end, bool is_unused) {
  DropConversionOf(hold);
  const HoldRecord& record = locks_.hold(hold);
  if (record.is_revoked()) end = HoldEnd::kRevoked;
  const bool is_released = end == HoldEnd::kReleased;
  if (!is_released || (!is_unused && !hold_ends_.empty())) NoteEnd(hold, end);
  if (changes_ != nullptr) [[unlikely]]
    RecordHold(is_released ? LockChangeKind::kReleased : LockChangeKind::kEnded, hold, end);
  deadlines_.Disarm(record.deadline_handle);
  locks_.set_hold_deadline_handle(hold, kNoRecord);
  sessions_.RemoveAcquire(record.session_slot, record.acquire);
  if (record.spec.more) {
    const HoldExtras& more = *record.spec.more;
    EndAwaitingMark(hold);
    if (more.is_wanted) sessions_.RemoveWanted(record.session_slot, record.acquire);
    ClusterTime until;
    if (!is_unused && more.at_least_ms > 0) until = record.granted_at + more.at_least_ms;
    // A refounding was a lock-delay itself.
    if (!is_released && end != HoldEnd::kUnknown && more.lock_delay_ms > 0) {
      until = std::max(until, time_ + more.lock_delay_ms);
    }
    if (until > time_ && end != HoldEnd::kRevoked) return CloseNames(hold, until);
  }
  return FreeNames(hold);
}

uint64_t LockDatabase::FreeNames(uint32_t hold) {
  uint64_t names = 0;
  while (hold != kNoRecord) {
    const HoldRecord& record = locks_.hold(hold);
    const uint32_t next = record.next_part;
    if (record.session_slot != kNoRecord) sessions_.CountHolds(record.session_slot, -1);
    freed_.push_back(record.lock);
    locks_.RemoveHold(hold);
    hold = next;
    ++names;
  }
  return names;
}

uint64_t LockDatabase::CloseNames(uint32_t hold, ClusterTime until) {
  LOCKD_REACH(kNameClosed);
  uint64_t names = 0;
  for (uint32_t id = hold; id != kNoRecord; id = locks_.hold(id).next_part) {
    const HoldRecord& record = locks_.hold(id);
    HoldExtras extras = *record.spec.more;
    extras.state = HoldState::kClosed;
    extras.closed_until = until;
    extras.value.clear();
    extras.wants_notice = false;
    extras.is_wanted = false;
    sessions_.CountHolds(record.session_slot, -1);
    locks_.ChangeHold(id, std::move(extras));
    locks_.set_session_slot(id, kNoRecord);
    ++names;
  }
  ArmHold(hold);
  ShareDeadline(hold);
  return names;
}

// So each name of a closed hold leads to the one that stands for all of them.
void LockDatabase::ShareDeadline(uint32_t hold) {
  const uint32_t handle = locks_.hold(hold).deadline_handle;
  for (uint32_t id = hold; id != kNoRecord; id = locks_.hold(id).next_part) {
    locks_.set_hold_deadline_handle(id, handle);
  }
}

uint64_t LockDatabase::OpenNames(uint32_t hold) {
  LOCKD_REACH(kClosedNameOpens);
  deadlines_.Disarm(locks_.hold(hold).deadline_handle);
  return FreeNames(hold);
}

// ---- Who is next

void LockDatabase::HandOn() {
  if (freed_.empty() && (left_over_.empty() || handing_on_left_ == 0)) return;
  // The common case: a single lock that was only ever asked for in exclusive mode.
  if (freed_.size() == 1 && left_over_.empty() && locks_[freed_.front()].modes == kNoRecord) {
    const uint32_t lock = freed_.front();
    freed_.clear();
    bool dropped = false;
    for (uint32_t next = locks_.NextToTake(lock); next != kNoRecord && freed_.empty();
         next = locks_.NextToTake(lock)) {
      const std::optional<uint64_t> further = TakeOrDrop(next);
      handing_on_left_ -= std::min(handing_on_left_, further.value_or(0));
      if (further.has_value() && dropped) LOCKD_REACH(kGrantToWaiterAfterDeadWaiter);
      dropped = !further.has_value();
    }
    if (freed_.empty()) {
      if (locks_[lock].first_hold == kNoRecord) locks_.Erase(lock);
      return;
    }
    freed_.push_back(lock);  // a request went that had reserved others
  }
  // Among those who could be served at all these locks, the one that has waited longest comes
  // first, so that tokens and limits do not go by the order in which locks were freed. Those at
  // fresh locks are served whatever is left of the budget.
  absl::btree_set<Candidate> candidates;
  absl::btree_set<uint32_t> fresh;
  const auto look_at = [&](uint32_t lock) {
    if (!locks_.slab().IsLive(lock)) return;
    if (locks_[lock].first_hold == kNoRecord && locks_[lock].waiter_count == 0) {
      fresh.erase(lock);
      locks_.Erase(lock);
      return;
    }
    const uint32_t next = locks_.NextToTake(lock);
    if (next == kNoRecord) return;
    (fresh.contains(lock) ? candidates : left_over_).emplace(locks_.waiter(next).position, lock);
  };
  const auto look_at_freed = [&] {
    if (freed_.size() > 1) LOCKD_REACH(kSeveralLocksFreedAtOnce);
    fresh.insert(freed_.begin(), freed_.end());
    for (const uint32_t lock : std::exchange(freed_, {})) look_at(lock);
  };
  look_at_freed();
  bool dropped = false;
  for (;;) {
    const bool has_budget = handing_on_left_ > 0 && !left_over_.empty();
    if (candidates.empty() && !has_budget) break;
    const bool is_left_over =
        candidates.empty() || (has_budget && *left_over_.begin() < *candidates.begin());
    absl::btree_set<Candidate>& from = is_left_over ? left_over_ : candidates;
    const auto [position, lock] = *from.begin();
    from.erase(from.begin());
    const uint32_t next = NextAt(position, lock);
    if (next != kNoRecord) {
      const std::optional<uint64_t> further = TakeOrDrop(next);
      if (further.has_value()) {
        if (dropped) LOCKD_REACH(kGrantToWaiterAfterDeadWaiter);
        const uint64_t units = *further + (fresh.erase(lock) > 0 ? 0 : 1);
        handing_on_left_ -= std::min(handing_on_left_, units);
      }
      dropped = !further.has_value();
    }
    look_at_freed();
    look_at(lock);
  }
}

uint32_t LockDatabase::NextAt(uint64_t position, uint32_t lock) const {
  const uint32_t next = locks_.slab().IsLive(lock) ? locks_.NextToTake(lock) : uint32_t{kNoRecord};
  return next != kNoRecord && locks_.waiter(next).position == position ? next : uint32_t{kNoRecord};
}

// Whoever stands there first may have gone since, or somebody else may be next at his lock.
void LockDatabase::TidyLeftOver() {
  while (!left_over_.empty()) {
    const auto [position, lock] = *left_over_.begin();
    if (NextAt(position, lock) != kNoRecord) {
      LOCKD_REACH(kHandingOnLeftToNextEntry);
      return;
    }
    left_over_.erase(left_over_.begin());
    const uint32_t next =
        locks_.slab().IsLive(lock) ? locks_.NextToTake(lock) : uint32_t{kNoRecord};
    if (next != kNoRecord) left_over_.emplace(locks_.waiter(next).position, lock);
  }
}

std::optional<uint64_t> LockDatabase::TakeOrDrop(uint32_t id) {
  const WaiterRecord& queued = locks_.waiter(id);
  // The session may have died, or the wait ended, since it queued: being first is not enough.
  const Session& session = sessions_[queued.session_slot];
  if (!session.IsLiveAt(time_) || queued.deadline <= time_) {
    if (session.IsLiveAt(time_)) LOCKD_REACH(kWaitTimesOutInSameEntry);
    if (!session.IsLiveAt(time_) && !session.ended) LOCKD_REACH(kWaiterSessionExpiresInSameEntry);
    DropDeadWaiter(id);
    return std::nullopt;
  }
  if (queued.is_conversion()) return FinishConversion(id);
  const size_t further = CountOpen(queued.spec.more->also);
  const LimitKind limit = HoldLimit(queued.session_slot, 1 + further);
  if (limit != LimitKind::kNone) {
    FinishWaiter(id, Outcome(AcquireOutcomeKind::kLimit, limit));
    return std::nullopt;
  }
  WaiterRecord waiter = queued;
  const bool has_all = further == waiter.spec.more->also.size();
  if (changes_ != nullptr && !has_all) [[unlikely]]
    RecordWaiter(LockChangeKind::kLeft, id);
  LeaveQueue(id);
  if (!has_all) {
    WaitAtNext(std::move(waiter), 1 + further);
    return further;
  }
  const AcquireResult outcome = Granted(
      GrantNames(waiter.lock, waiter.session_slot, waiter.acquire, waiter.spec, waiter.reserved));
  sessions_.AddOutcome(waiter.session_slot, waiter.acquire, outcome);
  if (waiter.queued_at != kNeverCluster) queue_waits_ms_->push_back(time_ - waiter.queued_at);
  events_->push_back(AcquireDone{waiter.session, waiter.acquire, outcome});
  return further;
}

void LockDatabase::WaitAtNext(WaiterRecord waiter, size_t taken) {
  const uint32_t lock = waiter.lock;
  const uint32_t slot = waiter.session_slot;
  const Sequence acquire = waiter.acquire;
  const bool is_inherited = waiter.spec.more->is_inherited;
  (void)WaitAt(lock, std::move(waiter), taken);
  if (is_inherited) return;
  std::vector<CycleStep> cycle = CycleOf(slot, acquire);
  if (cycle.empty()) return;
  (void)FinishWaiter(sessions_[slot].acquires.find(acquire)->second.record(),
                     Outcome(AcquireOutcomeKind::kDeadlock));
  std::get<AcquireDone>(events_->back()).cycle = std::move(cycle);
}

void LockDatabase::LeaveQueue(uint32_t waiter) {
  const WaiterRecord& record = locks_.waiter(waiter);
  if (record.spec.more) dependences_.Remove(record, waiter);
  deadlines_.Disarm(record.deadline_handle);
  sessions_.RemoveAcquire(record.session_slot, record.acquire);
  sessions_.CountWaiting(record.session_slot, -static_cast<int64_t>(record.names()));
  const uint32_t lock = record.lock;
  locks_.RemoveWaiter(waiter);
  NoteContention(lock);  // the next one may ask for more permits
}

uint64_t LockDatabase::RemoveWaiter(uint32_t waiter) {
  const uint32_t lock = locks_.waiter(waiter).lock;
  const uint32_t reserved = locks_.waiter(waiter).reserved;
  if (changes_ != nullptr) [[unlikely]]
    RecordWaiter(LockChangeKind::kLeft, waiter);
  LeaveQueue(waiter);
  // Who waited behind it may be next; not where all exclude each other.
  if (locks_[lock].modes != kNoRecord) freed_.push_back(lock);
  return FreeNames(reserved);
}

uint64_t LockDatabase::FinishWaiter(uint32_t waiter, const AcquireResult& outcome) {
  const SessionId session = locks_.waiter(waiter).session;
  const uint32_t slot = locks_.waiter(waiter).session_slot;
  const Sequence acquire = locks_.waiter(waiter).acquire;
  const uint64_t reserved = RemoveWaiter(waiter);
  sessions_.AddOutcome(slot, acquire, outcome);
  events_->push_back(AcquireDone{session, acquire, outcome});
  return reserved;
}

bool LockDatabase::LeavesCycle(uint32_t slot, Sequence acquire) {
  cycle_ = CycleOf(slot, acquire);
  if (cycle_.empty()) return false;
  const uint32_t waiter = sessions_[slot].acquires.find(acquire)->second.record();
  if (locks_.waiter(waiter).spec.more->is_inherited) return false;
  (void)RemoveWaiter(waiter);
  HandOn();
  return true;
}

std::vector<CycleStep> LockDatabase::CycleOf(uint32_t slot, Sequence acquire) {
  const uint32_t id = sessions_[slot].acquires.find(acquire)->second.record();
  const WaiterRecord& waiter = locks_.waiter(id);
  // Nobody waits for a request that has taken nothing, unless the request says so.
  if (waiter.reserved == kNoRecord && DependencesOf(waiter) == 0) return {};
  std::vector<CycleStep> cycle = FindCycle(locks_, sessions_, dependences_, id, &cycle_looks_left_);
  if (!cycle.empty()) LOCKD_REACH(kDeadlockFound);
  if (cycle.size() > 1) LOCKD_REACH(kDeadlockOfSeveral);
  return cycle;
}

uint64_t LockDatabase::DropDeadWaiter(uint32_t waiter) {
  const bool is_live = sessions_[locks_.waiter(waiter).session_slot].IsLiveAt(time_);
  return is_live ? FinishWaiter(waiter, Outcome(AcquireOutcomeKind::kTimedOut))
                 : RemoveWaiter(waiter);
}

AcquireResult LockDatabase::CancelWaiter(uint32_t waiter) {
  const WaiterRecord& record = locks_.waiter(waiter);
  if (record.deadline <= time_ || !sessions_[record.session_slot].IsLiveAt(time_)) {
    DropDeadWaiter(waiter);
    return Outcome(AcquireOutcomeKind::kTimedOut);
  }
  const AcquireResult cancelled = Outcome(AcquireOutcomeKind::kCancelled);
  FinishWaiter(waiter, cancelled);
  return cancelled;
}

}  // namespace lockd::state
