// Encodes and decodes session tickets. The text form is:
//
//   lockd1.<checksum and pb::SessionTicket, in URL-safe base64>
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_

#include <string>

#include "absl/strings/string_view.h"
#include "client/session/operations/acquire_spec.h"

namespace lockd::pb {
class AcquireRequest;
class SessionTicket;
}  // namespace lockd::pb

namespace lockd::client {

[[nodiscard]] std::string TicketText(const pb::SessionTicket& ticket);
// Returns false if `text` is not a ticket, or is damaged.
[[nodiscard]] bool ReadTicketText(absl::string_view text, pb::SessionTicket* ticket);

// Decodes the request of a hold in a ticket. It is the inverse of FillAsked (request_encoder.h).
[[nodiscard]] AcquireSpec MakeAcquireSpec(const pb::AcquireRequest& wire);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_
