// The error responses of the HTTP API: {"error": CODE, "message": TEXT}.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_ERRORS_H_
#define LOCKD_SERVER_API_ERRORS_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "server/http/response.h"

namespace lockd::api {

// `message` must not contain a secret or a lease handle, because callers log it.
[[nodiscard]] http::Response ErrorResponse(int status, absl::string_view code,
                                           absl::string_view message);
// Converts a plain-text refusal from server/http. Its status determines the code.
[[nodiscard]] http::Response ErrorResponse(const http::Response& refusal);

[[nodiscard]] http::Response InvalidResponse(absl::string_view message);
[[nodiscard]] http::Response UnavailableResponse(absl::string_view message);
[[nodiscard]] http::Response StoppingResponse();
[[nodiscard]] http::Response LimitResponse(absl::string_view message, uint32_t retry_after_ms);

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_ERRORS_H_
