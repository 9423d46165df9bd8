#include "tests/support/naive_lock_database.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/policy_chunks.h"

namespace lockd::state {
namespace {

template <typename Value>
CommandResult Gives(Value value) {
  CommandResult result;
  result.value = std::move(value);
  return result;
}

// What a command's reply looks like.
template <typename C>
struct ReplyOf;
template <>
struct ReplyOf<Acquire> {
  using type = AcquireResult;
};
template <>
struct ReplyOf<Release> {
  using type = ReleaseResult;
};
template <>
struct ReplyOf<Cancel> {
  using type = CancelResult;
};
template <>
struct ReplyOf<Reconcile> {
  using type = ReconcileResult;
};
template <>
struct ReplyOf<SetValue> {
  using type = SetValueResult;
};

template <typename Value>
CommandResult GivesReply(const Value& value) {
  CommandResult result = Gives(value);
  if constexpr (std::is_same_v<Value, AcquireResult>) result.limit = LimitName(value.limit);
  if constexpr (std::is_same_v<Value, SetValueResult>) {
    if (value.outcome == SetValueOutcome::kLimit) {
      result.limit = LimitName(LimitKind::kValueBytesMax);
    }
    if (value.outcome == SetValueOutcome::kQuota) {
      result.limit = LimitName(LimitKind::kValueBytesQuota);
    }
  }
  return result;
}

// What the end of a session is for its holds.
HoldEnd EndOfHolds(SessionEndReason reason) {
  switch (reason) {
    case SessionEndReason::kClosed:
    case SessionEndReason::kGivenBack:
    case SessionEndReason::kCutOff:
      return HoldEnd::kReleased;
    case SessionEndReason::kExpired:
      return HoldEnd::kExpired;
    case SessionEndReason::kDisconnected:
      return HoldEnd::kDisconnected;
    case SessionEndReason::kRefounded:
      return HoldEnd::kUnknown;
    case SessionEndReason::kRevoked:
      return HoldEnd::kRevoked;
  }
  return HoldEnd::kUnknown;
}

// What is begun is finished, even if it costs more than is left.
void Spend(uint64_t& budget, uint64_t units) {
  budget -= std::min(budget, units);
}

}  // namespace

// ---- Apply

ApplyResult NaiveLockDatabase::Apply(ClusterTime time, const Batch* batch) {
  LOCKD_CHECK(time >= time_);
  time_ = time;
  if (batch != nullptr) wall_time_ = batch->wall_time;
  events_.clear();
  ApplyResult result;
  hand_on_budget_ = settings_.cleanup_holds_max;
  mark_budget_ = settings_.cleanup_holds_max;
  sweep_budget_ = settings_.cleanup_holds_max;
  HandOn();  // what the last entry left
  CleanUp();
  ForgetOldEnds();
  if (batch != nullptr) {
    for (const Command& command : batch->commands) {
      result.results.push_back(ValidateCommand(command, settings_, feature_level_).ok()
                                   ? std::visit([this](const auto& c) { return Do(c); }, command)
                                   : Refused(Refusal::kInvalid));
      HandOn();
    }
  }
  ContinueSweeps();
  MarkForWaiters();
  result.events = std::move(events_);
  return result;
}

std::vector<NaiveLockDatabase::Due> NaiveLockDatabase::AllDeadlines() const {
  std::vector<Due> all;
  for (const auto& [id, session] : sessions_) {
    if (!session.end_deadline) {
      all.push_back({session.Deadline(), id.value(), Due::Kind::kSession, {}});
    } else if (!session.end_is_done) {
      all.push_back({*session.end_deadline, id.value(), Due::Kind::kSession, {}});
    } else {
      all.push_back({session.kept_until, id.value(), Due::Kind::kKeptSession, {}});
    }
  }
  for (const auto& [id, request] : requests_) {
    const uint64_t token = request.first_token.value();
    switch (request.state) {
      case Request::State::kWaits:
        if (request.wait_deadline) {
          all.push_back({*request.wait_deadline, request.position, Due::Kind::kRequest, id});
        }
        break;
      case Request::State::kHolds:
        if (request.hold_deadline) {
          all.push_back({*request.hold_deadline, token, Due::Kind::kRequest, id});
        }
        break;
      case Request::State::kIsClosed:
        all.push_back({request.closed_until, token, Due::Kind::kRequest, id});
        break;
    }
  }
  return all;
}

void NaiveLockDatabase::CleanUp() {
  uint64_t budget = settings_.cleanup_holds_max;
  while (budget > 0) {
    const std::vector<Due> all = AllDeadlines();
    const auto first = std::min_element(all.begin(), all.end());
    if (first == all.end() || first->deadline > time_) return;
    switch (first->kind) {
      case Due::Kind::kSession: {
        Session& session = sessions_.at(SessionId(first->id));
        if (session.end_deadline) {
          ContinueEnd(session, budget);
        } else {
          BeginEnd(session, session.ReasonOfExpiry(), first->deadline, budget);
        }
        break;
      }
      case Due::Kind::kKeptSession:
        sessions_.erase(SessionId(first->id));
        --budget;
        break;
      case Due::Kind::kRequest:
        CleanUp(requests_.at(first->request), budget);
        break;
    }
    HandOn();
  }
}

void NaiveLockDatabase::CleanUp(Request& request, uint64_t& budget) {
  switch (request.state) {
    case Request::State::kWaits:
      Spend(budget, 1 + request.taken.size());
      LookAt(request);
      break;
    case Request::State::kHolds:
      Spend(budget, request.claims.size());
      if (IsLive(sessions_.at(request.session)) && !request.is_revoked) {
        events_.push_back(HoldExpired{request.session, request.grant.token});
      }
      EndHold(request, HoldEnd::kMaxHold);
      break;
    case Request::State::kIsClosed:
      Spend(budget, request.claims.size());
      Remove(request);
      break;
  }
}

void NaiveLockDatabase::BeginEnd(Session& session, SessionEndReason reason, ClusterTime deadline,
                                 uint64_t& budget) {
  events_.push_back(SessionEnded{session.id, reason});
  session.end_deadline = deadline;
  session.end_reason = reason;
  session.sweep_from.reset();
  session.kept_until = time_ + kEndedSessionKeptMs;
  --budget;
  ContinueEnd(session, budget);
}

void NaiveLockDatabase::ContinueEnd(Session& session, uint64_t& budget) {
  const SessionId id = session.id;
  for (const Sequence acquire : AcquiresOf(id)) {
    if (budget == 0) break;
    if (FindRequest(id, acquire) == nullptr) continue;  // a conversion that went with its hold
    const Request& request = *FindRequest(id, acquire);
    Spend(budget, request.taken.size() + (request.waits() ? 1 : 0));
    if (request.waits()) {
      Remove(request);
    } else {
      EndHold(request, EndOfHolds(session.end_reason),
              session.end_reason == SessionEndReason::kGivenBack);
    }
  }
  // Handing on may come across the session's own waiters, and then nothing may be left.
  HandOn();
  if (!AcquiresOf(id).empty()) return;
  session.end_is_done = true;
  if (feature_level_ >= 3) session.outcomes.clear();
  if (session.replies.empty() && session.outcomes.empty()) sessions_.erase(id);
}

// ---- Sessions

bool NaiveLockDatabase::IsLive(const Session& session) const {
  return !session.end_deadline && session.Deadline() > time_;
}

NaiveLockDatabase::Session* NaiveLockDatabase::Find(SessionId session) {
  const auto it = sessions_.find(session);
  return it == sessions_.end() ? nullptr : &it->second;
}

Refusal NaiveLockDatabase::CheckConnection(SessionId id, ConnectionEpoch epoch) const {
  const auto it = sessions_.find(id);
  if (it == sessions_.end() || !IsLive(it->second)) return Refusal::kSessionEnded;
  return it->second.epoch == epoch ? Refusal::kNone : Refusal::kStaleEpoch;
}

void NaiveLockDatabase::Forget(Session& session, const std::vector<Sequence>& acquires) {
  for (const Sequence acquire : acquires) session.outcomes.erase(acquire);
}

CommandResult NaiveLockDatabase::Do(const OpenSession& command) {
  if (command.follows_unanswered) ++open_index_;
  for (auto& [id, session] : sessions_) {
    if (!IsLive(session) || session.nonce != command.nonce) continue;
    if (session.is_revoked) return Refused(Refusal::kSessionEnded);
    if (!policy_.is_none() && !session.principal.empty() &&
        session.principal != *command.principal) {
      return Refused(Refusal::kWrongSecret);
    }
    SessionResult found = Attach(session);
    found.outcomes.clear();
    return Gives(found);
  }
  const bool is_full = sessions_.size() >= 2 * settings_.sessions_max;
  if (session_count() >= settings_.sessions_max || (is_full && feature_level_ < 3)) {
    CommandResult limit = Refused(Refusal::kLimit);
    limit.limit = LimitName(LimitKind::kSessionsMax);
    return limit;
  }
  if (UsedBy(*command.principal).sessions >= AllowedTo(*command.principal).sessions) {
    return Refused(Refusal::kLimit, LimitKind::kSessionsQuota);
  }
  if (is_full) EvictEndedSession();
  Session session;
  session.id = SessionId(++counter_);
  session.nonce = command.nonce;
  session.owner_id = command.owner_id;
  session.principal = *command.principal;
  session.ttl_ms = command.ttl_ms;
  session.grace_ms = command.grace_ms;
  if (command.confirm_within_ms != 0) session.unconfirmed_ms = command.confirm_within_ms;
  session.epoch = ConnectionEpoch(1);
  Renew(session);
  SessionResult result;
  result.session = session.id;
  result.epoch = session.epoch;
  sessions_.emplace(session.id, std::move(session));
  NoteTtls();
  return Gives(result);
}

void NaiveLockDatabase::NoteTtls() {
  for (const auto& [id, session] : sessions_) {
    if (feature_level_ >= 7) longest_ttl_ms_ = std::max(longest_ttl_ms_, session.ttl_ms);
  }
}

void NaiveLockDatabase::EvictEndedSession() {
  std::map<std::string, std::set<std::pair<ClusterTime, SessionId>>> kept;
  for (const auto& [id, session] : sessions_) {
    if (session.end_is_done) kept[session.principal].emplace(session.kept_until, id);
  }
  std::set<std::pair<ClusterTime, SessionId>> most;
  for (const auto& [principal, sessions] : kept) {
    if (sessions.size() >= most.size()) most = sessions;
  }
  if (!most.empty()) sessions_.erase(most.begin()->second);
}

CommandResult NaiveLockDatabase::Do(const AttachSession& command) {
  Session* session = Find(command.session);
  if (session == nullptr || !CanBeRenewed(*session)) return Refused(Refusal::kSessionEnded);
  if (session->nonce != command.nonce) return Refused(Refusal::kWrongSecret);
  if (!command.skips_confirmation) session->unconfirmed_ms.reset();
  return Gives(Attach(*session));
}

CommandResult NaiveLockDatabase::Do(const TakeOverSession& command) {
  Session* session = Find(command.session);
  if (session == nullptr || !CanBeRenewed(*session)) return Refused(Refusal::kSessionEnded);
  if (session->nonce != command.new_nonce) {
    if (session->nonce != command.nonce) return Refused(Refusal::kWrongSecret);
    for (const auto& [id, other] : sessions_) {
      if (IsLive(other) && other.nonce == command.new_nonce) return Refused(Refusal::kWrongSecret);
    }
    session->nonce = command.new_nonce;
  }
  session->unconfirmed_ms.reset();
  return Gives(Attach(*session));
}

SessionResult NaiveLockDatabase::Attach(Session& session) {
  ++session.epoch;
  Renew(session);
  session.grace_deadline.reset();
  SessionResult result;
  result.session = session.id;
  result.epoch = session.epoch;
  result.found = true;
  result.outcomes.assign(session.outcomes.begin(), session.outcomes.end());
  SetAbsent(session, false);
  return result;
}

CommandResult NaiveLockDatabase::Do(const KeepAlives& command) {
  KeepAliveResults results;
  for (const KeepAlives::One& one : command.sessions) {
    const Session* const known = Find(one.session);
    results.sessions.push_back(known != nullptr && known->is_revoked
                                   ? Refusal::kSessionEnded
                                   : CheckConnection(one.session, one.epoch));
    if (results.sessions.back() != Refusal::kNone) continue;
    Session& session = sessions_.at(one.session);
    Renew(session);
    Forget(session, one.acknowledged_acquires);
  }
  return Gives(results);
}

CommandResult NaiveLockDatabase::Do(const CloseSession& command) {
  const SessionEndReason reason = command.is_unused    ? SessionEndReason::kGivenBack
                                  : command.is_cut_off ? SessionEndReason::kCutOff
                                                       : SessionEndReason::kClosed;
  if (!command.nonce.empty()) return CloseByNonce(command, reason);
  const Refusal refusal = CheckConnection(command.session, command.epoch);
  if (refusal != Refusal::kNone) return Refused(refusal);
  uint64_t budget = settings_.cleanup_holds_max;
  BeginEnd(sessions_.at(command.session), reason, time_, budget);
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::CloseByNonce(const CloseSession& command,
                                              SessionEndReason reason) {
  Session* session = Find(command.session);
  if (session == nullptr) return Refused(Refusal::kSessionEnded);
  const bool has_revoked = !session->revoked_acquires.empty();
  if (session->end_deadline && session->nonce == command.nonce && !has_revoked &&
      EndOfHolds(session->end_reason) == HoldEnd::kReleased) {
    return Gives(CloseResult{CloseOutcome::kAlreadyClosed});
  }
  if (!CanBeRenewed(*session)) return Refused(Refusal::kSessionEnded);
  if (session->nonce != command.nonce) return Refused(Refusal::kWrongSecret);
  const std::set<Sequence> acquires = AcquiresOf(session->id);
  bool holds = false;
  for (const Sequence acquire : acquires) {
    const Request& request = *FindRequest(session->id, acquire);
    if (request.waits()) continue;
    holds = true;
    const bool is_overdue =
        request.max_hold_ms != 0 && request.grant.granted_at + request.max_hold_ms <= time_;
    if (is_overdue && acquires.size() == 1 && !has_revoked)
      return Gives(CloseResult{CloseOutcome::kLost});
  }
  uint64_t budget = settings_.cleanup_holds_max;
  BeginEnd(*session, reason, time_, budget);
  return Gives(CloseResult{holds && !has_revoked ? CloseOutcome::kClosed : CloseOutcome::kLost});
}

CommandResult NaiveLockDatabase::Do(const Disconnect& command) {
  const Refusal refusal = CheckConnection(command.session, command.epoch);
  if (refusal != Refusal::kNone) return Refused(refusal);
  Session& session = sessions_.at(command.session);
  if (session.grace_ms != 0 && !session.grace_deadline) {
    session.grace_deadline = After(session.grace_ms);
  }
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const AbandonSession& command) {
  Session* session = Find(command.session);
  if (session == nullptr || !IsLive(*session)) return Refused(Refusal::kSessionEnded);
  if (session->nonce != command.nonce) return Refused(Refusal::kWrongSecret);
  if (command.is_lost) {
    uint64_t budget = settings_.cleanup_holds_max;
    BeginEnd(*session, session->ReasonOfExpiry(), time_, budget);
  } else if (session->grace_ms != 0) {
    session->grace_deadline = std::min(session->grace_deadline.value_or(After(session->grace_ms)),
                                       After(command.grace_ms));
  }
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const EndSession& command) {
  using Kind = EndSessionResult::Kind;
  Session* session = Find(command.session);
  if (session == nullptr || !IsLive(*session)) {
    return Gives(EndSessionResult{Kind::kNoSuchSession, {}});
  }
  if (!command.is_now) {
    session->is_revoked = true;
    if (feature_level_ >= 6) SetAbsent(*session, true);
    return Gives(EndSessionResult{Kind::kRevoked, session->Deadline()});
  }
  uint64_t budget = settings_.cleanup_holds_max;
  BeginEnd(*session, SessionEndReason::kRevoked, time_, budget);
  return Gives(EndSessionResult{Kind::kEnded, {}});
}

// ---- Exactly once

template <typename C>
CommandResult NaiveLockDatabase::Do(const C& command) {
  using Value = typename ReplyOf<C>::type;
  constexpr bool kIsAcquire = std::is_same_v<C, Acquire>;
  constexpr bool kIsCancel = std::is_same_v<C, Cancel>;
  const Mutation& head = command.mutation;
  Session* session = Find(head.session);
  if (session == nullptr) return Refused(Refusal::kSessionEnded);

  const auto remembered = session->replies.find(head.sequence);
  const bool has_reply = remembered != session->replies.end();
  const Value* reply = has_reply ? std::get_if<Value>(&remembered->second) : nullptr;

  if (!IsLive(*session)) {
    if constexpr (kIsAcquire) {
      const auto outcome = session->outcomes.find(head.sequence);
      if (outcome != session->outcomes.end()) return GivesReply(outcome->second);
      if (reply != nullptr && reply->kind == AcquireOutcomeKind::kQueued) reply = nullptr;
    }
    return reply != nullptr ? GivesReply(*reply) : Refused(Refusal::kSessionEnded);
  }
  if (head.epoch != session->epoch) return Refused(Refusal::kStaleEpoch);

  const Sequence through = std::max(session->acknowledged_through, head.acknowledged_through);
  if (head.sequence <= through || head.sequence > through + kSequenceWindow) {
    return Refused(Refusal::kBadSequence);
  }
  if (has_reply && reply == nullptr) return Refused(Refusal::kBadSequence);
  if constexpr (kIsCancel) {
    if (reply == nullptr && command.acquire > through) {
      const auto target = session->replies.find(command.acquire);
      if (target != session->replies.end() &&
          !std::holds_alternative<AcquireResult>(target->second)) {
        return Refused(Refusal::kInvalid);
      }
      if (command.acquire > through + kSequenceWindow) return Refused(Refusal::kBadSequence);
    }
  }

  session->acknowledged_through = through;
  session->replies.erase(session->replies.begin(), session->replies.upper_bound(through));
  Forget(*session, head.acknowledged_acquires);

  if (reply != nullptr) return GivesReply(*reply);
  const Value value = Execute(*session, command);
  session->replies[head.sequence] = value;
  return GivesReply(value);
}

CommandResult NaiveLockDatabase::Do(const OpenAndAcquire& command) {
  if (command.open_index != 0 && command.open_index != open_index_) return Gives(SessionResult{});
  CommandResult result = Do(command.open);
  if (result.refusal != Refusal::kNone) return result;
  SessionResult opened = std::get<SessionResult>(result.value);
  if (opened.found) return result;
  Acquire acquire = command.acquire;
  acquire.mutation = {opened.session, opened.epoch, Sequence(1), Sequence(0), {}};
  result = Do(acquire);
  const AcquireResult reply = std::get<AcquireResult>(result.value);
  if (AcquiresOf(opened.session).empty()) {
    sessions_.erase(opened.session);
    opened = {};
  }
  opened.outcomes = {{Sequence(1), reply}};
  result.value = opened;
  return result;
}

// ---- The cluster's own record

CommandResult NaiveLockDatabase::Do(const Bootstrap& command) {
  if (!cluster_id_.is_zero()) return Refused(Refusal::kInvalid);
  if (command.feature_level < feature_level_) return Refused(Refusal::kInvalid);
  cluster_id_ = command.cluster_id;
  feature_level_ = command.feature_level;
  NoteTtls();
  settings_ = command.settings;
  members_ = command.members;
  for (const Member& member : members_) last_node_id_ = std::max(last_node_id_, member.node_id);
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const Refound& command) {
  const bool goes_on_higher = command.numbers_from > counter_ &&
                              command.bootstrap.feature_level >= feature_level_ &&
                              cluster_id_.is_zero();
  if (!goes_on_higher) return Refused(Refusal::kInvalid);
  Do(command.bootstrap);
  if (longest_ttl_ms_ > 0) {
    restore_until_ = After(longest_ttl_ms_);
    restore_token_ = counter_;
  }
  counter_ = command.numbers_from;
  return Gives(Done{});
}

// An end whose clean-up is put off is the lock-delay.
void NaiveLockDatabase::PrepareRefounding() {
  int64_t longest_ttl_ms = longest_ttl_ms_;
  for (const auto& [id, session] : sessions_) {
    longest_ttl_ms = std::max(longest_ttl_ms, session.ttl_ms);
  }
  std::erase_if(requests_, [](const auto& r) { return r.second.waits(); });
  for (auto& [id, session] : sessions_) {
    if (session.end_is_done) continue;
    if (!session.end_deadline) session.kept_until = time_ + kEndedSessionKeptMs;
    session.end_reason = SessionEndReason::kRefounded;
    session.end_deadline = After(longest_ttl_ms);
    session.end_is_done = AcquiresOf(id).empty() && !session.replies.empty();
    if (session.end_is_done && feature_level_ >= 3) session.outcomes.clear();
  }
  cluster_id_ = ClusterId(0);
  members_.clear();
  last_node_id_ = NodeId(0);
}

CommandResult NaiveLockDatabase::Do(const RegisterMember& command) {
  for (Member& member : members_) {
    if (member.node_id != command.member.node_id) continue;
    if (!member.incarnation.is_zero() && member.incarnation != command.member.incarnation) {
      return Refused(Refusal::kInvalid);
    }
    member.incarnation = command.member.incarnation;
    if (!command.member.peer_address.empty()) member.peer_address = command.member.peer_address;
    if (!command.member.client_address.empty()) {
      member.client_address = command.member.client_address;
    }
    return Gives(Done{});
  }
  return Refused(Refusal::kInvalid);
}

CommandResult NaiveLockDatabase::Do(const SetPolicy& command) {
  if (command.file_hash != 0 && !used_overrides_.insert(command.file_hash).second) {
    return Refused(Refusal::kInvalid);
  }
  policy_ = command.policy;
  upload_in_force_ = upload_staged_ = 0;
  staged_.clear();
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const StagePolicy& command) {
  std::vector<Policy> chunks;
  if (command.upload_id == upload_staged_) chunks = staged_;
  if (command.upload_id == upload_in_force_ || command.number < chunks.size()) return Gives(Done{});
  if (command.number > chunks.size()) return Refused(Refusal::kInvalid);
  chunks.push_back(command.chunk);
  Policy whole;  // streams reach no limit of size, and have no wide rules
  for (const Policy& chunk : chunks) AppendChunk(chunk, &whole);
  if (!ValidateTables(whole).ok()) return Refused(Refusal::kInvalid);
  upload_staged_ = command.upload_id;
  staged_ = chunks;
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const CommitPolicy& command) {
  if (command.upload_id == upload_in_force_) return Gives(Done{});
  SetPolicy whole{{}, command.file_hash};
  for (const Policy& chunk : staged_) AppendChunk(chunk, &whole.policy);
  if (command.upload_id != upload_staged_ || command.chunk_count != staged_.size() ||
      whole.policy.is_none() || Do(whole).refusal != Refusal::kNone) {
    return Refused(Refusal::kInvalid);
  }
  upload_in_force_ = command.upload_id;
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const SetSettings& command) {
  settings_ = command.settings;
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const SetFeatureLevel& command) {
  if (command.feature_level < feature_level_) return Refused(Refusal::kInvalid);
  feature_level_ = command.feature_level;
  NoteTtls();
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const RaiseTokenFloor& command) {
  // The counter with which a cluster would start at this time.
  const int64_t ms = wall_time_.value() - 1'704'067'200'000;
  const bool is_clock_set = ms >= 60'000 && ms / 60'000 < (int64_t{1} << 26);
  const int64_t start = is_clock_set ? ((ms / 60'000) << 37) + ((ms % 60'000) << 21) : 0;
  const bool is_behind = static_cast<int64_t>(command.token) <= start - (int64_t{1'000} << 21);
  if (command.token > counter_ && !is_behind) return Refused(Refusal::kInvalid);
  counter_ = std::max(counter_, command.token);
  return Gives(Done{});
}

CommandResult NaiveLockDatabase::Do(const ChangeMembers& command) {
  if (cluster_id_.is_zero()) return Refused(Refusal::kInvalid);
  std::map<NodeId, Member> records;
  for (const Member& member : members_) records[member.node_id] = member;
  for (const Member& member : command.added) {
    if (member.node_id <= last_node_id_) return Refused(Refusal::kInvalid);
    records[member.node_id] = member;
  }
  // Old and new voters each leave a mark.
  std::map<NodeId, std::string> marks;
  const std::vector<NodeId>& old = command.outgoing.empty() ? command.voters : command.outgoing;
  for (const NodeId id : old) marks[id] += "old";
  for (const NodeId id : command.voters) marks[id] += "new";
  for (const NodeId id : command.learners) marks[id] += "learner";
  const std::map<std::string, MemberRole> roles = {{"oldnew", MemberRole::kVoter},
                                                   {"new", MemberRole::kIncoming},
                                                   {"old", MemberRole::kOutgoing},
                                                   {"learner", MemberRole::kLearner}};
  std::vector<Member> members;
  for (const auto& [id, mark] : marks) {
    if (!records.contains(id)) return Refused(Refusal::kInvalid);
    members.push_back(records.at(id));
    members.back().role = roles.at(mark);
  }
  members_ = members;
  for (const Member& member : command.added) last_node_id_ = member.node_id;
  return Gives(Done{});
}

}  // namespace lockd::state
