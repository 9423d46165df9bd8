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
  pb::CloseSessionRequest request = CloseRequestFor(handle_);
  request.set_nonce(handle_.nonce);
  request.set_is_unused(is_unused_);
  Call(Opcode::kCloseSession, request);
}

void ReleaseExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  pb::CloseSessionReply reply;
  if (Parse(payload, &reply)) OnClosed(reply.stamp(), reply.was_lost());
}

void ReleaseExchange::OnError(Opcode opcode, const pb::Error& error) {
  if (may_have_closed_ && error.cause() == pb::ERROR_CAUSE_ALREADY_CLOSED) {
    return OnClosed(error.stamp(), /*was_lost=*/false);
  }
  may_have_closed_ = true;
  Exchange::OnError(opcode, error);
}

void ReleaseExchange::OnClosed(const pb::Stamp& stamp, bool was_lost) {
  if (LeaseValidMs(handle_, stamp) == 0) return Finish(LostResponse(LeaseState::kEnded));
  if (was_lost) return Finish(LostResponse(LeaseState::kRevoked));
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

}  // namespace lockd::api
