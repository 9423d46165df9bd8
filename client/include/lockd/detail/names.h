// The types and concepts with which the public headers accept a name, or a list of names.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_NAMES_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_NAMES_H_

#include <concepts>
#include <initializer_list>
#include <string>
#include <type_traits>

#include <lockd/name_ref.h>

namespace lockd::internal {

// std::string_view or absl::string_view.
template <typename T>
concept StringView =
    std::is_convertible_v<const T&, NameRef> && !std::is_convertible_v<const T&, std::string>;

using NameList = std::initializer_list<NameRef>;

template <typename T>
concept NameContainer = requires(const T& names) {
  NameRef(*names.begin());
};

template <typename T>
concept NonPointerName = !std::is_pointer_v<T> && std::is_convertible_v<const T&, NameRef>;

// An element of a list in Acquire.
struct ListedName : NameRef {
  template <NonPointerName T>
  ListedName(const T& name) : NameRef(name) {}  // NOLINT(google-explicit-constructor)
};
using AcquireList = std::initializer_list<ListedName>;

// Matches the lists that would otherwise convert to std::string(first, last).
struct PointerPair {
  template <std::convertible_to<const char*> Pointer>
  PointerPair(Pointer first, Pointer second);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_NAMES_H_
