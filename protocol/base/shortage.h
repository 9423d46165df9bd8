// Decides whether a failed system call is worth repeating.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_SHORTAGE_H_
#define LOCKD_PROTOCOL_BASE_SHORTAGE_H_

#include <cerrno>

namespace lockd {

// Returns true if `error`, an errno, reports a full disk or quota.
[[nodiscard]] constexpr bool IsOutOfSpace(int error) {
  return error == ENOSPC || error == EDQUOT;
}

// Returns true if `error` reports a lack of resources. Such a failure implies nothing about the
// configuration or the data, so it must never end a node with a status that prevents a restart.
[[nodiscard]] constexpr bool IsShortage(int error) {
  return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS ||
         error == ENOLCK || IsOutOfSpace(error);
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_SHORTAGE_H_
