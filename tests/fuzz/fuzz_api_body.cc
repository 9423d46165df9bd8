// Uses arbitrary bytes as a JSON body of the HTTP API, as a lease handle and as an event id.
//
// Checks that what is accepted fits into a frame or has exactly one spelling.
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/limits.h"
#include "server/api/lease.h"
#include "server/api/request_body.h"
#include "server/api/watch_exchange.h"

namespace lockd::api {
namespace {

void RunOne(absl::string_view bytes) {
  if (const absl::StatusOr<LeaseRequest> request = ParseLeaseRequest(bytes); request.ok()) {
    LOCKD_CHECK(request->acquire.ByteSizeLong() < kClientFrameBytesMax - 1'024);
    const LeaseHandle handle{1, DeriveNonce("principal", *request), request->ttl_ms};
    LOCKD_CHECK(ParseHandle(FormatHandle(handle)) == handle);
  }
  if (const absl::StatusOr<HandleRequest> handle = ParseHandleRequest(bytes); handle.ok()) {
    LOCKD_CHECK(handle->lease.nonce.size() == kNonceBytes);
  }
  if (const std::optional<LeaseHandle> handle = ParseHandle(bytes)) {
    LOCKD_CHECK(FormatHandle(*handle) == bytes);
  }
  if (const std::optional<EventId> id = ParseEventId(bytes))
    LOCKD_CHECK(FormatEventId(*id) == bytes);
}

}  // namespace
}  // namespace lockd::api

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockd::api::RunOne(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
