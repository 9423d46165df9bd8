#include "server/http/allowed_hosts.h"

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "server/http/url.h"

namespace lockd::http {
namespace {

bool IsIpAddress(absl::string_view host) {
  boost::system::error_code error;
  (void)boost::asio::ip::make_address(std::string(host), error);
  return !error;
}

// Returns the host without port and brackets, or nullopt if `authority` is malformed.
std::optional<absl::string_view> HostIn(absl::string_view authority) {
  const size_t colon = authority.find_last_not_of("0123456789");
  if (colon != absl::string_view::npos && authority[colon] == ':') {
    authority = authority.substr(0, colon);
  }
  if (absl::ConsumePrefix(&authority, "[")) {
    if (absl::ConsumeSuffix(&authority, "]") && IsIpAddress(authority)) return authority;
    return std::nullopt;
  }
  if (authority.find_first_of(" \t:@/[],") != absl::string_view::npos) return std::nullopt;
  return absl::StripSuffix(authority, ".");
}

}  // namespace

std::optional<Response> AllowedHosts::Check(absl::string_view authority) const {
  const std::optional<absl::string_view> found = HostIn(authority);
  if (!found) {
    return Refusal(400, absl::StrCat("\"", EscapeName(authority), "\" is not HOST or HOST:PORT"));
  }
  const std::string host = absl::AsciiStrToLower(*found);
  const auto matches = [&host](absl::string_view name) {
    return name == "*" || absl::EqualsIgnoreCase(absl::StripSuffix(name, "."), host);
  };
  // A browser always names a host, so a request without one cannot come from another site.
  if (host.empty() || host == "localhost" || IsIpAddress(host) ||
      std::any_of(names.begin(), names.end(), matches) ||
      (is_in_certificate && is_in_certificate(host))) {
    return std::nullopt;
  }
  return Refusal(421, absl::StrCat("this node does not serve the host name \"", EscapeName(host),
                                   "\". If the name is yours, add it to lockd's --http-hosts. "
                                   "Otherwise, use the node's IP address."));
}

std::optional<Response> AllowedHosts::CheckRequest(absl::string_view target,
                                                   const std::vector<std::string>& hosts,
                                                   bool requires_host) const {
  if (hosts.size() > 1 || (hosts.empty() && requires_host)) {
    return Refusal(400, "the request must have exactly one Host header");
  }
  return Check(ParseTarget(target).authority.value_or(hosts.empty() ? "" : hosts.front()));
}

}  // namespace lockd::http
