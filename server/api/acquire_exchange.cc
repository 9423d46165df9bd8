#include "server/api/acquire_exchange.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy.h"
#include "protocol/base/text.h"
#include "protocol/enum_wire.h"
#include "protocol/open_with_acquire.h"
#include "server/api/errors.h"
#include "server/api/lease_exchanges.h"

namespace lockd::api {
namespace {

// Sessions do not age during an outage, so the TTL is no bound for a withdrawal.
constexpr int64_t kWithdrawalTimeoutMs = 3'600'000;
// Every request during an outage has an unanswered open, so these must not pile up for as long.
constexpr int64_t kOpenWithdrawalTimeoutMs = 60'000;
constexpr int64_t kRivalWaitMs = 5'000;
// A late open or attach takes the session from a waiter, which is absent once that link closes.
// Only its next keep-alive tells the waiter to attach again.
constexpr int64_t kKeepAliveMsMax = kUnheardHoldMsMax / 3;
static_assert(kKeepAliveMsMax < kRivalWaitMs);
// After this time, the caller of a try may have given up, or have been served by another node.
constexpr int64_t kDelayedAfterMs = 250;
// The acquire has no timeout. An early keep-alive notices a leader that does not respond.
constexpr int64_t kFirstKeepAliveMs = 1'000;
// Keep-alives are sent at multiples of this time, so that those of many waiters share a wake-up of
// both threads and a log entry.
constexpr int64_t kKeepAliveGridNs = 20 * kNanosPerMilli;

http::Response GrantedResponse(const LeaseHandle& lease, const pb::Grant& grant, int64_t valid_ms) {
  const HoldEnd previous = FromWire(grant.previous());
  return {
      .status = 201,
      .content_type = http::kJsonText,
      .body = absl::StrCat(R"({"lease":")", FormatHandle(lease), R"(","token":")", grant.token(),
                           R"(","fence_floor":")", grant.fence_floor(), R"(","previous":")",
                           ToString(previous), R"(","ttl_ms":)", valid_ms, "}\n")};
}

http::Response WaitingResponse() {
  return {.status = 202, .content_type = http::kJsonText, .body = "{\"waiting\":true}\n"};
}

}  // namespace

AcquireExchange::AcquireExchange(LinkState* link, LeaseRequest request, std::string random_nonce)
    : Exchange(link),
      request_(std::move(request)),
      wait_ms_(request_.acquire.wait_ms()),
      lease_{.nonce = std::move(random_nonce), .ttl_ms = request_.ttl_ms} {}

// Only the policy knows the principal of an access token, and a follower's policy may be old.
void AcquireExchange::Begin() {
  wait_until_ = wait_ms_ < 0 ? kNeverLocal : AddMs(now(), wait_ms_);
  if (queues() && request_.poll_ms != 0) poll_until_ = AddMs(now(), request_.poll_ms);
  const int64_t left_ms = std::max<int64_t>(kDelayedAfterMs - link().request_age_ms, 0);
  delayed_at_ = std::min(delayed_at_, AddMs(now(), left_ms));
  if (!may_wait()) WakeAt(delayed_at_);
  if (has_secret()) {
    if (link().has_credentials && !link().principal) {
      return Call(Opcode::kWhoAmI, pb::WhoAmIRequest());
    }
    lease_.nonce = DeriveNonce(link().principal.value_or(std::string(kAnonymous)), request_);
  }
  pb::OpenSessionRequest open = StartOver();
  const UnheardHold hold{.ttl_ms = request_.unconfirmed_ttl_ms(),
                         .at_least_ms = request_.acquire.at_least_ms(),
                         .lock_delay_ms = request_.acquire.lock_delay_ms()};
  if (link().cluster.open_index != 0 && MayOpenCarryAcquire(hold)) {
    open.set_open_index(link().cluster.open_index);
    *open.mutable_acquire() = request_.acquire;
    has_acquired_ = true;
  }
  Call(Opcode::kOpenSession, open);
}

// ---- Replies

void AcquireExchange::OnReply(Opcode opcode, absl::string_view payload) {
  switch (opcode) {
    case Opcode::kWhoAmI:
      return OnIdentified(payload);
    case Opcode::kOpenSession:
      return OnOpened(payload);
    case Opcode::kAttachSession:
      return OnAttached(payload);
    case Opcode::kAcquire:
      if (pb::AcquireReply reply; Parse(payload, &reply)) OnOutcome(reply, reply.stamp());
      return;
    case Opcode::kCancel:
      return OnCancelled(payload);
    case Opcode::kReconcile:
      return Close();
    case Opcode::kPing:
      return ending_ ? Withdraw() : Resume();
    case Opcode::kKeepAlive:
      if (ending_) return Withdraw();
      if (now() >= poll_until_) return Finish(WaitingResponse());
      has_rival_ = false;
      ResetBackoff();
      return KeepAliveIn(request_.unconfirmed_ttl_ms() / 3);
    default:  // the close
      if (ending_) return Finish(*ending_);
      Retry(Opcode::kOpenSession, StartOver());
  }
}

void AcquireExchange::OnIdentified(absl::string_view payload) {
  pb::WhoAmIReply reply;
  if (!Parse(payload, &reply)) return;
  link().principal = reply.usage().principal();
  Begin();
}

void AcquireExchange::OnOpened(absl::string_view payload) {
  pb::OpenSessionReply reply;
  if (!Parse(payload, &reply)) return;
  lease_.session_id = reply.session_id();
  epoch_ = reply.epoch();
  term_ = reply.stamp().term();
  is_sole_ = !reply.found() || !has_secret();
  has_acquired_ = has_acquired_ && is_sole_ && lease_.session_id != 0;
  if (ending_) return Withdraw();
  if (reply.has_acquire() && reply.acquire().result() != pb::ACQUIRE_RESULT_QUEUED) {
    return OnOutcome(reply.acquire(), reply.stamp());
  }
  if (lease_.session_id == 0) return Call(Opcode::kOpenSession, StartOver());  // It was outdated.
  Acquire();  // If it is queued already, this asks for its outcome.
}

void AcquireExchange::OnAttached(absl::string_view payload) {
  pb::AttachSessionReply reply;
  if (!Parse(payload, &reply)) return;
  // An attach of this request may have taken effect without a reply, but so may that of a rival.
  if (reply.epoch() != epoch_ + 1 && has_secret()) {
    is_sole_ = false;
    unheard_after_ms_.reset();
  } else if (reply.stamp().term() != term_ && !unheard_after_ms_) {
    // The parked acquires of earlier rivals have failed with their leader.
    unheard_after_ms_ = reply.stamp().cluster_time_ms();
  }
  if (reply.epoch() > epoch_ + std::exchange(attaches_, 0)) NoteRival();
  epoch_ = reply.epoch();
  term_ = reply.stamp().term();
  if (ending_) return has_rival_ ? AwaitRival() : Withdraw();
  if (!reply.marks().revoked_acquire_ids().empty())
    return Finish(LostResponse(LeaseState::kRevoked));
  if (has_parked()) return KeepAliveIn(request_.unconfirmed_ttl_ms() / 3);
  Resume();
}

template <typename Outcome>
void AcquireExchange::OnOutcome(const Outcome& outcome, const pb::Stamp& stamp) {
  ForgetParked();
  const pb::AcquireResult result = outcome.result();
  if (result == pb::ACQUIRE_RESULT_GRANTED) return OnGranted(outcome.grant(), stamp);
  // If a rival has withdrawn or has not waited at all, this request starts over after the close.
  const bool is_of_rival =
      result == pb::ACQUIRE_RESULT_CANCELLED || result == pb::ACQUIRE_RESULT_BUSY;
  if (result == pb::ACQUIRE_RESULT_LIMIT) {
    ending_ = LimitResponse(EscapeName(outcome.limit_message()), 0);
  } else if (!is_of_rival || now() >= wait_until_) {
    ending_ = ErrorResponse(409, "busy",
                            queues() ? "the lock did not become available within wait_ms"
                                     : "the lock is not available; set wait_ms to wait for it");
  }
  if (ending_ && lease_.session_id == 0) return Finish(*ending_);
  // The session can never hold a lock now. While it lives, it repeats this result to every request
  // with the same secret.
  Close();
}

// A retry gets the stored grant, whose maximum hold may have passed.
void AcquireExchange::OnGranted(const pb::Grant& grant, const pb::Stamp& stamp) {
  lease_.granted_time_ms = grant.granted_time_ms();
  lease_.max_hold_ms = request_.acquire.max_hold_ms();
  const int64_t valid_ms = std::min(LeaseValidMs(lease_, stamp), request_.unconfirmed_ttl_ms());
  Finish(valid_ms > 0 ? GrantedResponse(lease_, grant, valid_ms)
                      : LostResponse(LeaseState::kEnded));
}

void AcquireExchange::OnCancelled(absl::string_view payload) {
  pb::CancelReply reply;
  if (!Parse(payload, &reply)) return;
  if (!ending_) return OnOutcome(reply.outcome(), reply.stamp());
  const bool holds_nothing =
      reply.result() == pb::CANCEL_RESULT_CANCELLED || reply.result() == pb::CANCEL_RESULT_ENDED;
  if (holds_nothing) return Close();
  if (unheard_after_ms_ && reply.outcome().grant().granted_time_ms() > *unheard_after_ms_) {
    return Call(Opcode::kReconcile, GiveBackRequestFor(lease_));
  }
  Finish(*ending_);
}

// ---- Errors

void AcquireExchange::OnError(Opcode opcode, const pb::Error& error) {
  const pb::ErrorCode code = error.code();
  if (IsTemporary(error)) has_met_failover_ = true;
  if (has_secret()) may_be_overtaken_ = true;
  const bool is_new_work = opcode == Opcode::kOpenSession || opcode == Opcode::kAcquire;
  if (code == pb::ERROR_CODE_RESOURCE_EXHAUSTED && !is_new_work && !ending_) return Repeat();
  if (ending_) return OnWithdrawalError(opcode, error);
  // An open without a reply may have taken the lock, so a limit must not pass for a refusal.
  if (opcode == Opcode::kOpenSession && has_acquired_ &&
      (IsTemporary(error) || (has_met_failover_ && code == pb::ERROR_CODE_RESOURCE_EXHAUSTED))) {
    return Retry(Opcode::kOpenSession, OpenRequest());
  }
  // Callers look for the member's name, and then retry without it.
  if (opcode == Opcode::kOpenSession && code == pb::ERROR_CODE_INVALID_ARGUMENT && !has_acquired_ &&
      request_.confirm_within_ms != 0) {
    return Finish(InvalidResponse(
        absl::StrCat("cannot open a lease with confirm_within_ms: ", EscapeName(error.message()))));
  }
  if (opcode == Opcode::kOpenSession && code == pb::ERROR_CODE_SESSION_ENDED) {
    return Finish(LostResponse(LeaseState::kRevoked));
  }
  if (lease_.session_id == 0) return Exchange::OnError(opcode, error);
  // A rival has given the lock back, but has not closed the session.
  if (code == pb::ERROR_CODE_BAD_SEQUENCE) return Close();
  if (opcode == Opcode::kCloseSession) return Retry(Opcode::kOpenSession, StartOver());
  if (code == pb::ERROR_CODE_STALE_EPOCH) return OnStaleEpoch(opcode);
  if (code == pb::ERROR_CODE_NOT_ATTACHED && opcode == Opcode::kPing) {
    return Call(Opcode::kAttachSession, NextAttach());
  }
  if (code == pb::ERROR_CODE_NOT_ATTACHED || IsTemporary(error)) return Probe();
  // A ping follows an interrupted wait. If the leader is still the same, a rival has displaced this
  // request, and has already closed the session.
  const bool is_closed_by_rival = opcode == Opcode::kPing && code == pb::ERROR_CODE_SESSION_ENDED &&
                                  has_secret() && error.stamp().term() == term_;
  ending_ = is_closed_by_rival ? SupersededResponse() : ResponseTo(error);
  ForgetParked();
  if (opcode == Opcode::kAcquire && is_sole_) return Close();
  Finish(*ending_);
}

void AcquireExchange::OnWithdrawalError(Opcode opcode, const pb::Error& error) {
  const pb::ErrorCode code = error.code();
  if (opcode == Opcode::kOpenSession) return IsTemporary(error) ? Withdraw() : Finish(*ending_);
  const bool may_block = has_acquired_ && !has_rival_ && opcode != Opcode::kCloseSession;
  if (retries_withdrawal_ && may_block) {
    if (IsTemporary(error) || code == pb::ERROR_CODE_RESOURCE_EXHAUSTED) return Probe();
    if (code == pb::ERROR_CODE_NOT_ATTACHED ||
        (code == pb::ERROR_CODE_STALE_EPOCH && !has_secret())) {
      if (opcode == Opcode::kPing) return Call(Opcode::kAttachSession, NextAttach());
      return Retry(Opcode::kAttachSession, NextAttach());
    }
  }
  Finish(*ending_);  // The session expires, or belongs to a rival.
}

void AcquireExchange::OnStaleEpoch(Opcode opcode) {
  NoteRival();
  if (opcode == Opcode::kKeepAlive || opcode == Opcode::kCancel || !has_secret()) {
    // No rival has taken over the wait: the acquire is still parked, or there can be none.
    return Retry(Opcode::kAttachSession, NextAttach());
  }
  if (opcode == Opcode::kPing && has_rival_ && queues()) return Finish(SupersededResponse());
  Retry(Opcode::kOpenSession, StartOver());
}

void AcquireExchange::OnInterrupted(Interruption why) {
  if (why == Interruption::kStop && response()) return Finish(*response());
  if (why == Interruption::kStop) retries_withdrawal_ = false;
  if (ending_) return;
  // A retry at another node finds the request in its place in the queue.
  if (why == Interruption::kStop && has_secret()) return Finish(StoppingResponse());
  if (why == Interruption::kStop) return BeginWithdrawal(StoppingResponse(), /*retries=*/false);
  BeginWithdrawal(ErrorResponse(400, "withdrawn",
                                "the request was withdrawn, because the client closed its side of "
                                "the connection; keep it open while the request waits"),
                  /*retries=*/true);
}

void AcquireExchange::GiveUp(http::Response response) {
  const bool can_withdraw = has_acquired_ && (lease_.session_id != 0 || !has_secret());
  if (ending_ || is_done() || !can_withdraw) return Finish(ending_.value_or(std::move(response)));
  Respond(response);
  expects_retry_ = has_secret();
  BeginWithdrawal(std::move(response), /*retries=*/true);
}

// ---- Requests

pb::OpenSessionRequest AcquireExchange::StartOver() {
  lease_.session_id = 0;
  attaches_ = 0;
  unheard_after_ms_.reset();
  has_rival_ = has_acquired_ = false;
  return OpenRequest();
}

pb::OpenSessionRequest AcquireExchange::OpenRequest() const {
  pb::OpenSessionRequest request;
  request.set_follows_unanswered(has_acquired_);
  request.set_nonce(lease_.nonce);
  request.set_ttl_ms(request_.ttl_ms);
  request.set_confirm_within_ms(request_.confirm_within_ms);
  request.set_owner_id(request_.owner);
  return request;
}

pb::AttachSessionRequest AcquireExchange::NextAttach() {
  ++attaches_;
  pb::AttachSessionRequest request = AttachRequestFor(lease_);
  request.set_skips_confirmation(request_.confirm_within_ms != 0);
  return request;
}

// Only a withdrawal acknowledges the reply, so the cluster keeps it for retries.
void AcquireExchange::Acquire() {
  has_acquired_ = true;
  pb::Mutation* const mutation = request_.acquire.mutable_mutation();
  mutation->set_session_id(lease_.session_id);
  mutation->set_sequence(kHandleAcquireSequence);
  if (wait_ms_ > 0) {
    const int64_t left_ms = (wait_until_ - now() + kNanosPerMilli - 1) / kNanosPerMilli;
    request_.acquire.set_wait_ms(std::max<int64_t>(left_ms, 1));
  }
  Park(Opcode::kAcquire, request_.acquire);
  KeepAliveIn(std::min(request_.unconfirmed_ttl_ms() / 3, kFirstKeepAliveMs));
}

void AcquireExchange::Resume() {
  if (!has_rival_ || !queues()) return Acquire();
  ending_ = SupersededResponse();
  Respond(*ending_);
  AwaitRival();
}

void AcquireExchange::KeepAliveIn(int64_t delay_ms) {
  delay_ms = std::min(delay_ms, kKeepAliveMsMax);
  if (!is_sole_ && wait_until_ <= std::min(AddMs(now(), delay_ms), poll_until_))
    return CancelAt(std::max(wait_until_, now()));
  const int64_t due_ns = AddMs(now(), delay_ms).value();
  const bool is_short = delay_ms * kNanosPerMilli < 2 * kKeepAliveGridNs;
  const LocalTime due(is_short ? due_ns : due_ns - due_ns % kKeepAliveGridNs);
  // A poll ends with a keep-alive, which gives the caller the most time for its next request.
  CallAt(std::min(due, std::max(poll_until_, now())), Opcode::kKeepAlive, KeepAliveRequest());
}

void AcquireExchange::Probe() {
  ForgetParked();
  Retry(Opcode::kPing, PingRequest());
}

pb::PingRequest AcquireExchange::PingRequest() const {
  pb::PingRequest request;
  request.set_session_id(lease_.session_id);
  request.set_epoch(epoch_);
  return request;
}

pb::KeepAliveRequest AcquireExchange::KeepAliveRequest() {
  pb::KeepAliveRequest request;
  request.set_session_id(lease_.session_id);
  request.set_is_polling(poll_until_ != kNeverLocal && !ending_);
  return request;
}

void AcquireExchange::BeginWithdrawal(http::Response response, bool retries) {
  ending_ = std::move(response);
  ForgetParked();
  retries_withdrawal_ = retries;
  if (retries)
    SetCallTimeout(lease_.session_id != 0 ? kWithdrawalTimeoutMs : kOpenWithdrawalTimeoutMs);
  // The node would run the withdrawal under the epoch from this open or attach. Its reply shows
  // whether that is safe.
  const bool must_wait = IsInFlight(Opcode::kOpenSession) || IsInFlight(Opcode::kAttachSession) ||
                         IsInFlight(Opcode::kCloseSession);
  if (must_wait) return;
  // Unlike a ping, a keep-alive succeeds only when the cluster commits again.
  if (expects_retry_) return Call(Opcode::kKeepAlive, KeepAliveRequest());
  Withdraw();
}

void AcquireExchange::Withdraw() {
  if (expects_retry_) return AwaitRival();
  if (lease_.session_id == 0) {
    const bool must_find_session = has_acquired_ && retries_withdrawal_ && !has_secret();
    return must_find_session ? Retry(Opcode::kOpenSession, OpenRequest()) : Finish(*ending_);
  }
  if (is_sole_) {
    return has_acquired_ ? Call(Opcode::kReconcile, GiveBackRequestFor(lease_)) : Close();
  }
  if (!has_acquired_ || has_rival_) return Finish(*ending_);
  CancelAt(now());
}

// The session must not expire meanwhile, because the delays of its hold would then apply.
void AcquireExchange::AwaitRival() {
  expects_retry_ = false;
  const int64_t wait_ms = std::min(kRivalWaitMs, request_.unconfirmed_ttl_ms() / 2);
  CallAt(AddMs(now(), wait_ms), Opcode::kPing, PingRequest());
}

void AcquireExchange::CancelAt(LocalTime time) {
  pb::CancelRequest request;
  request.mutable_mutation()->set_session_id(lease_.session_id);
  request.mutable_mutation()->set_sequence(kHandleCancelSequence);
  request.set_acquire_id(kHandleAcquireSequence);
  CallAt(time, Opcode::kCancel, request);
}

void AcquireExchange::Close() {
  Call(Opcode::kCloseSession, CloseRequestFor(lease_));
}

// A proxy may count a 503 as a failure of this node.
http::Response AcquireExchange::SupersededResponse() const {
  if (request_.poll_ms != 0) return WaitingResponse();
  return ErrorResponse(503, "superseded",
                       "another request with the same secret has taken over the wait");
}

// Without a secret, only a late attach of this same request can have taken the session.
void AcquireExchange::NoteRival() {
  if (!has_secret()) return;
  is_sole_ = false;
  has_rival_ = true;
}

}  // namespace lockd::api
