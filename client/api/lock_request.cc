#include <lockd/lock_request.h>

#include <utility>

namespace lockd {

LockRequest LockRequest::For(NameRef name, const AcquireOptions& options) {
  return For(internal::NameList{name}, options);
}

LockRequest LockRequest::For(std::vector<Claim> claims, std::chrono::milliseconds wait) {
  return {.claims = std::move(claims), .options = {.wait = wait}};
}

}  // namespace lockd
