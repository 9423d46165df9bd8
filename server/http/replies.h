// Helpers that turn the node's replies into HTTP responses.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_REPLIES_H_
#define LOCKD_SERVER_HTTP_REPLIES_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "server/http/node_querier.h"
#include "server/http/response.h"

namespace lockd::http {

// Clients that guess the character set, or split lines at U+0085 or U+2028, still read ASCII
// correctly. Bytes that are not UTF-8, which an error may quote from a URL, are replaced.
[[nodiscard]] inline std::string AsciiJson(const Json& json) {
  return json.dump(-1, ' ', /*ensure_ascii=*/true, Json::error_handler_t::replace);
}

[[nodiscard]] inline Response JsonResponse(const Json& json, int status = 200) {
  return {.status = status, .content_type = kJsonText, .body = AsciiJson(json) + "\n"};
}

// Returns the response to a query that has failed.
[[nodiscard]] inline Response Failure(const absl::Status& status) {
  if (absl::IsPermissionDenied(status)) return Refusal(403, EscapeName(status.message()));
  if (absl::IsResourceExhausted(status)) return Refusal(429, EscapeName(status.message()));
  return Refusal(absl::IsInvalidArgument(status) ? 400 : 503, status.message());
}

template <typename Reply>
[[nodiscard]] absl::StatusOr<Reply> Parsed(const QueryResult& answer) {
  if (!answer.reply.ok()) return answer.reply.status();
  Reply reply;
  if (!reply.ParseFromString(*answer.reply)) {
    return absl::InternalError("the node sent a malformed reply");
  }
  return reply;
}

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_REPLIES_H_
