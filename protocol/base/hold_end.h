// HoldEnd: the reason why a hold ended.
//
// A grant reports how the last exclusive hold of its lock ended. After any reason except kReleased,
// the previous holder may have left the resource in the middle of a change.
//
// Clients, servers and tools all use the table kHoldEnds. To add a reason, append an enumerator, a
// row, and a value of HoldEnd in lock.proto.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_HOLD_END_H_
#define LOCKD_PROTOCOL_BASE_HOLD_END_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd {

// Frames, snapshots and digests contain these numbers.
enum class HoldEnd : uint8_t {
  kReleased = 0,      // also reported if the cluster has forgotten the last loss
  kExpired = 1,       // its session was not renewed in time
  kDisconnected = 2,  // its session had no connection for longer than its grace period
  kRevoked = 3,       // an operator ended it
  kMaxHold = 4,       // it reached its maximum hold time
  kUnknown = 5,       // the reason is no longer on record, or a restore ended the hold
};

struct HoldEndRow {
  HoldEnd end;
  absl::string_view name;         // in JSON and messages
  absl::string_view explanation;  // human-readable; empty if the name is enough
};

// Indexed by reason.
inline constexpr std::array kHoldEnds = {
    HoldEndRow{HoldEnd::kReleased, "released", ""},
    HoldEndRow{HoldEnd::kExpired, "expired", "its session was not renewed in time"},
    HoldEndRow{HoldEnd::kDisconnected, "disconnected", "its client disconnected or died"},
    HoldEndRow{HoldEnd::kRevoked, "revoked", "an operator ended it"},
    HoldEndRow{HoldEnd::kMaxHold, "max_hold", "it reached its maximum hold time"},
    HoldEndRow{HoldEnd::kUnknown, "unknown", "it may have ended without a release"},
};

static_assert(
    [] {
      for (size_t i = 0; i < kHoldEnds.size(); ++i) {
        if (static_cast<size_t>(kHoldEnds[i].end) != i) return false;
      }
      return true;
    }(),
    "kHoldEnds needs one row for each HoldEnd, in the order of the enumerators");

// Returns the row of `end`, or nullptr if the value is not a valid reason.
[[nodiscard]] constexpr const HoldEndRow* FindHoldEnd(HoldEnd end) {
  const auto index = static_cast<size_t>(end);
  return index < kHoldEnds.size() ? &kHoldEnds[index] : nullptr;
}

// Returns the name of the reason, such as "expired" or "max_hold".
[[nodiscard]] constexpr absl::string_view ToString(HoldEnd end) {
  const auto index = static_cast<size_t>(end);
  return index < kHoldEnds.size() ? kHoldEnds[index].name : "?";
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_HOLD_END_H_
