// Selects the overload of Acquire for each way of passing names.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ACQUIRE_FORMS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ACQUIRE_FORMS_H_

#include <string>
#include <type_traits>

#include <lockd/detail/names.h>
#include <lockd/lock_request.h>
#include <lockd/name_ref.h>
#include <lockd/options.h>

namespace lockd::internal {

// What Acquire accepts in place of a std::string: a string view, or a list or vector of names.
template <typename T>
concept OtherNames = !std::is_convertible_v<const T&, std::string> && requires(const T& names) {
  LockRequest::For(names);
};
template <typename T>
concept AnyNames = std::is_convertible_v<const T&, std::string> || OtherNames<T>;
// What the Acquire of a client accepts in place of a NameRef.
template <typename T>
concept NamesBeyondRef = AnyNames<T> && !std::is_convertible_v<const T&, NameRef>;

template <AnyNames Names>
LockRequest RequestFor(const Names& names, const AcquireOptions& options) {
  if constexpr (OtherNames<Names>) {
    return LockRequest::For(names, options);
  } else {
    return LockRequest::For(std::string(names), options);
  }
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ACQUIRE_FORMS_H_
