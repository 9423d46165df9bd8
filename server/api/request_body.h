// Parses the JSON bodies of the HTTP API. Unknown and repeated keys are errors, so that a typo is
// never silent. Error messages never quote a secret or a lease handle.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_REQUEST_BODY_H_
#define LOCKD_SERVER_API_REQUEST_BODY_H_

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "server/api/lease.h"

namespace lockd::api {

// The body of POST /v1/leases. The node checks what depends on the cluster, such as the TTL.
[[nodiscard]] absl::StatusOr<LeaseRequest> ParseLeaseRequest(absl::string_view body);
// The body of a renewal or a release.
[[nodiscard]] absl::StatusOr<HandleRequest> ParseHandleRequest(absl::string_view body);

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_REQUEST_BODY_H_
