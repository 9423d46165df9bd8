#include "server/node/clients/requests/answers.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/refounding.h"

namespace lockd::node {
namespace {

// In the answer to an attach. Those that do not surely fit follow as pushes.
constexpr size_t kOutcomesMax = 400;
constexpr size_t kOutcomeBytesMax = 100;
constexpr size_t kMarksBytesMax = 2 * kMarkedHoldsMax * 9 + 64;  // ids are below 2^63
static_assert(kOutcomesMax * kOutcomeBytesMax + kMarksBytesMax + 128 < kClientFrameBytesMax);

constexpr char kFloorAheadOfClock[] =
    "the token is ahead of the leader's clock, so this cluster could grant lower tokens after a "
    "restore. Check the token and the clocks of both clusters. If its cluster was created or "
    "restored just now, try again in a few seconds";

// Estimates for the TurnBudget.
constexpr uint64_t kErrorInstructions = 4'000;
constexpr uint64_t kOutcomeInstructions = 2'000;

std::optional<Quota> QuotaOfResult(const state::AcquireResult& result) {
  if (result.kind != state::AcquireOutcomeKind::kLimit) return std::nullopt;
  return FindQuota(state::LimitName(result.limit));
}

std::string DescribeClusterLimit(state::LimitKind limit, const state::LockDatabase& database) {
  if (limit == state::LimitKind::kRestoreDelay) {
    return state::DescribeRestoreDelay(database.tables().restore_delay, database.time());
  }
  std::string text = absl::StrCat("the cluster has reached its limit ", state::LimitName(limit),
                                  " of ", database.ValueOfLimit(limit, ""));
  if (limit == state::LimitKind::kValueBytesMax)
    return absl::StrCat(text, " for all values together");
  return absl::StrCat(text, " (see lockctl settings get)");
}

}  // namespace

std::optional<RequestRef> FailedRequests::Pop() {
  if (lists_.empty()) {
    QueuedRequests& queued = queued_.front();
    const RequestRef request = queued.begin()->second;
    queued.erase(queued.begin());
    if (queued.empty()) queued_.pop_front();
    return request;
  }
  const Waiter& waiter = lists_.front()[next_waiter_];
  const auto* const keep_alives = std::get_if<KeepAliveRefs>(&waiter);
  if (keep_alives != nullptr && next_keep_alive_ < keep_alives->size()) {
    return (*keep_alives)[next_keep_alive_++].request;
  }
  std::optional<RequestRef> request;
  if (const auto* const one = std::get_if<RequestRef>(&waiter)) request = *one;
  next_keep_alive_ = 0;
  if (++next_waiter_ == lists_.front().size()) {
    lists_.pop_front();
    next_waiter_ = 0;
  }
  return request;
}

void Answers::OnApplied(const std::vector<Waiter>& waiters, const state::ApplyResult& result) {
  LOCKD_CHECK(waiters.empty() || waiters.size() == result.results.size(), waiters.size(),
              " waiters for ", result.results.size(), " results");
  for (size_t i = 0; i < waiters.size(); ++i) {
    if (const auto* request = std::get_if<RequestRef>(&waiters[i])) {
      Answer(*request, result.results[i]);
    } else if (const auto* keep_alives = std::get_if<KeepAliveRefs>(&waiters[i])) {
      AnswerKeepAlives(*keep_alives, result.results[i]);
    }
  }
  // After the replies: a QUEUED of this entry goes before the outcome that another command of the
  // same entry brought about.
  for (const state::Event& event : result.events) OnEvent(event);
  if (!context_.is_serving) return;  // who leads counts these
  for (const int64_t wait_ms : result.queue_waits_ms) {
    context_.latencies.Record(Latency::kQueueWait, wait_ms * kNanosPerMilli);
  }
}

void Answers::FailAll(std::vector<Waiter> waiters) {
  failed_.Add(std::move(waiters));
  SendErrorsWhileRoom();
}

void Answers::FailQueued() {
  failed_.Add(std::exchange(queued_, {}));
  SendErrorsWhileRoom();
}

void Answers::SendErrorsWhileRoom() {
  while (!failed_.empty() && context_.budget.has_room()) SendNextError();
}

void Answers::SendNextError() {
  context_.budget.Spend(kErrorInstructions);
  if (const std::optional<RequestRef> request = failed_.Pop()) links_.ReplyOutcomeUnknown(*request);
}

void Answers::SendOwed() {
  while (!failed_.empty() && context_.budget.Allows(Work::kReplies)) SendNextError();
  while (!replays_.empty() && context_.budget.Allows(Work::kReplies)) {
    // The sessions take turns.
    auto replay = replays_.upper_bound(last_replayed_);
    if (replay == replays_.end()) replay = replays_.begin();
    last_replayed_ = replay->first;
    if (!ContinueReplay(replay->first, &replay->second)) replays_.erase(replay);
  }
}

// The outcomes are read from the state, so one that was acknowledged meanwhile is not sent.
bool Answers::ContinueReplay(SessionId session, Replay* replay) {
  context_.budget.Spend(kOutcomeInstructions);
  const state::SessionTable& sessions = context_.database->sessions();
  const state::SessionSlot slot = sessions.Find(session);
  if (slot == state::kNoRecord || links_.ConnectionOf(session) != replay->connection) return false;
  const auto& outcomes = sessions[slot].outcomes;
  const auto outcome = outcomes.upper_bound(replay->next - 1);
  if (outcome == outcomes.end() || outcome->first > replay->last) return false;
  PushOutcome(replay->connection, session, outcome->first, outcome->second.result);
  replay->next = outcome->first + 1;
  return true;
}

void Answers::Refuse(const RequestRef& request, state::Refusal refusal, state::LimitKind limit) {
  if (refusal != state::Refusal::kLimit) {
    links_.ReplyError(request, ErrorCodeOf(refusal), MessageOf(refusal));
  } else if (!links_.EndIfGone(request)) {
    links_.ReplyError(request, ErrorCodeOf(refusal),
                      ReportLimit(limit, links_.CallerOf(request.connection).principal()),
                      context_.options.retry_after_ms, state::LimitName(limit));
  }
}

std::string Answers::DescribeLimit(state::LimitKind limit, absl::string_view principal) {
  const std::optional<Quota> quota = FindQuota(state::LimitName(limit));
  return quota ? tenants_.Describe(tenants_.Of(principal), *quota)
               : DescribeClusterLimit(limit, *context_.database);
}

std::string Answers::ReportLimit(state::LimitKind limit, absl::string_view principal) {
  if (const std::optional<Quota> quota = FindQuota(state::LimitName(limit))) {
    tenants_.OnRefused(tenants_.Of(principal), *quota);
  }
  return DescribeLimit(limit, principal);
}

bool Answers::IsOverFor(ConnectionId client, SessionId session) const {
  return !links_.KnowsMarks(client) && !context_.database->RevokedAcquires(session).empty();
}

template <typename Reply>
void Answers::AddMarks(ConnectionId client, SessionId session, Reply* reply) const {
  if (!links_.KnowsMarks(client)) return;
  for (const Sequence acquire : context_.database->RevokedAcquires(session)) {
    reply->mutable_marks()->add_revoked_acquire_ids(acquire.value());
  }
  for (const Sequence acquire : context_.database->WantedAcquires(session, kMarkedHoldsMax)) {
    reply->mutable_marks()->add_wanted_acquire_ids(acquire.value());
  }
}

int64_t Answers::MsUntil(ClusterTime time) const {
  return std::max<int64_t>(time - context_.database->time(), 0);
}

void Answers::AnswerKeepAlives(const KeepAliveRefs& waiters, const state::CommandResult& result) {
  const auto* sessions = std::get_if<state::KeepAliveResults>(&result.value);
  for (const KeepAliveRef& waiter : waiters) {
    const state::Refusal refusal =
        sessions != nullptr ? sessions->sessions[waiter.place] : result.refusal;
    if (refusal != state::Refusal::kNone) {
      if (refusal == state::Refusal::kSessionEnded) PushIfRevoked(waiter.request.session);
      Refuse(waiter.request, refusal, result.limit_kind);
      continue;
    }
    const SessionId session = waiter.request.session;
    if (IsOverFor(waiter.request.connection, session)) {
      Refuse(waiter.request, state::Refusal::kSessionEnded);
      continue;
    }
    pb::KeepAliveReply& reply = keep_alive_reply_;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_transmission(waiter.transmission);
    reply.clear_marks();
    AddMarks(waiter.request.connection, session, &reply);
    links_.Reply(waiter.request, reply);
  }
}

void Answers::AnswerOpen(const RequestRef& request, const state::SessionResult& result,
                         const std::vector<state::CycleStep>& cycle) {
  if (!result.session.is_zero()) links_.Bind(request.connection, {result.session, result.epoch});
  // The answer to an open has no marks: what finds a session with holds again has to attach.
  if (result.found && !context_.database->RevokedAcquires(result.session).empty()) {
    return Refuse(request, state::Refusal::kSessionEnded);
  }
  pb::OpenSessionReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_session_id(result.session.value());
  reply.set_epoch(result.epoch.value());
  reply.set_found(result.found);
  if (!result.outcomes.empty()) {
    const state::AcquireResult& acquired = result.outcomes.front().second;
    context_.latencies.Record(Latency::kAcquire, context_.now - request.since);
    *reply.mutable_acquire()->mutable_stamp() = reply.stamp();
    FillReply(request, acquired, cycle, reply.mutable_acquire());
    if (acquired.kind == state::AcquireOutcomeKind::kLimit) {
      if (links_.EndIfGone(request)) return;
      reply.mutable_acquire()->set_limit_message(
          ReportLimit(acquired.limit, links_.CallerOf(request.connection).principal()));
    }
  }
  links_.Reply(request, reply);
}

void Answers::AnswerClose(const RequestRef& request, state::CloseOutcome outcome) {
  if (outcome == state::CloseOutcome::kAlreadyClosed) {
    return links_.ReplyError(request, pb::ERROR_CODE_SESSION_ENDED, "the session is already closed",
                             0, {}, pb::ERROR_CAUSE_ALREADY_CLOSED);
  }
  pb::CloseSessionReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_was_lost(outcome == state::CloseOutcome::kLost);
  links_.Reply(request, reply);
}

void Answers::AnswerAttach(const RequestRef& request, const state::SessionResult& result) {
  links_.Bind(request.connection, {result.session, result.epoch});
  if (IsOverFor(request.connection, result.session)) {
    return Refuse(request, state::Refusal::kSessionEnded);
  }
  pb::AttachSessionReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_epoch(result.epoch.value());
  AddMarks(request.connection, result.session, &reply);
  // A quota or a restore needs a message, for which there is room only in a push.
  const auto first_pushed = std::ranges::find_if(result.outcomes, [](const auto& outcome) {
    const state::LimitKind limit = outcome.second.limit;
    return state::IsQuota(limit) || limit == state::LimitKind::kRestoreDelay;
  });
  const size_t inside =
      std::min(kOutcomesMax, static_cast<size_t>(first_pushed - result.outcomes.begin()));
  for (size_t i = 0; i < inside; ++i) {
    FillOutcome(result.session, result.outcomes[i].first, result.outcomes[i].second,
                context_.database->wall_time(), reply.add_outcomes());
  }
  links_.Reply(request, reply);
  context_.budget.Spend(kOutcomeInstructions * inside);
  replays_.erase(result.session);
  if (links_.IsSimple(request.connection)) return;  // It gets no pushes.
  for (size_t i = inside; i < result.outcomes.size(); ++i) {
    if (!context_.budget.has_room()) {
      replays_[result.session] = {request.connection, result.outcomes[i].first,
                                  result.outcomes.back().first};
      return;
    }
    context_.budget.Spend(kOutcomeInstructions);
    PushOutcome(request.connection, result.session, result.outcomes[i].first,
                result.outcomes[i].second);
  }
}

void Answers::Answer(const RequestRef& request, const state::CommandResult& result) {
  if (result.refusal == state::Refusal::kLimit && request.opcode == Opcode::kReconcile) {
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                      "the reconcile has ended only some of the unlisted acquires; send it again",
                      /*retry_after_ms=*/1);
    return;
  }
  if (result.refusal != state::Refusal::kNone) {
    if (request.opcode == Opcode::kStagePolicy || request.opcode == Opcode::kSetPolicy) {
      // The command fitted the state when the leader proposed it.
      return links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, state::kUploadInterrupted);
    }
    if (request.opcode == Opcode::kRaiseTokenFloor) {
      return links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, kFloorAheadOfClock);
    }
    Refuse(request, result.refusal, result.limit_kind);
    return;
  }
  if (const auto* session = std::get_if<state::SessionResult>(&result.value)) {
    if (request.opcode == Opcode::kOpenSession) return AnswerOpen(request, *session, result.cycle);
    AnswerAttach(request, *session);
  } else if (const auto* acquire = std::get_if<state::AcquireResult>(&result.value)) {
    context_.latencies.Record(Latency::kAcquire, context_.now - request.since);
    AnswerAcquire(request, *acquire, result.cycle);
  } else if (const auto* release = std::get_if<state::ReleaseResult>(&result.value)) {
    pb::ReleaseReply& reply = release_reply_;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(WireOf(release->outcome));
    links_.Reply(request, reply);
  } else if (const auto* set_value = std::get_if<state::SetValueResult>(&result.value)) {
    pb::SetValueReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(WireOf(set_value->outcome));
    if (reply.result() == pb::SET_VALUE_RESULT_LIMIT) {
      reply.set_limit_message(
          ReportLimit(result.limit_kind, context_.database->PrincipalOf(request.session)));
    }
    links_.Reply(request, reply);
  } else if (const auto* cancel = std::get_if<state::CancelResult>(&result.value)) {
    pb::CancelReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(WireOf(cancel->outcome));
    FillOutcome(request.session, request.target, cancel->acquire, context_.database->wall_time(),
                reply.mutable_outcome());
    links_.Reply(request, reply);
  } else if (const auto* reconcile = std::get_if<state::ReconcileResult>(&result.value)) {
    pb::ReconcileReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_cancelled(reconcile->cancelled);
    reply.set_released(reconcile->released);
    links_.Reply(request, reply);
  } else if (const auto* unlock = std::get_if<state::UnlockResult>(&result.value)) {
    pb::UnlockReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(WireOf(unlock->kind));
    reply.set_free_in_ms(MsUntil(unlock->free_at));
    links_.Reply(request, reply);
  } else if (const auto* end = std::get_if<state::EndSessionResult>(&result.value)) {
    pb::EndSessionReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(WireOf(end->kind));
    reply.set_free_in_ms(MsUntil(end->free_at));
    links_.Reply(request, reply);
  } else if (const auto* close = std::get_if<state::CloseResult>(&result.value)) {
    AnswerClose(request, close->outcome);
  } else if (request.opcode == Opcode::kSetPolicy) {
    pb::SetPolicyReply reply;
    FillStamp(context_, reply.mutable_stamp());
    links_.Reply(request, reply);
  } else if (request.opcode == Opcode::kStagePolicy) {
    pb::StagePolicyReply reply;
    FillStamp(context_, reply.mutable_stamp());
    links_.Reply(request, reply);
  } else if (request.opcode == Opcode::kRaiseTokenFloor) {
    pb::RaiseTokenFloorReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_token_floor(context_.database->last_number());
    links_.Reply(request, reply);
  } else if (request.opcode == Opcode::kAbandonSession) {
    pb::AbandonSessionReply reply;
    FillStamp(context_, reply.mutable_stamp());
    links_.Reply(request, reply);
  } else if (request.opcode == Opcode::kChangeSettings) {
    pb::ChangeSettingsReply reply;
    FillStamp(context_, reply.mutable_stamp());
    FillSettings(context_.database->settings(), reply.mutable_settings());
    links_.Reply(request, reply);
  } else {
    LOCKD_CHECK(request.opcode == Opcode::kCloseSession, "no result for a ",
                OpcodeName(request.opcode));
    AnswerClose(request, state::CloseOutcome::kClosed);
  }
}

void Answers::AnswerAcquire(const RequestRef& request, const state::AcquireResult& result,
                            const std::vector<state::CycleStep>& cycle) {
  if (result.kind == state::AcquireOutcomeKind::kQueued && links_.IsSimple(request.connection)) {
    const auto [place, is_new] = queued_.try_emplace({request.session, request.target}, request);
    // Asked again, mostly on another connection: only the last one gets the outcome.
    if (!is_new) links_.ReplyOutcomeUnknown(std::exchange(place->second, request));
    return;
  }
  pb::AcquireReply& reply = acquire_reply_;
  FillStamp(context_, reply.mutable_stamp());
  FillReply(request, result, cycle, &reply);
  const bool is_limit = result.kind == state::AcquireOutcomeKind::kLimit;
  if (is_limit) {
    reply.set_limit_message(
        ReportLimit(result.limit, context_.database->PrincipalOf(request.session)));
  }
  links_.Reply(request, reply);
  if (is_limit) reply.clear_limit_message();
}

void Answers::FillReply(const RequestRef& request, const state::AcquireResult& result,
                        const std::vector<state::CycleStep>& cycle, pb::AcquireReply* reply) const {
  FillAcquireReply(result, context_.database->wall_time(), reply);
  if (request.hides_queue) reply->clear_queue_position();
  ShowCycle(request.connection, cycle, reply->mutable_cycle());
  const bool is_limit = result.kind == state::AcquireOutcomeKind::kLimit;
  reply->set_retry_after_ms(is_limit ? context_.options.retry_after_ms : 0);
}

void Answers::ShowCycle(ConnectionId client, const std::vector<state::CycleStep>& cycle,
                        google::protobuf::RepeatedPtrField<pb::CycleStep>* wire) const {
  wire->Clear();
  if (cycle.empty()) return;
  const Rights& rights = links_.CallerOf(client).rights();
  std::vector<state::CycleStep> shown;
  for (const state::CycleStep& step : cycle) {
    if (rights.Allow(Verb::kRead, step.name)) {
      shown.push_back(step);
    } else if (shown.empty() || !shown.back().name.empty()) {
      shown.emplace_back();  // one for any number of them
    }
  }
  FillCycle(shown, wire);
}

void Answers::OnEvent(const state::Event& event) {
  if (const auto* done = std::get_if<state::AcquireDone>(&event)) {
    if (const auto queued = queued_.find({done->session, done->acquire}); queued != queued_.end()) {
      AnswerAcquire(queued->second, done->result, done->cycle);
      queued_.erase(queued);
    } else if (const auto connection = links_.ConnectionOf(done->session)) {
      if (const std::optional<Quota> quota = QuotaOfResult(done->result)) {
        tenants_.OnRefused(tenants_.Of(context_.database->PrincipalOf(done->session)), *quota);
      }
      PushOutcome(*connection, done->session, done->acquire, done->result, done->cycle);
    }
  } else if (const auto* ended = std::get_if<state::SessionEnded>(&event)) {
    OnSessionEnded(*ended);
  } else if (const auto* marked = std::get_if<state::HoldMarked>(&event)) {
    OnMarked(*marked);
  }
  // A hold that ended by its maximum needs no message: the client counts the same deadline.
}

void Answers::OnMarked(const state::HoldMarked& marked) {
  const auto connection = links_.ConnectionOf(marked.session);
  if (!connection || !links_.KnowsMarks(*connection)) return;
  pb::HoldMarked push;
  FillStamp(context_, push.mutable_stamp());
  push.set_session_id(marked.session.value());
  if (marked.is_revoked) {
    push.mutable_marks()->add_revoked_acquire_ids(marked.acquire.value());
  } else {
    push.mutable_marks()->add_wanted_acquire_ids(marked.acquire.value());
  }
  links_.Push(*connection, Opcode::kHoldMarked, push);
}

void Answers::OnSessionEnded(const state::SessionEnded& ended) {
  auto queued = queued_.lower_bound({ended.session, Sequence{0}});
  while (queued != queued_.end() && queued->first.first == ended.session) {
    Refuse(queued->second, state::Refusal::kSessionEnded);
    queued = queued_.erase(queued);
  }
  if (PushEnd(ended)) links_.Unbind(ended.session);
}

void Answers::PushIfRevoked(SessionId session) {
  const state::SessionTable& sessions = context_.database->sessions();
  const state::SessionSlot slot = sessions.Find(session);
  if (slot != state::kNoRecord && sessions[slot].end_reason == state::SessionEndReason::kRevoked) {
    PushEnd({session, state::SessionEndReason::kRevoked});
  }
}

bool Answers::PushEnd(const state::SessionEnded& ended) {
  const auto connection = links_.ConnectionOf(ended.session);
  if (!connection) return false;
  pb::SessionEnded push;
  FillStamp(context_, push.mutable_stamp());
  push.set_session_id(ended.session.value());
  push.set_reason(WireOf(ended.reason, links_.KnowsMarks(*connection)));
  links_.Push(*connection, Opcode::kSessionEnded, push);
  return true;
}

void Answers::PushOutcome(ConnectionId connection, SessionId session, Sequence acquire,
                          const state::AcquireResult& result,
                          const std::vector<state::CycleStep>& cycle) {
  pb::AcquireOutcome& push = outcome_;
  FillStamp(context_, push.mutable_stamp());
  FillOutcome(session, acquire, result, context_.database->wall_time(), &push);
  ShowCycle(connection, cycle, push.mutable_cycle());
  const bool is_limit = result.kind == state::AcquireOutcomeKind::kLimit;
  if (is_limit) {
    push.set_limit_message(DescribeLimit(result.limit, context_.database->PrincipalOf(session)));
  }
  links_.Push(connection, Opcode::kAcquireOutcome, push);
  if (is_limit) push.clear_limit_message();
  // The whole queue waits for the new holder, and nobody for the answer to the release.
  context_.outbox.PutFirst(connection);
}

}  // namespace lockd::node
