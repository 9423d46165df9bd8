// Maps a request of the HTTP API to the exchange that serves it.
//
// Threading: pure value (MakeExchange draws random bytes).
#ifndef LOCKD_SERVER_API_ROUTES_H_
#define LOCKD_SERVER_API_ROUTES_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>

#include "absl/strings/string_view.h"
#include "server/api/exchange.h"
#include "server/http/message.h"
#include "server/http/response.h"

namespace lockd::api {

// Returns the content of openapi.json. The build generates this function.
[[nodiscard]] const char* OpenApiDocument();

// Determines how a request is admitted and scheduled: see admission.h.
enum class Traffic : uint8_t { kHolder, kProbe, kAcquire, kRead, kList };

struct RouteInfo {
  absl::string_view name = "other";  // in metrics and logs
  absl::string_view methods{};       // the header Allow
  Traffic traffic = Traffic::kRead;

  [[nodiscard]] bool is_urgent() const {
    return traffic == Traffic::kHolder || traffic == Traffic::kProbe;
  }
  [[nodiscard]] bool is_read() const {
    return traffic == Traffic::kRead || traffic == Traffic::kList;
  }
};

// Returns the defaults if there is no such route.
[[nodiscard]] RouteInfo DescribeRoute(absl::string_view target);
// Returns an error response if the method, the path or the content's type or coding is wrong.
[[nodiscard]] std::optional<http::Response> CheckRoute(const http::Request& request);

// Returns the exchange for a request that has passed CheckRoute, or the response if the request is
// invalid or needs no exchange. `link` must outlive the exchange.
using ExchangeOrResponse = std::variant<std::unique_ptr<Exchange>, http::Response>;
[[nodiscard]] ExchangeOrResponse MakeExchange(const http::Request& request, LinkState* link);

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_ROUTES_H_
