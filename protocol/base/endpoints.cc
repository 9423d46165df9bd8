#include "protocol/base/endpoints.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace lockd {

bool IsHost(absl::string_view host) {
  const absl::string_view punctuation = absl::StrContains(host, ':') ? "-_.:%" : "-_.";
  return std::ranges::all_of(host, [punctuation](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains(punctuation, c);
  });
}

absl::Status CheckNoPassword(absl::string_view endpoints) {
  if (!absl::StrContains(endpoints, '@')) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "an endpoint cannot contain a user name or password; use a token file or a certificate");
}

absl::StatusOr<HostPort> ParseEndpoint(absl::string_view text) {
  if (absl::Status status = CheckNoPassword(text); !status.ok()) return status;
  absl::StatusOr<HostPort> address = ParseHostPort(text);
  if (address.ok()) return address;
  // The resolver would read the 7430 of "node-a:7420,7430" as the address 0.0.29.6.
  const bool is_port = text.size() <= 5 && !absl::StartsWith(text, "0") &&
                       text.find_first_not_of("0123456789") == absl::string_view::npos;
  address = ParseHostPort(absl::StrCat(text, ":7420"));
  if (address.ok() && IsHost(address->host) && !is_port) return address;
  return absl::InvalidArgumentError(
      absl::StrCat("\"", EscapeName(text),
                   "\" is not the address of a node, such as node-a, node-a:7420 or [::1]:7420"));
}

absl::StatusOr<std::vector<std::string>> ParseEndpoints(const std::vector<std::string>& lists) {
  if (absl::Status status = CheckNoPassword(absl::StrJoin(lists, ",")); !status.ok()) return status;
  std::vector<std::string> endpoints;
  bool has_port = false;
  for (const std::string& list : lists) {
    for (const absl::string_view entry : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
      const absl::StatusOr<HostPort> address = ParseEndpoint(absl::StripAsciiWhitespace(entry));
      if (!address.ok()) return address.status();
      has_port = has_port || address->port != 0;
      endpoints.push_back(address->ToString());
    }
  }
  if (has_port) return endpoints;
  return absl::InvalidArgumentError(
      endpoints.empty() ? "endpoints must not be empty: give the address of at least one node"
                        : absl::StrCat(endpoints.front(), " has port 0; allowed: 1..65535"));
}

}  // namespace lockd
