// NameRef is the type of a parameter that takes a lock's name as any kind of string: a literal, a
// pointer, a std::string or a string view. It does not own the text, so it is valid only during the call.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_NAME_REF_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_NAME_REF_H_

#include <concepts>
#include <string_view>

namespace lockd {

struct NameRef {
  template <typename T>
  requires requires(const T& name) {
    { name.substr(0).data() } -> std::convertible_to<const char*>;
    name.size();
  }
  NameRef(const T& name)  // NOLINT(google-explicit-constructor)
      : text(name.data(), name.size()) {}
  template <std::convertible_to<const char*> T>
  NameRef(const T& name)  // NOLINT(google-explicit-constructor)
      : text(static_cast<const char*>(name)) {}

  std::string_view text;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_NAME_REF_H_
