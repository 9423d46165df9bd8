// Parses the endpoints of a client. docs/reference/variables.md has the grammar.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_ENDPOINTS_H_
#define LOCKD_PROTOCOL_BASE_ENDPOINTS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/base/text.h"

namespace lockd {

// Returns true if `host` has only the characters of host names and IP addresses.
[[nodiscard]] bool IsHost(absl::string_view host);

// Removes the entries that have a user name or password. If that leaves no valid list, fails
// without quoting any entry, because a password can contain commas.
[[nodiscard]] absl::Status SkipPasswords(std::vector<std::string>* entries);

// Parses HOST or HOST:PORT. The default port is 7420. For compatibility with released clients, an
// endpoint with a port may have any host, and port 0. Such an endpoint fails when it is dialled.
[[nodiscard]] absl::StatusOr<HostPort> ParseEndpoint(absl::string_view text);

// Returns the entries of comma-separated lists as HOST:PORT, and skips the empty ones. Fails if an
// entry is invalid, or if none has a port that can be dialled.
[[nodiscard]] absl::StatusOr<std::vector<std::string>> ParseEndpoints(
    const std::vector<std::string>& lists);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_ENDPOINTS_H_
