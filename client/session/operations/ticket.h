// The text of a ticket, and what it says of a hold.
//
//   lockd1.<checksum and pb::SessionTicket, in the alphabet of URLs>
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
// False: it is damaged, or none.
[[nodiscard]] bool ReadTicketText(absl::string_view text, pb::SessionTicket* ticket);

// What a request on the wire asks for, as it was asked; the reverse of FillAsked
// (request_encoder.h).
[[nodiscard]] AcquireSpec MakeAcquireSpec(const pb::AcquireRequest& wire);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_TICKET_H_
