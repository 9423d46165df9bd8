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

// Only a withdrawal acknowledges a reply, so the cluster keeps them for retries.
constexpr uint64_t kAcquireSequence = 1;
constexpr uint64_t kCancelSequence = 2;
constexpr uint64_t kReconcileSequence = 3;
// The acquire has no timeout. An early keep-alive notices a leader that does not respond.
constexpr int64_t kFirstKeepAliveMs = 1'000;
// Keep-alives are sent at multiples of this time, so that those of many waiters share a wake-up of
// both threads and a log entry.
constexpr int64_t kKeepAliveGridNs = 20 * kNanosPerMilli;

http::Response GrantedResponse(const LeaseHandle& lease, const pb::Grant& grant) {
  const HoldEnd previous = ParseWire(grant.previous()).value_or(HoldEnd::kUnknown);
  return {
      .status = 201,
      .content_type = http::kJsonText,
      .body = absl::StrCat(R"({"lease":")", FormatHandle(lease), R"(","token":")", grant.token(),
                           R"(","fence_floor":")", grant.fence_floor(), R"(","previous":")",
                           ToString(previous), R"(","ttl_ms":)", lease.ttl_ms, "}\n")};
}

http::Response SupersededResponse() {
  return ErrorResponse(503, "superseded",
                       "another request with the same secret has taken over the wait");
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
  if (has_secret()) {
    if (link().has_credentials && !link().principal) {
      return Call(Opcode::kWhoAmI, pb::WhoAmIRequest());
    }
    lease_.nonce = DeriveNonce(link().principal.value_or(std::string(kAnonymous)), request_);
  }
  Call(Opcode::kOpenSession, StartOver());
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
      if (pb::AcquireReply reply; Parse(payload, &reply)) OnOutcome(reply);
      return;
    case Opcode::kCancel:
      return OnCancelled(payload);
    case Opcode::kReconcile:
      return Close();
    case Opcode::kPing:
      return Resume();
    case Opcode::kKeepAlive:
      has_rival_ = false;
      ResetBackoff();
      return KeepAliveIn(request_.ttl_ms / 3);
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
  if (ending_) return Withdraw();
  Acquire();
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
  if (!reply.marks().revoked_acquire_ids().empty()) return Finish(RevokedResponse());
  if (has_parked()) return KeepAliveIn(request_.ttl_ms / 3);
  Resume();
}

template <typename Outcome>
void AcquireExchange::OnOutcome(const Outcome& outcome) {
  ForgetParked();
  const pb::AcquireResult result = outcome.result();
  if (result == pb::ACQUIRE_RESULT_GRANTED) return Finish(GrantedResponse(lease_, outcome.grant()));
  // If a rival has withdrawn or has not waited at all, this request starts over after the close.
  const bool is_of_rival =
      result == pb::ACQUIRE_RESULT_CANCELLED || result == pb::ACQUIRE_RESULT_BUSY;
  if (result == pb::ACQUIRE_RESULT_LIMIT) {
    ending_ = LimitResponse(EscapeName(outcome.limit_message()), 0);
  } else if (!is_of_rival || now() >= wait_until_) {
    ending_ = ErrorResponse(409, "busy",
                            may_wait() ? "the lock did not become available within wait_ms"
                                       : "the lock is not available; set wait_ms to wait for it");
  }
  // The session can never hold a lock now. While it lives, it repeats this result to every request
  // with the same secret.
  Close();
}

void AcquireExchange::OnCancelled(absl::string_view payload) {
  pb::CancelReply reply;
  if (!Parse(payload, &reply)) return;
  if (!ending_) return OnOutcome(reply.outcome());
  const bool holds_nothing =
      reply.result() == pb::CANCEL_RESULT_CANCELLED || reply.result() == pb::CANCEL_RESULT_ENDED;
  if (holds_nothing) return Close();
  Finish(*ending_);
}

// ---- Errors

void AcquireExchange::OnError(Opcode opcode, const pb::Error& error) {
  const pb::ErrorCode code = error.code();
  const bool is_new_work = opcode == Opcode::kOpenSession || opcode == Opcode::kAcquire;
  if (code == pb::ERROR_CODE_RESOURCE_EXHAUSTED && !is_new_work && !ending_) return Repeat();
  if (ending_) return Finish(*ending_);  // The session expires instead.
  if (opcode == Opcode::kOpenSession && code == pb::ERROR_CODE_SESSION_ENDED) {
    return Finish(RevokedResponse());
  }
  if (lease_.session_id == 0) return Exchange::OnError(opcode, error);
  // A rival has given the lock back, but has not closed the session.
  if (code == pb::ERROR_CODE_BAD_SEQUENCE) return Close();
  if (opcode == Opcode::kCloseSession) return Retry(Opcode::kOpenSession, StartOver());
  if (code == pb::ERROR_CODE_STALE_EPOCH) return OnStaleEpoch(opcode);
  if (code == pb::ERROR_CODE_NOT_ATTACHED && opcode == Opcode::kPing) {
    ++attaches_;
    return Call(Opcode::kAttachSession, AttachRequestFor(lease_));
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

void AcquireExchange::OnStaleEpoch(Opcode opcode) {
  NoteRival();
  if (opcode == Opcode::kKeepAlive || opcode == Opcode::kCancel) {
    // The acquire is still parked, so the rival has not taken over the wait.
    ++attaches_;
    return Retry(Opcode::kAttachSession, AttachRequestFor(lease_));
  }
  if (opcode == Opcode::kPing && has_rival_ && may_wait()) return Finish(SupersededResponse());
  Retry(Opcode::kOpenSession, StartOver());
}

void AcquireExchange::OnInterrupted(Interruption why) {
  if (ending_) return;
  // A retry at another node finds the request in its place in the queue.
  if (why == Interruption::kStop && has_secret()) return Finish(StoppingResponse());
  ending_ = why == Interruption::kStop
                ? StoppingResponse()
                : ErrorResponse(400, "withdrawn",
                                "the request was withdrawn, because the client closed its side of "
                                "the connection; keep it open while the request waits");
  ForgetParked();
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
  pb::OpenSessionRequest request;
  request.set_nonce(lease_.nonce);
  request.set_ttl_ms(request_.ttl_ms);
  request.set_owner_id(request_.owner);
  return request;
}

void AcquireExchange::Acquire() {
  has_acquired_ = true;
  pb::Mutation* const mutation = request_.acquire.mutable_mutation();
  mutation->set_session_id(lease_.session_id);
  mutation->set_sequence(kAcquireSequence);
  if (wait_ms_ > 0) {
    const int64_t left_ms = (wait_until_ - now() + kNanosPerMilli - 1) / kNanosPerMilli;
    request_.acquire.set_wait_ms(std::max<int64_t>(left_ms, 1));
  }
  Park(Opcode::kAcquire, request_.acquire);
  KeepAliveIn(std::min(request_.ttl_ms / 3, kFirstKeepAliveMs));
}

void AcquireExchange::Resume() {
  if (has_rival_ && may_wait()) return Finish(SupersededResponse());
  Acquire();
}

void AcquireExchange::KeepAliveIn(int64_t delay_ms) {
  if (!is_sole_ && wait_until_ <= AddMs(now(), delay_ms))
    return CancelAt(std::max(wait_until_, now()));
  pb::KeepAliveRequest request;
  request.set_session_id(lease_.session_id);
  const int64_t due_ns = AddMs(now(), delay_ms).value();
  const bool is_short = delay_ms * kNanosPerMilli < 2 * kKeepAliveGridNs;
  CallAt(LocalTime(is_short ? due_ns : due_ns - due_ns % kKeepAliveGridNs), Opcode::kKeepAlive,
         request);
}

void AcquireExchange::Probe() {
  ForgetParked();
  pb::PingRequest request;
  request.set_session_id(lease_.session_id);
  request.set_epoch(epoch_);
  Retry(Opcode::kPing, request);
}

void AcquireExchange::Withdraw() {
  if (lease_.session_id != 0 && is_sole_) return has_acquired_ ? GiveBack() : Close();
  if (!has_acquired_ || has_rival_) return Finish(*ending_);
  CancelAt(now());
}

// A close would count as an ordinary release, and the next holder would not learn how the previous
// one ended. The acknowledgement discards the stored grant in the same step, so that a retry which
// comes before the close cannot report it.
void AcquireExchange::GiveBack() {
  pb::ReconcileRequest request;
  request.mutable_mutation()->set_session_id(lease_.session_id);
  request.mutable_mutation()->set_sequence(kReconcileSequence);
  request.mutable_mutation()->set_acknowledged_through(kAcquireSequence);
  request.set_watermark(kAcquireSequence);
  Call(Opcode::kReconcile, request);
}

void AcquireExchange::CancelAt(LocalTime time) {
  pb::CancelRequest request;
  request.mutable_mutation()->set_session_id(lease_.session_id);
  request.mutable_mutation()->set_sequence(kCancelSequence);
  request.set_acquire_id(kAcquireSequence);
  CallAt(time, Opcode::kCancel, request);
}

void AcquireExchange::Close() {
  Call(Opcode::kCloseSession, CloseRequestFor(lease_));
}

// Without a secret, only a late attach of this same request can have taken the session.
void AcquireExchange::NoteRival() {
  if (!has_secret()) return;
  is_sole_ = false;
  has_rival_ = true;
}

}  // namespace lockd::api
