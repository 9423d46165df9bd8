#include "server/api/lease_exchanges.h"

#include "absl/strings/str_cat.h"
#include "server/api/errors.h"

namespace lockd::api {

http::Response RevokedResponse() {
  return ErrorResponse(410, "lost",
                       "an operator has revoked the lease; to acquire again, use a new secret");
}

void RenewExchange::Begin() {
  Call(Opcode::kAttachSession, AttachRequestFor(handle_));
}

void RenewExchange::OnReply(Opcode /*opcode*/, absl::string_view payload) {
  pb::AttachSessionReply reply;
  if (!Parse(payload, &reply)) return;
  if (!reply.marks().revoked_acquire_ids().empty()) return Finish(RevokedResponse());
  Finish({.content_type = http::kJsonText,
          .body = absl::StrCat("{\"ttl_ms\":", handle_.ttl_ms, "}\n")});
}

void ReleaseExchange::Begin() {
  Call(Opcode::kAttachSession, AttachRequestFor(handle_));
}

void ReleaseExchange::OnReply(Opcode opcode, absl::string_view payload) {
  if (opcode == Opcode::kCloseSession) return FinishClosed();
  pb::AttachSessionReply reply;
  if (!Parse(payload, &reply)) return;
  is_revoked_ = !reply.marks().revoked_acquire_ids().empty();
  Call(Opcode::kCloseSession, CloseRequestFor(handle_));
}

void ReleaseExchange::OnError(Opcode opcode, const pb::Error& error) {
  const pb::ErrorCode code = error.code();
  if (code == pb::ERROR_CODE_SESSION_ENDED && may_have_closed_) return FinishClosed();
  // STALE_EPOCH: a concurrent renewal has attached the session.
  const bool must_attach = IsTemporary(error) || code == pb::ERROR_CODE_NOT_ATTACHED ||
                           code == pb::ERROR_CODE_STALE_EPOCH;
  if (!must_attach) return Finish(ResponseTo(error));
  if (opcode == Opcode::kCloseSession && IsTemporary(error)) may_have_closed_ = true;
  Retry(Opcode::kAttachSession, AttachRequestFor(handle_));
}

void ReleaseExchange::FinishClosed() {
  if (is_revoked_) return Finish(RevokedResponse());
  Finish({.content_type = http::kJsonText, .body = "{}\n"});
}

}  // namespace lockd::api
