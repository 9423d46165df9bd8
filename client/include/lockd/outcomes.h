// The results of a session's operations. Expected outcomes are values, not errors.
//
// No result is "unknown". If a connection breaks before the reply, the session determines the
// outcome after it reconnects.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_OUTCOMES_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_OUTCOMES_H_

#include <cstdint>
#include <iosfwd>
#include <string_view>
#include <type_traits>

#include "absl/strings/string_view.h"

#include <lockd/base/hold_end.h>
#include <lockd/base/lock_mode.h>

namespace lockd {

enum class AcquireStatus : uint8_t {
  kGranted,
  kBusy,         // the wait was kTry, and the lock is held
  kTimedOut,     // the wait is over; nothing is held
  kCancelled,    // by the caller; nothing is held
  kUnavailable,  // no leader replied in time; the session releases a late grant
  kSessionLost,  // the session is lost or closed
  kLimit,        // a limit named in the message is reached; try again later
  kInvalid,      // the request can never succeed; see the message
  kDeadlock,     // the request would wait for itself; the message lists the cycle
  kDenied,       // the policy forbids it; the message names the principal and the lock
};

enum class ReleaseStatus : uint8_t {
  kReleased,
  kNotHeld,      // the hold had ended before: released, lost, or its maximum hold time was over
  kUnavailable,  // no reply in time; the session keeps trying to release it
  kSessionLost,  // the session is lost or closed, and the hold with it
};

// The result of a change of a hold's value.
enum class SetValueStatus : uint8_t {
  kDone,
  kNotHeld,  // the hold had ended before; nothing was changed
  kLimit,    // a limit or quota was reached; see DistributedLock::value_error
  // No reply arrived in time, and the session keeps trying.
  kUnavailable,
  kSessionLost,  // the session is lost or closed, and the hold with it
  kCancelled,    // the caller stopped waiting; the session keeps trying
};

// The result of DistributedLock::Convert. Any result except kConverted leaves the lock unchanged.
enum class ConvertStatus : uint8_t {
  kConverted,
  kBusy,      // the wait was kTry, and other holders block the conversion
  kTimedOut,  // the wait is over
  kCancelled,
  kDeadlock,     // a second upgrade, or a wait cycle; release the lock and start again
  kNoHold,       // the hold had ended before, or ended meanwhile
  kUnavailable,  // no leader replied in time
  kSessionLost,  // the session is lost or closed, and the hold with it
  kLimit,        // a limit named in the message is reached; try again later
  kInvalid,      // the request can never succeed; see the message
  kDenied,       // by the cluster's policy
};

enum class SessionState : uint8_t {
  kOpening,
  kHealthy,
  kJeopardy,  // half of the time between the last answer and the deadline has passed
  kClosing,
  kClosed,
  kLost,        // the deadline has passed, or the server has ended the session
  kOpenFailed,  // it never opened
};

// These return a human-readable name, such as "granted", "busy" or "timed out".
[[nodiscard]] absl::string_view ToString(AcquireStatus status);
[[nodiscard]] absl::string_view ToString(ReleaseStatus status);
[[nodiscard]] absl::string_view ToString(SetValueStatus status);
[[nodiscard]] absl::string_view ToString(ConvertStatus status);
[[nodiscard]] absl::string_view ToString(SessionState state);

namespace internal {
template <typename T>
concept NamedEnum = std::is_enum_v<T> && requires(T value) {
  lockd::ToString(value);
};

struct EnumName {
  template <NamedEnum Enum>
  EnumName(Enum value) : text(lockd::ToString(value)) {}  // NOLINT(google-explicit-constructor)
  absl::string_view text;
};
}  // namespace internal

// Prints ToString(value) for these enums, LockMode and HoldEnd. The argument needs a conversion, so
// an operator of the program is a better match, even a template for all enums.
template <typename Traits>
std::basic_ostream<char, Traits>& operator<<(std::basic_ostream<char, Traits>& out,
                                             internal::EnumName name) {
  return out << std::string_view(name.text.data(), name.text.size());
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_OUTCOMES_H_
