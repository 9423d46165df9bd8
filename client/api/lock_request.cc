#include <lockd/lock_request.h>

#include <utility>

namespace lockd {
namespace {

// In `Acquire({first, last})`, two pointers may also delimit one name, as for the constructor of
// std::string. They do so if `last` points into the string that starts at `first`.
bool IsCharacterRange(const internal::NameRef& first, const internal::NameRef& last) {
  if (first.size != std::string::npos || !last.is_pointer) return false;
  const char* next = first.data;
  while (next != last.data && *next != '\0') ++next;
  return next == last.data;
}

}  // namespace

LockRequest LockRequest::For(internal::NameList names, const AcquireOptions& options) {
  const internal::NameRef* const first = names.begin();
  if (names.size() == 2 && IsCharacterRange(first[0], first[1])) {
    return For(std::string(first[0].data, first[1].data), options);
  }
  std::vector<std::string> strings;
  strings.reserve(names.size());
  for (const internal::NameRef& name : names) {
    strings.push_back(name.size == std::string::npos ? std::string(name.data)
                                                     : std::string(name.data, name.size));
  }
  return For(strings, options);
}

LockRequest LockRequest::For(const std::vector<std::string>& names, const AcquireOptions& options) {
  LockRequest request{.claims = {}, .options = options};
  request.claims.reserve(names.size());
  for (const std::string& name : names) {
    request.claims.push_back({name, options.mode, options.permits, options.of});
  }
  return request;
}

LockRequest LockRequest::For(internal::NameRef name, const AcquireOptions& options) {
  return For(internal::NameList{name}, options);
}

LockRequest LockRequest::For(std::vector<Claim> claims, std::chrono::milliseconds wait) {
  return {.claims = std::move(claims), .options = {.wait = wait}};
}

}  // namespace lockd
