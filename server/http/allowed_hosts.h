// AllowedHosts checks the host that a request names, which defeats DNS rebinding.
//
// Another web site can point its own DNS name at this node's address. A visitor's browser then lets
// that site's scripts read this port. Such requests still carry the other site's name as their
// host, so the node serves only names that it knows to be its own.
//
// Threading: HTTP thread only.
#ifndef LOCKD_SERVER_HTTP_ALLOWED_HOSTS_H_
#define LOCKD_SERVER_HTTP_ALLOWED_HOSTS_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/http/response.h"

namespace lockd::http {

// IP addresses and "localhost" are always allowed.
struct AllowedHosts {
  std::vector<std::string> names{};                             // "*" allows every name
  std::function<bool(const std::string&)> is_in_certificate{};  // empty if TLS is off

  // Returns an error response if `authority`, which is HOST or HOST:PORT, is malformed or unknown.
  // The port is ignored, because tunnels and proxies change it.
  [[nodiscard]] std::optional<Response> Check(absl::string_view authority) const;
  // The same for a request with this target and these Host headers (RFC 9112, section 3.2).
  [[nodiscard]] std::optional<Response> CheckRequest(absl::string_view target,
                                                     const std::vector<std::string>& hosts,
                                                     bool requires_host) const;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_ALLOWED_HOSTS_H_
