// Reads the holds of a session ticket (protocol/ticket_text.h).
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_

#include "client/session/operations/acquire_spec.h"

namespace lockd::client::pb {
class AcquireRequest;
}  // namespace lockd::client::pb

namespace lockd::client {

// Decodes the request of a hold in a ticket. It is the inverse of FillAsked (request_encoder.h).
[[nodiscard]] AcquireSpec MakeAcquireSpec(const pb::AcquireRequest& wire);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_
