#include "server/http/router.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "server/http/page_files.h"
#include "server/http/url.h"

namespace lockd::http {
namespace {

constexpr char kPages[] =
    "the available pages are /, /health, /health/live, /metrics, /locks?prefix=PREFIX and "
    "/explain/NAME";

using Found = std::variant<Route, Response>;

// Completes the decoding of a lock name, or of a part of one.
absl::Status ReadName(const std::optional<std::string>& decoded, std::string* name) {
  if (!decoded) {
    return absl::InvalidArgumentError("a % in a URL must be followed by two hexadecimal digits");
  }
  absl::StatusOr<std::string> bytes = UnescapeName(*decoded);
  if (!bytes.ok()) return bytes.status();
  if (bytes->size() > kLockNameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the name has ", bytes->size(), " bytes; it may have at most ", kLockNameBytesMax));
  }
  *name = *std::move(bytes);
  return absl::OkStatus();
}

absl::Status ReadParameter(absl::string_view key, absl::string_view encoded, Route* route) {
  const std::optional<std::string> value = DecodeQueryPart(encoded);
  if (key == "prefix" || key == "name") return ReadName(value, &route->text);
  if (key == "after") return ReadName(value, &route->after);
  if (key == "search") return ReadName(value, &route->search);
  uint64_t* const number = key == "cursor" ? &route->cursor
                           : key == "term" ? &route->term
                                           : &route->session;
  if (value && absl::SimpleAtoi(*value, number)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(key, " must be a whole number, not \"", EscapeName(encoded), "\""));
}

Found FindPage(const Target& target) {
  absl::string_view path = target.path;
  if (path == "/health") {
    const bool is_live = target.parameters.size() == 1 && target.parameters[0].key == "live" &&
                         target.parameters[0].value.empty();
    return Route{.page = is_live ? Page::kLive : Page::kHealth};
  }
  if (path == "/health/live") return Route{.page = Page::kLive};
  if (path == "/metrics") return Route{.page = Page::kMetrics};
  if (path == "/overview") return Route{.page = Page::kOverview};
  if (path == "/locks") return WithQuery(Page::kLocks, target, {"prefix", "cursor"});
  if (path == "/explain") return WithName(Page::kExplain, target);
  if (absl::ConsumePrefix(&path, "/explain/")) return WithName(Page::kExplain, target, path);
  if (path == "/data/locks") {
    return WithQuery(Page::kFolder, target, {"prefix", "search", "session", "after"});
  }
  if (path == "/data/lock") return WithName(Page::kLock, target);
  if (path == "/data/sessions") {
    return WithQuery(Page::kSessions, target, {"search", "session", "cursor"});
  }
  if (path == "/data/charts") return Route{.page = Page::kCharts};
  if (PageFile(path)) return Route{.page = Page::kFile, .text = std::string(path)};
  return Refusal(404, absl::StrCat("no such page: ", kPages));
}

}  // namespace

Found WithQuery(Page page, const Target& target, std::initializer_list<absl::string_view> keys) {
  Route route{.page = page};
  for (const Target::Parameter& field : target.parameters) {
    const std::string key = DecodeQueryPart(field.key).value_or("");
    if (std::find(keys.begin(), keys.end(), key) == keys.end()) {
      return Refusal(400, absl::StrCat(target.path, " has no parameter \"", EscapeName(field.key),
                                       "\"; it accepts ", absl::StrJoin(keys, ", ")));
    }
    const absl::Status status = ReadParameter(key, field.value, &route);
    if (!status.ok()) return Refusal(400, status.message());
  }
  return route;
}

Found WithName(Page page, const Target& target, absl::string_view in_path) {
  Found found = in_path.empty() ? WithQuery(page, target, {"name"}) : Found(Route{.page = page});
  auto* const route = std::get_if<Route>(&found);
  if (route == nullptr) return found;
  if (!in_path.empty()) {
    const absl::Status status = ReadName(DecodePath(in_path), &route->text);
    if (!status.ok()) return Refusal(400, status.message());
  }
  if (route->text.empty()) return Refusal(400, "the name of the lock is missing");
  return found;
}

std::variant<Route, Response> FindRoute(absl::string_view method, absl::string_view target) {
  if (method == "GET" || method == "HEAD") return FindPage(ParseTarget(target));
  if (method == "OPTIONS") {
    Found found = FindPage(ParseTarget(target));
    if (target != "*" && std::holds_alternative<Response>(found)) return found;
    return Response{.status = 204, .body = {}};
  }
  constexpr absl::string_view kKnown[] = {"POST", "PUT", "PATCH", "DELETE", "CONNECT", "TRACE"};
  const bool is_known = std::find(std::begin(kKnown), std::end(kKnown), method) != std::end(kKnown);
  return Refusal(is_known ? 405 : 501, "this port is read-only; use GET or HEAD");
}

std::string TokenIn(absl::string_view authorization) {
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(authorization, absl::MaxSplits(' ', 1));
  const absl::string_view value = absl::StripAsciiWhitespace(parts.second);
  if (absl::EqualsIgnoreCase(parts.first, "Bearer")) return std::string(value);
  std::string login;
  if (!absl::EqualsIgnoreCase(parts.first, "Basic") || !absl::Base64Unescape(value, &login))
    return "";
  const size_t colon = login.find(':');
  return colon == std::string::npos ? "" : login.substr(colon + 1);
}

}  // namespace lockd::http
