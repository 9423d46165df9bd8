#include "server/api/routes.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "server/api/acquire_exchange.h"
#include "server/api/errors.h"
#include "server/api/lease_exchanges.h"
#include "server/api/read_exchanges.h"
#include "server/api/request_body.h"
#include "server/api/watch_exchange.h"
#include "server/http/router.h"
#include "server/http/url.h"

namespace lockd::api {
namespace {

using http::Request;
using http::Target;
using FoundRoute = std::variant<http::Route, http::Response>;

constexpr char kLockPath[] = "/v1/locks/";

ExchangeOrResponse MakeAcquire(const Request& request, const Target& /*target*/, LinkState* link) {
  absl::StatusOr<LeaseRequest> parsed = ParseLeaseRequest(request.body);
  if (!parsed.ok()) return InvalidResponse(parsed.status().message());
  std::string nonce = parsed->secret.empty() ? sys::RandomBytes(kNonceBytes) : "";
  return std::make_unique<AcquireExchange>(link, *std::move(parsed), std::move(nonce));
}

ExchangeOrResponse MakeRenewal(const Request& request, const Target& /*target*/, LinkState* link) {
  absl::StatusOr<HandleRequest> handle = ParseHandleRequest(request.body);
  if (!handle.ok()) return InvalidResponse(handle.status().message());
  if (handle->is_lost)
    return InvalidResponse("lost belongs to a release; send it to /v1/leases/release");
  if (!handle->fits_ttl) {
    return InvalidResponse(absl::StrCat("ttl_ms must be a number up to ", handle->lease.ttl_ms,
                                        ", because a renewal cannot extend the lease's TTL; omit "
                                        "it, or acquire with a longer TTL"));
  }
  return std::make_unique<RenewExchange>(link, *std::move(handle));
}

ExchangeOrResponse MakeRelease(const Request& request, const Target& /*target*/, LinkState* link) {
  absl::StatusOr<HandleRequest> handle = ParseHandleRequest(request.body);
  if (!handle.ok()) return InvalidResponse(handle.status().message());
  if (handle->is_lost) return std::make_unique<AbandonExchange>(link, *std::move(handle));
  return std::make_unique<ReleaseExchange>(link, *std::move(handle));
}

ExchangeOrResponse MakeExplain(const Request& /*request*/, const Target& target, LinkState* link) {
  const absl::string_view in_path = absl::StripPrefix(target.path, kLockPath);
  if (!in_path.empty() && !target.parameters.empty()) {
    return InvalidResponse("this route has no parameters; write a ? in a lock name as %3F");
  }
  const FoundRoute found = http::WithName(http::Page::kExplain, target, in_path);
  if (const auto* const refusal = std::get_if<http::Response>(&found))
    return ErrorResponse(*refusal);
  return std::make_unique<ExplainExchange>(link, std::get<http::Route>(found).text);
}

ExchangeOrResponse MakeList(const Request& /*request*/, const Target& target, LinkState* link) {
  const FoundRoute found =
      http::WithQuery(http::Page::kLocks, target, {"prefix", "cursor", "term"});
  if (const auto* const refusal = std::get_if<http::Response>(&found))
    return ErrorResponse(*refusal);
  const auto& route = std::get<http::Route>(found);
  return std::make_unique<ListExchange>(link, route.text, route.cursor, route.term);
}

ExchangeOrResponse MakeWatch(const Request& request, const Target& target, LinkState* link) {
  // Callers must ask for position events, because some take every `data` line for a lock event.
  bool has_position_events = false;
  Target locks{.path = target.path};
  for (const Target::Parameter& parameter : target.parameters) {
    if (parameter.key != "positions") {
      locks.parameters.push_back(parameter);
    } else if (parameter.value == "true") {
      has_position_events = true;
    } else if (parameter.value != "false") {
      return InvalidResponse("positions must be true or false");
    }
  }
  const bool is_name = !locks.parameters.empty() && locks.parameters[0].key == "name";
  const FoundRoute found = is_name ? http::WithName(http::Page::kExplain, locks)
                                   : http::WithQuery(http::Page::kLocks, locks, {"prefix"});
  if (const auto* const refusal = std::get_if<http::Response>(&found))
    return ErrorResponse(*refusal);
  const std::optional<EventId> after =
      request.last_event_id.empty() ? EventId() : ParseEventId(request.last_event_id);
  if (!after) return InvalidResponse("Last-Event-ID must be the id of an event of this watch");
  pb::WatchRequest filter;
  *(is_name ? filter.mutable_name() : filter.mutable_prefix()) = std::get<http::Route>(found).text;
  return std::make_unique<WatchExchange>(link, std::move(filter), *after, has_position_events);
}

ExchangeOrResponse MakeHealth(const Request& request, const Target& /*target*/, LinkState* link) {
  const http::Page page = std::get<http::Route>(http::FindRoute("GET", request.target)).page;
  return std::make_unique<HealthExchange>(link, page == http::Page::kLive);
}

ExchangeOrResponse MakeOpenApi(const Request& /*request*/, const Target& /*target*/,
                               LinkState* /*link*/) {
  return http::Response{.content_type = http::kJsonText, .body = OpenApiDocument()};
}

struct ApiRoute {
  absl::string_view path;
  RouteInfo info;
  ExchangeOrResponse (*make)(const Request&, const Target&, LinkState*);
};

constexpr char kPost[] = "POST";
constexpr char kGetOrHead[] = "GET, HEAD";
constexpr ApiRoute kRoutes[] = {
    {"/v1/leases", {"acquire", kPost, Traffic::kAcquire}, MakeAcquire},
    {"/v1/leases/renew", {"renew", kPost, Traffic::kHolder}, MakeRenewal},
    {"/v1/leases/release", {"release", kPost, Traffic::kHolder}, MakeRelease},
    {kLockPath, {"get", kGetOrHead, Traffic::kRead}, MakeExplain},
    {"/v1/locks", {"list", kGetOrHead, Traffic::kList}, MakeList},
    {"/v1/watch", {"watch", kGetOrHead, Traffic::kRead}, MakeWatch},
    {"/v1/openapi.json", {"openapi", kGetOrHead, Traffic::kRead}, MakeOpenApi},
    {"/health", {"health", kGetOrHead, Traffic::kProbe}, MakeHealth},
    {"/health/live", {"health", kGetOrHead, Traffic::kProbe}, MakeHealth},
};

const ApiRoute* RouteOf(const Target& target) {
  absl::string_view path = target.path;
  if (absl::StartsWith(path, kLockPath)) path = kLockPath;
  for (const ApiRoute& route : kRoutes) {
    if (route.path == path) return &route;
  }
  return nullptr;
}

bool IsJsonType(absl::string_view content_type) {
  const absl::string_view type = content_type.substr(0, content_type.find(';'));
  return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(type), http::kJsonText);
}

// Other values are ignored, because some clients put their character set into this header.
bool IsCompressed(absl::string_view content_encoding) {
  for (const absl::string_view coding : absl::StrSplit(content_encoding, ',')) {
    for (const char* const known : {"br", "compress", "deflate", "gzip", "x-gzip", "zstd"}) {
      if (absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(coding), known)) return true;
    }
  }
  return false;
}

std::optional<std::string> FindRepeatedParameter(const Target& target) {
  std::set<std::string> keys;
  for (const Target::Parameter& parameter : target.parameters) {
    std::optional<std::string> key = http::DecodeQueryPart(parameter.key);
    if (key && !keys.insert(*key).second) return key;
  }
  return std::nullopt;
}

}  // namespace

RouteInfo DescribeRoute(absl::string_view target) {
  const ApiRoute* const route = RouteOf(http::ParseTarget(target));
  return route == nullptr ? RouteInfo() : route->info;
}

std::optional<http::Response> CheckRoute(const Request& request) {
  const Target target = http::ParseTarget(request.target);
  const ApiRoute* const route = RouteOf(target);
  if (route == nullptr) {
    return ErrorResponse(404, "not_found", "no such route; GET /v1/openapi.json lists the routes");
  }
  const bool is_post = route->info.methods == kPost;
  if (is_post ? request.method != kPost : request.method != "GET" && request.method != "HEAD") {
    return ErrorResponse(405, "method_not_allowed",
                         absl::StrCat("this route allows only ", route->info.methods));
  }
  if (!is_post) return std::nullopt;
  if (IsCompressed(request.content_encoding)) {
    return ErrorResponse(415, "unsupported_media_type",
                         "the body is compressed; send it without a Content-Encoding");
  }
  // A browser sends this type to another origin only after a preflight request, which fails here.
  if (!IsJsonType(request.content_type)) {
    return ErrorResponse(415, "unsupported_media_type",
                         "the request needs the header Content-Type: application/json");
  }
  if (!target.parameters.empty()) {
    return InvalidResponse("this route has no parameters; put all fields into the JSON body");
  }
  return std::nullopt;
}

ExchangeOrResponse MakeExchange(const Request& request, LinkState* link) {
  const Target target = http::ParseTarget(request.target);
  if (const std::optional<std::string> key = FindRepeatedParameter(target)) {
    return InvalidResponse(absl::StrCat("the parameter \"", EscapeName(*key), "\" appears twice"));
  }
  return RouteOf(target)->make(request, target, link);
}

}  // namespace lockd::api
