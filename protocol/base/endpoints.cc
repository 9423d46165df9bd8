#include "protocol/base/endpoints.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace lockd {
namespace {

bool HasPassword(absl::string_view entry) {
  return absl::StrContains(entry, '@');
}

absl::Status PasswordError() {
  return absl::InvalidArgumentError(
      "an endpoint cannot contain a user name or password; use a token file or a certificate");
}

}  // namespace

bool IsHost(absl::string_view host) {
  const absl::string_view punctuation = absl::StrContains(host, ':') ? "-_.:%" : "-_.";
  return std::ranges::all_of(host, [punctuation](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains(punctuation, c);
  });
}

absl::Status SkipPasswords(std::vector<std::string>* entries) {
  if (std::erase_if(*entries, HasPassword) == 0) return absl::OkStatus();
  const auto is_valid = [](const std::string& entry) { return ParseEndpoint(entry).ok(); };
  const bool is_usable = !entries->empty() && std::ranges::all_of(*entries, is_valid);
  return is_usable ? absl::OkStatus() : PasswordError();
}

absl::StatusOr<HostPort> ParseEndpoint(absl::string_view text) {
  if (HasPassword(text)) return PasswordError();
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
  std::vector<std::string> endpoints =
      absl::StrSplit(absl::StrJoin(lists, ","), ',', absl::SkipWhitespace());
  for (std::string& entry : endpoints) absl::StripAsciiWhitespace(&entry);
  if (absl::Status status = SkipPasswords(&endpoints); !status.ok()) return status;
  bool has_port = false;
  for (std::string& entry : endpoints) {
    const absl::StatusOr<HostPort> address = ParseEndpoint(entry);
    if (!address.ok()) return address.status();
    has_port = has_port || address->port != 0;
    entry = address->ToString();
  }
  if (has_port) return endpoints;
  return absl::InvalidArgumentError(
      endpoints.empty() ? "endpoints must not be empty: give the address of at least one node"
                        : absl::StrCat(endpoints.front(), " has port 0; allowed: 1..65535"));
}

}  // namespace lockd
