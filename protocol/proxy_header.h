// Recognizes the header that a load balancer can send before its client's first bytes. lockd does
// not support it, but names it in errors.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_PROXY_HEADER_H_
#define LOCKD_PROTOCOL_PROXY_HEADER_H_

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace lockd {

// The subject is the peer.
inline constexpr char kSendsProxyHeader[] =
    "sends a PROXY protocol header, which lockd does not support; turn it off in the load balancer";

// Checks the first four bytes of versions 1 and 2. Neither a frame nor TLS can begin with them.
[[nodiscard]] inline bool StartsWithProxyHeader(absl::string_view bytes) {
  return absl::StartsWith(bytes, "PROX") || absl::StartsWith(bytes, "\r\n\r\n");
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_PROXY_HEADER_H_
