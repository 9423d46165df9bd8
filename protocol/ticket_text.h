// Encodes and decodes session tickets. The text form is:
//
//   lockd1.<checksum and client::pb::SessionTicket, in URL-safe base64>
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_TICKET_TEXT_H_
#define LOCKD_PROTOCOL_TICKET_TEXT_H_

#include <string>

#include "absl/strings/string_view.h"
#include "protocol/client_messages.h"

namespace lockd {

[[nodiscard]] std::string TicketText(const client::pb::SessionTicket& ticket);
// Returns false if `text` is not a ticket, or is damaged.
[[nodiscard]] bool ReadTicketText(absl::string_view text, client::pb::SessionTicket* ticket);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_TICKET_TEXT_H_
