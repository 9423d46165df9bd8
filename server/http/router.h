// Maps an HTTP request to the page that it asks for.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_ROUTER_H_
#define LOCKD_SERVER_HTTP_ROUTER_H_

#include <cstdint>
#include <string>
#include <variant>

#include "absl/strings/string_view.h"
#include "server/http/response.h"

namespace lockd::http {

enum class Page : uint8_t {
  kHealth,    // /health
  kLive,      // /health/live
  kMetrics,   // /metrics
  kLocks,     // /locks?prefix=P&cursor=N
  kExplain,   // /explain/NAME
  kOverview,  // /overview: the data for the web UI
  kFile,      // a static file of the web UI
};

struct Route {
  Page page = Page::kHealth;
  std::string text{};   // kLocks: the prefix; kExplain: the name; kFile: the path
  uint64_t cursor = 0;  // kLocks: where the listing resumes
};

// Returns the route for `target`, the path and query of the request line, or an error response
// (400, 404 or 405). Names are percent-encoded. Bytes that are not printable ASCII may also be
// written as \xNN, as lockctl prints them.
[[nodiscard]] std::variant<Route, Response> FindRoute(absl::string_view method,
                                                      absl::string_view target);

// Returns the access token in an Authorization header: the Bearer token, or the password of Basic
// authentication. Returns "" if there is none.
[[nodiscard]] std::string TokenIn(absl::string_view authorization);

// Encodes `text` for a URL: every byte except letters, digits and a few safe characters becomes
// %NN.
[[nodiscard]] std::string PercentEncode(absl::string_view text);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_ROUTER_H_
