// Maps an HTTP request to the page that it asks for.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_ROUTER_H_
#define LOCKD_SERVER_HTTP_ROUTER_H_

#include <cstdint>
#include <initializer_list>
#include <string>
#include <variant>

#include "absl/strings/string_view.h"
#include "server/http/response.h"
#include "server/http/url.h"

namespace lockd::http {

enum class Page : uint8_t {
  kHealth,    // /health
  kLive,      // /health/live
  kMetrics,   // /metrics
  kLocks,     // /locks?prefix=P&cursor=N
  kExplain,   // /explain/NAME or /explain?name=NAME
  kOverview,  // /overview: the data for the web UI
  kFolder,    // /data/locks?prefix=P&search=S&session=N&after=NAME
  kLock,      // /data/lock?name=NAME
  kSessions,  // /data/sessions?search=S&session=N&cursor=N
  kCharts,    // /data/charts
  kFile,      // a static file of the web UI
};

struct Route {
  Page page = Page::kHealth;
  std::string text{};   // the prefix or name of locks; kFile: the path
  uint64_t cursor = 0;  // where a list resumes
  std::string after{};
  std::string search{};
  uint64_t session = 0;
  uint64_t term = 0;  // API port only: the Raft term in which `cursor` is valid
};

// Returns the route for the `target` of a request line, an error response, or the response to
// OPTIONS. Names are percent-encoded. Bytes that are not printable ASCII may also be written as
// \xNN, as lockctl prints them.
[[nodiscard]] std::variant<Route, Response> FindRoute(absl::string_view method,
                                                      absl::string_view target);

// Returns the route to `page` with the parameters in the target's query, or an error response if
// one of them is malformed or not in `keys`.
[[nodiscard]] std::variant<Route, Response> WithQuery(
    Page page, const Target& target, std::initializer_list<absl::string_view> keys);
// The same for the page of one lock. Its name is `in_path`, or else the parameter `name`. Browsers
// and proxies rewrite paths, so a name such as ".." arrives only as a parameter.
[[nodiscard]] std::variant<Route, Response> WithName(Page page, const Target& target,
                                                     absl::string_view in_path = {});

// Returns the access token in an Authorization header: the Bearer token, or the password of Basic
// authentication. Returns "" if there is none.
[[nodiscard]] std::string TokenIn(absl::string_view authorization);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_ROUTER_H_
