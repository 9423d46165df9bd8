// Recognizes the errors that need more than their code. No code may decide by the text of a message.
#ifndef LOCKD_PROTOCOL_ERROR_CAUSES_H_
#define LOCKD_PROTOCOL_ERROR_CAUSES_H_

#include "protocol/client_messages.h"

namespace lockd {

[[nodiscard]] inline bool IsUnknownToken(const client::pb::Error& denial) {
  return denial.cause() == client::pb::ERROR_CAUSE_UNKNOWN_TOKEN;
}

[[nodiscard]] inline bool IsUnknownOpcode(const client::pb::Reason& reason) {
  return reason.cause() == client::pb::ERROR_CAUSE_UNKNOWN_OPCODE;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_ERROR_CAUSES_H_
