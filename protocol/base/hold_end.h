// HoldEnd: the reason why a hold ended.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_HOLD_END_H_
#define LOCKD_PROTOCOL_BASE_HOLD_END_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd {

// How the last exclusive hold of a lock has ended. After anything but kReleased, what the lock
// protects may have been left in the middle of a change.
enum class HoldEnd : uint8_t {
  kReleased,      // or there was none within the last hour
  kExpired,       // its session was not renewed in time
  kDisconnected,  // its session was without a connection for longer than its grace
  kRevoked,       // an operator ended it
  kMaxHold,       // its maximum hold time was over
  kUnknown,       // more have ended so than the cluster remembers
};

// "released", "expired", "disconnected", "revoked", "max_hold", "unknown".
[[nodiscard]] absl::string_view ToString(HoldEnd end);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_HOLD_END_H_
