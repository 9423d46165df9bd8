// Recognizes the errors that need more than their code. Nodes up to 0.3.0 send no ErrorCause, so
// their messages are matched here. No other code may decide by the text of a message.
#ifndef LOCKD_PROTOCOL_ERROR_CAUSES_H_
#define LOCKD_PROTOCOL_ERROR_CAUSES_H_

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "protocol/client_messages.h"

namespace lockd {

[[nodiscard]] inline bool IsUnknownToken(const client::pb::Error& denial) {
  return denial.cause() == client::pb::ERROR_CAUSE_UNKNOWN_TOKEN ||
         absl::StartsWith(denial.message(),
                          "permission denied: a client with an unknown token may not");
}

[[nodiscard]] inline bool IsUnknownOpcode(const client::pb::Reason& reason) {
  return reason.cause() == client::pb::ERROR_CAUSE_UNKNOWN_OPCODE ||
         (reason.code() == client::pb::ERROR_CODE_PROTOCOL &&
          absl::StartsWith(reason.message(), "opcode "));
}

// Only 0.1.0 lacks an action of ChangeMembers, namely the update.
[[nodiscard]] inline bool IsUnknownMemberAction(const absl::Status& refusal) {
  return absl::IsInvalidArgument(refusal) && absl::StartsWith(refusal.message(), "action ");
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_ERROR_CAUSES_H_
