// NaiveLockDatabase: read-only queries.
#include <algorithm>
#include <iterator>

#include "absl/strings/match.h"
#include "tests/support/naive_lock_database.h"

namespace lockd::state {

std::string NaiveLockDatabase::OwnerOf(SessionId session) const {
  const auto it = sessions_.find(session);
  return it == sessions_.end() ? "" : it->second.owner_id;
}

HoldView NaiveLockDatabase::ViewOf(const std::string& name, const Request& request) const {
  const Claim& claim = *request.ClaimTaken(name);
  HoldView view;
  view.session = request.session;
  view.owner_id = OwnerOf(request.session);
  view.mode = claim.mode;
  view.permits = claim.permits;
  view.of = claim.of;
  view.granted_wall = request.taken.at(static_cast<size_t>(&claim - request.claims.data())).since;
  if (&claim == &request.claims.back()) view.value = request.value;
  ClusterTime end;
  if (request.state == Request::State::kIsClosed) {
    view.state = HoldState::kClosed;
    end = request.closed_until;
    view.is_lock_delay = end != request.grant.granted_at + request.at_least_ms;
    if (view.owner_id.empty()) view.owner_id = request.delayed_owner;
  } else {
    const Session& session = sessions_.at(request.session);
    end = session.end_deadline ? *session.end_deadline : session.Deadline();
    if (request.hold_deadline) end = std::min(end, *request.hold_deadline);
  }
  view.expiration_wall = wall_time_ + (end - time_);
  if (request.waits()) {
    view.state = HoldState::kReserved;
  } else {
    view.token = request.grant.token;
  }
  view.is_revoked = request.state == Request::State::kHolds && request.is_revoked;
  return view;
}

LockView NaiveLockDatabase::GetLock(const std::string& name) const {
  // Ordered by age: the key is a reservation's number or a hold's first token.
  std::map<uint64_t, HoldView> holds;
  uint64_t waiters = 0;
  for (const auto& [id, request] : requests_) {
    if (request.waits() && request.next().name == name) ++waiters;
    const Claim* const claim = request.ClaimTaken(name);
    if (claim == nullptr) continue;
    const uint64_t number =
        request.waits()
            ? request.taken.at(static_cast<size_t>(claim - request.claims.data())).number
            : request.first_token.value();
    holds.emplace(number, ViewOf(name, request));
  }
  LockView view;
  view.name = name;
  view.previous = PreviousEnd({Claim{name}});
  view.waiters = waiters;
  if (IsRestoring()) view.restore_delay_until = wall_time_ + (restore_until_ - time_);
  if (holds.empty()) return view;
  static_cast<HoldView&>(view) = holds.begin()->second;
  view.held = true;
  view.holds = holds.size();
  view.is_delayed = std::ranges::all_of(
      holds, [](const auto& hold) { return hold.second.state == HoldState::kClosed; });
  for (auto it = std::next(holds.begin());
       it != holds.end() && view.others.size() + 1 < kHoldsShownMax; ++it) {
    view.others.push_back(it->second);
  }
  return view;
}

std::vector<WaiterView> NaiveLockDatabase::GetQueue(const std::string& name,
                                                    size_t count_max) const {
  std::map<uint64_t, WaiterView> queue;
  for (const auto& [id, request] : requests_) {
    if (!request.waits() || request.next().name != name) continue;
    // A conversion precedes all other requests.
    WaiterView& view = queue[request.is_conversion() ? 0 : request.position];
    view.is_convert = request.is_conversion();
    view.is_absent = request.is_absent;
    view.session = request.session;
    view.owner_id = OwnerOf(request.session);
    view.acquire = request.acquire;
    view.mode = request.next().mode;
    view.permits = request.next().permits;
    view.of = request.next().of;
    if (request.came) view.waiting_ms = time_ - *request.came;
  }
  std::vector<WaiterView> views;
  for (const auto& [position, view] : queue) {
    if (views.size() < count_max) views.push_back(view);
  }
  return views;
}

std::vector<LockView> NaiveLockDatabase::Locks(const std::string& prefix) const {
  std::set<std::string> names;
  for (const auto& [id, request] : requests_) {
    for (size_t i = 0; i < request.taken.size(); ++i) names.insert(request.claims[i].name);
    if (request.waits() && !request.is_absent) names.insert(request.next().name);
  }
  std::vector<LockView> views;
  for (const std::string& name : names) {
    if (!absl::StartsWith(name, prefix)) continue;
    LockView& view = views.emplace_back(GetLock(name));
    view.others.clear();
    view.restore_delay_until = WallTime();
  }
  return views;
}

std::vector<SessionView> NaiveLockDatabase::Sessions() const {
  std::vector<SessionView> views;
  for (const auto& [id, session] : sessions_) {
    if (!IsLive(session)) continue;
    SessionView view;
    view.session = id;
    view.owner_id = session.owner_id;
    view.ttl_ms = session.ttl_ms;
    view.grace_ms = session.grace_ms;
    view.remaining_ms = session.Deadline() - time_;
    view.epoch = session.epoch;
    view.holds = NamesOf(id);
    view.waiters = NamesMissingOf(id);
    views.push_back(std::move(view));
  }
  return views;
}

bool NaiveLockDatabase::SessionIsLive(SessionId session) const {
  const auto it = sessions_.find(session);
  return it != sessions_.end() && IsLive(it->second);
}

bool NaiveLockDatabase::SessionHasEnded(SessionId session) const {
  const auto it = sessions_.find(session);
  return it != sessions_.end() && !IsLive(it->second);
}

int64_t NaiveLockDatabase::SessionGraceMs(SessionId session) const {
  return SessionIsLive(session) ? sessions_.at(session).grace_ms : 0;
}

std::vector<Sequence> NaiveLockDatabase::RevokedAcquires(SessionId session) const {
  const auto it = sessions_.find(session);
  if (it == sessions_.end()) return {};
  return {it->second.revoked_acquires.begin(), it->second.revoked_acquires.end()};
}

std::vector<Sequence> NaiveLockDatabase::WantedAcquires(SessionId session, size_t count_max) const {
  std::vector<Sequence> wanted;
  for (const auto& [id, request] : requests_) {
    if (request.session == session && request.state == Request::State::kHolds &&
        request.is_wanted && wanted.size() < count_max) {
      wanted.push_back(request.acquire);
    }
  }
  return wanted;
}

uint64_t NaiveLockDatabase::session_count() const {
  return static_cast<uint64_t>(std::count_if(sessions_.begin(), sessions_.end(), [](const auto& s) {
    return !s.second.end_deadline.has_value();
  }));
}

uint64_t NaiveLockDatabase::lock_count() const {
  uint64_t names = 0;
  for (const auto& [id, request] : requests_) names += request.taken.size();
  return names;
}

uint64_t NaiveLockDatabase::waiter_count() const {
  uint64_t names = 0;
  for (const auto& [id, request] : requests_) names += request.names_missing();
  return names;
}

bool NaiveLockDatabase::HasBacklog() const {
  return NextDeadline() <= time_ ||
         std::any_of(sessions_.begin(), sessions_.end(),
                     [](const auto& s) { return s.second.sweep_from.has_value(); }) ||
         std::any_of(requests_.begin(), requests_.end(),
                     [this](const auto& r) { return CanGoOn(r.second) || IsDueForMark(r.second); });
}

ClusterTime NaiveLockDatabase::NextDeadline() const {
  ClusterTime next = IsRestoring() ? restore_until_ : kNeverCluster;
  for (const Due& due : AllDeadlines()) next = std::min(next, due.deadline);
  return next;
}

}  // namespace lockd::state
