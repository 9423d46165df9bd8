#include "server/api/errors.h"

#include <algorithm>
#include <string>

#include "absl/strings/strip.h"
#include "server/http/replies.h"

namespace lockd::api {

http::Response ErrorResponse(int status, absl::string_view code, absl::string_view message) {
  return http::JsonResponse({{"error", std::string(code)}, {"message", std::string(message)}},
                            status);
}

http::Response ErrorResponse(const http::Response& refusal) {
  const int status = refusal.status;
  const char* code = status == 421 ? "wrong_host" : "invalid";
  if (status == 413 || status == 414 || status == 431) code = "too_large";
  return ErrorResponse(status, code, absl::StripSuffix(refusal.body, "\n"));
}

http::Response InvalidResponse(absl::string_view message) {
  return ErrorResponse(400, "invalid", message);
}

http::Response UnavailableResponse(absl::string_view message) {
  return ErrorResponse(503, "unavailable", message);
}

http::Response StoppingResponse() {
  return UnavailableResponse("this node is stopping; retry at another node");
}

http::Response LimitResponse(absl::string_view message, uint32_t retry_after_ms) {
  http::Response response = ErrorResponse(429, "limit", message);
  response.retry_after_s = std::max<uint32_t>((retry_after_ms + 999) / 1'000, 1);
  return response;
}

}  // namespace lockd::api
