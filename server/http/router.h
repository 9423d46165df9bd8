// Which page a request asks for.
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
  kOverview,  // /overview: what the page for people shows
  kFile,      // one that never changes: /, and what it needs
};

struct Route {
  Page page = Page::kHealth;
  std::string text{};   // kLocks: the prefix; kExplain: the name; kFile: which
  uint64_t cursor = 0;  // kLocks: where to go on
};

// `target`: of the request line. Names are percent-encoded; what is not printable ASCII can also be
// written as lockctl shows it, \xNN. Else a response that says what is wrong: 400, 404 or 405.
[[nodiscard]] std::variant<Route, Response> FindRoute(absl::string_view method,
                                                      absl::string_view target);

// The token in the value of a header Authorization: Bearer, or the password of Basic. Empty: none.
[[nodiscard]] std::string TokenIn(absl::string_view authorization);

// For a URL: all but letters, digits and a few harmless characters as %NN.
[[nodiscard]] std::string PercentEncode(absl::string_view text);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_ROUTER_H_
