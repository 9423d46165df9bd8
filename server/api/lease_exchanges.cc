#include "server/api/lease_exchanges.h"

#include "absl/strings/str_cat.h"
#include "server/api/errors.h"

namespace lockd::api {

http::Response LostResponse(LeaseState state) {
  const char* const cause = state == LeaseState::kRevoked ? "an operator has revoked the lease"
                                                          : "the maximum hold time has passed";
  return ErrorResponse(410, "lost", absl::StrCat(cause, "; to acquire again, use a new secret"));
}

void RenewExchange::Begin() {
  Call(Opcode::kAttachSession, AttachRequestFor(handle_));
}

void RenewExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  pb::AttachSessionReply reply;
  if (!Parse(payload, &reply)) return;
  const LeaseState state = StateOfLease(handle_, reply);
  if (state != LeaseState::kHeld) return Finish(LostResponse(state));
  Finish({.content_type = http::kJsonText,
          .body = absl::StrCat("{\"ttl_ms\":", LeaseValidMs(handle_, reply.stamp()), "}\n")});
}

void ReleaseExchange::Begin() {
  closes_by_nonce_ = link().cluster.open_index != 0;
  if (!closes_by_nonce_) return Call(Opcode::kAttachSession, AttachRequestFor(handle_));
  pb::CloseSessionRequest request = CloseRequestFor(handle_);
  request.set_nonce(handle_.nonce);
  request.set_is_unused(is_unused_);
  Call(Opcode::kCloseSession, request);
}

void ReleaseExchange::OnReply(Opcode opcode, absl::string_view payload) {
  if (closes_by_nonce_) {
    pb::CloseSessionReply reply;
    if (Parse(payload, &reply)) OnClosedByNonce(reply.stamp(), reply.was_lost());
    return;
  }
  if (opcode == Opcode::kCloseSession) return FinishClosed();
  if (opcode == Opcode::kReconcile) return Call(Opcode::kCloseSession, CloseRequestFor(handle_));
  pb::AttachSessionReply reply;
  if (!Parse(payload, &reply)) return;
  if (!state_) state_ = StateOfLease(handle_, reply);
  if (state_ == LeaseState::kEnding) return FinishClosed();
  if (is_unused_) return Call(Opcode::kReconcile, GiveBackRequestFor(handle_));
  Call(Opcode::kCloseSession, CloseRequestFor(handle_));
}

void ReleaseExchange::OnError(Opcode opcode, const pb::Error& error) {
  if (closes_by_nonce_) {
    if (may_have_closed_ && error.cause() == pb::ERROR_CAUSE_ALREADY_CLOSED) {
      return OnClosedByNonce(error.stamp(), /*was_lost=*/false);
    }
    may_have_closed_ = true;
    return Exchange::OnError(opcode, error);
  }
  const pb::ErrorCode code = error.code();
  if (code == pb::ERROR_CODE_SESSION_ENDED && may_have_closed_) return FinishClosed();
  // STALE_EPOCH: a concurrent renewal has attached the session.
  const bool must_attach = IsTemporary(error) || code == pb::ERROR_CODE_NOT_ATTACHED ||
                           code == pb::ERROR_CODE_STALE_EPOCH;
  if (!must_attach) return Finish(ResponseTo(error));
  if (opcode == Opcode::kCloseSession && IsTemporary(error)) may_have_closed_ = true;
  Retry(Opcode::kAttachSession, AttachRequestFor(handle_));
}

void ReleaseExchange::OnClosedByNonce(const pb::Stamp& stamp, bool was_lost) {
  if (was_lost) state_ = LeaseState::kRevoked;
  if (LeaseValidMs(handle_, stamp) == 0) state_ = LeaseState::kEnded;
  FinishClosed();
}

void ReleaseExchange::FinishClosed() {
  if (state_ && *state_ != LeaseState::kHeld) return Finish(LostResponse(*state_));
  Finish({.content_type = http::kJsonText, .body = "{}\n"});
}

void AbandonExchange::Begin() {
  pb::AbandonSessionRequest request;
  request.set_session_id(handle_.session_id);
  request.set_nonce(handle_.nonce);
  request.set_is_lost(true);
  Call(Opcode::kAbandonSession, request);
}

void AbandonExchange::OnReply(Opcode /*opcode*/, absl::string_view /*payload*/) {
  Finish({.content_type = http::kJsonText, .body = "{}\n"});
}

// Only the leader's refusal shows the feature level, because this node may have just restarted.
void AbandonExchange::OnError(Opcode opcode, const pb::Error& error) {
  if (error.code() == pb::ERROR_CODE_INVALID_ARGUMENT) return OnReply(opcode, "");
  Exchange::OnError(opcode, error);
}

}  // namespace lockd::api
