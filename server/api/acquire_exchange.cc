#include "server/api/acquire_exchange.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy.h"
#include "protocol/base/text.h"
#include "protocol/enum_wire.h"
#include "server/api/errors.h"
#include "server/api/lease_exchanges.h"

namespace lockd::api {
namespace {

constexpr int64_t kWithdrawalTimeoutMs = 60'000;
constexpr int64_t kUnheardHoldMsMax = 10'000;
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
  if (has_secret()) {
    if (link().has_credentials && !link().principal) {
      return Call(Opcode::kWhoAmI, pb::WhoAmIRequest());
    }
    lease_.nonce = DeriveNonce(link().principal.value_or(std::string(kAnonymous)), request_);
  }
  pb::OpenSessionRequest open = StartOver();
  // An open without a reply may still take the lock, even after a retry at another node has been
  // granted and released. No caller hears of that hold, so it must expire soon.
  const bool expires_soon = request_.acquire.at_least_ms() == 0 &&
                            request_.acquire.lock_delay_ms() == 0 &&
                            request_.unconfirmed_ttl_ms() <= kUnheardHoldMsMax;
  if (link().cluster.open_index != 0 && expires_soon) {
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
  if (reply.epoch() != epoch_ + 1 && has_secret()) is_sole_ = false;
  if (reply.epoch() > epoch_ + std::exchange(attaches_, 0)) NoteRival();
  epoch_ = reply.epoch();
  term_ = reply.stamp().term();
  if (ending_) return Withdraw();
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
  Finish(*ending_);
}

// ---- Errors

void AcquireExchange::OnError(Opcode opcode, const pb::Error& error) {
  const pb::ErrorCode code = error.code();
  if (IsTemporary(error)) has_met_failover_ = true;
  const bool is_new_work = opcode == Opcode::kOpenSession || opcode == Opcode::kAcquire;
  if (code == pb::ERROR_CODE_RESOURCE_EXHAUSTED && !is_new_work && !ending_) return Repeat();
  if (ending_) return OnWithdrawalError(opcode, error);
  // An open without a reply may have taken the lock, so a limit must not pass for a refusal.
  if (opcode == Opcode::kOpenSession && has_acquired_ &&
      (IsTemporary(error) || (has_met_failover_ && code == pb::ERROR_CODE_RESOURCE_EXHAUSTED))) {
    return Retry(Opcode::kOpenSession, OpenRequest());
  }
  // Callers look for the member's name, which the message of an older leader lacks.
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
  const bool may_block = has_acquired_ && opcode != Opcode::kCloseSession;
  if (retries_withdrawal_ && may_block) {
    if (IsTemporary(error) || code == pb::ERROR_CODE_RESOURCE_EXHAUSTED) return Probe();
    if (code == pb::ERROR_CODE_NOT_ATTACHED ||
        (code == pb::ERROR_CODE_STALE_EPOCH && !has_secret())) {
      return Retry(Opcode::kAttachSession, NextAttach());
    }
  }
  Finish(*ending_);  // The session expires, or belongs to a rival.
}

void AcquireExchange::OnStaleEpoch(Opcode opcode) {
  NoteRival();
  if (opcode == Opcode::kKeepAlive || opcode == Opcode::kCancel) {
    // The acquire is still parked, so the rival has not taken over the wait.
    return Retry(Opcode::kAttachSession, NextAttach());
  }
  if (opcode == Opcode::kPing && has_rival_ && queues()) return Finish(SupersededResponse());
  Retry(Opcode::kOpenSession, StartOver());
}

void AcquireExchange::OnInterrupted(Interruption why) {
  if (why == Interruption::kStop) retries_withdrawal_ = false;
  if (ending_) return;
  // A retry at another node finds the request in its place in the queue.
  if (why == Interruption::kStop && has_secret()) return Finish(StoppingResponse());
  ending_ = why == Interruption::kStop
                ? StoppingResponse()
                : ErrorResponse(400, "withdrawn",
                                "the request was withdrawn, because the client closed its side of "
                                "the connection; keep it open while the request waits");
  ForgetParked();
  retries_withdrawal_ = why == Interruption::kHangUp;
  if (retries_withdrawal_) SetCallTimeout(kWithdrawalTimeoutMs);
  // The node would run the withdrawal under the epoch from this open or attach. Its reply shows
  // whether that is safe.
  const bool must_wait = IsInFlight(Opcode::kOpenSession) || IsInFlight(Opcode::kAttachSession) ||
                         IsInFlight(Opcode::kCloseSession);
  if (!must_wait) Withdraw();
}

void AcquireExchange::GiveUp(http::Response response) {
  Finish(ending_.value_or(std::move(response)));
}

// ---- Requests

pb::OpenSessionRequest AcquireExchange::StartOver() {
  lease_.session_id = 0;
  attaches_ = 0;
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
  if (has_rival_ && queues()) return Finish(SupersededResponse());
  Acquire();
}

void AcquireExchange::KeepAliveIn(int64_t delay_ms) {
  if (!is_sole_ && wait_until_ <= std::min(AddMs(now(), delay_ms), poll_until_))
    return CancelAt(std::max(wait_until_, now()));
  pb::KeepAliveRequest request;
  request.set_session_id(lease_.session_id);
  request.set_is_polling(poll_until_ != kNeverLocal && link().cluster.has_absent_waiters);
  const int64_t due_ns = AddMs(now(), delay_ms).value();
  const bool is_short = delay_ms * kNanosPerMilli < 2 * kKeepAliveGridNs;
  const LocalTime due(is_short ? due_ns : due_ns - due_ns % kKeepAliveGridNs);
  // A poll ends with a keep-alive, which gives the caller the most time for its next request.
  CallAt(std::min(due, std::max(poll_until_, now())), Opcode::kKeepAlive, request);
}

void AcquireExchange::Probe() {
  ForgetParked();
  pb::PingRequest request;
  request.set_session_id(lease_.session_id);
  request.set_epoch(epoch_);
  Retry(Opcode::kPing, request);
}

void AcquireExchange::Withdraw() {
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
