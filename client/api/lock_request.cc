#include <lockd/lock_request.h>

#include <atomic>
#include <utility>

#include "client/net/warnings.h"
#include "protocol/limits.h"

namespace lockd {

std::string internal::PointerPair::ToName() const {
  const uintptr_t size = reinterpret_cast<uintptr_t>(last) - reinterpret_cast<uintptr_t>(first);
  std::string name = size <= kLockNameBytesMax ? std::string(first, size) : std::string();
  // A range between two C strings contains the end of the first. A binary name may look the same.
  static constinit std::atomic<bool> has_warned{false};
  if (name.empty() || (name.find('\0') != std::string::npos && !has_warned.exchange(true))) {
    PrintWarning(
        "Acquire({p, q}) takes two pointers as the ends of ONE name; write "
        "LockRequest::For({p, q}) for two names, or std::string(p, q) for one");
  }
  return name;
}

LockRequest LockRequest::For(internal::NameRef name, const AcquireOptions& options) {
  return For(internal::NameList{name}, options);
}

LockRequest LockRequest::For(std::vector<Claim> claims, std::chrono::milliseconds wait) {
  return {.claims = std::move(claims), .options = {.wait = wait}};
}

}  // namespace lockd
