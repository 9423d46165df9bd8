// Response is an HTTP response before serialization.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_RESPONSE_H_
#define LOCKD_SERVER_HTTP_RESPONSE_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"

namespace lockd::http {

inline constexpr char kPlainText[] = "text/plain; charset=utf-8";
inline constexpr char kJsonText[] = "application/json";

struct Response {
  int status = 200;
  std::string content_type = kPlainText;
  std::string body;
  std::string next{};          // the relative URL of the next page of a long list, if any
  uint32_t retry_after_s = 1;  // sent with the statuses 429 and 503
  bool is_filtered = false;    // the policy may have hidden records of this list
};

// Returns an error response whose body is the single line `why`.
[[nodiscard]] inline Response Refusal(int status, absl::string_view why) {
  return {.status = status, .body = std::string(why) + "\n"};
}

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_RESPONSE_H_
