// The node's side of TLS session tickets.
//
// A resumed handshake verifies no certificate, and OpenSSL stores only the client's own certificate
// in a ticket. Tickets therefore also carry the client's intermediates. If any of these, or their root,
// has expired or is revoked, the node ignores the ticket, and the client must do a full handshake.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_TLS_TLS_TICKETS_H_
#define LOCKD_PROTOCOL_TLS_TLS_TICKETS_H_

#include "protocol/tls/tls_context.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {

// The lifetime of a TLS session ticket, which is the maximum that TLS allows.
inline constexpr long kTicketSeconds = 7 * 24 * 3600;

// Sets up `context`, which was made from `texts`, to issue and accept tickets.
void IssueTickets(TlsContext* context, const TlsTexts& texts);

// Returns the intermediates with which the peer of an established connection was verified, or which
// it has sent.
[[nodiscard]] Certificates IntermediatesOf(const SSL* connection);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TLS_TICKETS_H_
