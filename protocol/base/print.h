// Prints tokens, ids and times as plain numbers, both to streams and through AbslStringify, which
// Abseil versions from 2023 on use. absl::StrCat accepts these types even without this header.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_PRINT_H_
#define LOCKD_PROTOCOL_BASE_PRINT_H_

#include <iosfwd>

#include "strong_int.h"

namespace lockd {

template <typename Char, typename Traits, typename Tag, typename Rep>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& out,
                                             StrongInt<Tag, Rep> number) {
  return out << number.value();
}

template <typename Sink, typename Tag, typename Rep>
void AbslStringify(Sink& sink, StrongInt<Tag, Rep> number) {
  sink.Append(absl::StrCat(number.value()));
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_PRINT_H_
