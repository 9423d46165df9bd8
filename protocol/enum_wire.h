// Converts lock modes and end reasons to and from their values in the client's messages.
//
// A newer node may send a value that this build does not know. It gets a safe substitute.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_ENUM_WIRE_H_
#define LOCKD_PROTOCOL_ENUM_WIRE_H_

#include <cstdint>

#include "protocol/base/hold_end.h"
#include "protocol/base/lock_mode.h"
#include "protocol/client_messages.h"

namespace lockd {

[[nodiscard]] constexpr client::pb::LockMode WireOf(LockMode mode) {
  return static_cast<client::pb::LockMode>(EncodeLockMode(mode));
}

[[nodiscard]] constexpr client::pb::HoldEnd WireOf(HoldEnd end) {
  return static_cast<client::pb::HoldEnd>(end);
}

static_assert(WireOf(kLockModes.front().mode) == client::pb::LOCK_MODE_EXCLUSIVE &&
                  WireOf(kLockModes.back().mode) == client::pb::LockMode_MAX,
              "kLockModes and LockMode in lock.proto must list the same modes");
static_assert(WireOf(kHoldEnds.front().end) == client::pb::HoldEnd_MIN &&
                  WireOf(kHoldEnds.back().end) == client::pb::HoldEnd_MAX,
              "kHoldEnds and HoldEnd in lock.proto must list the same reasons");

// An unknown mode becomes kExclusive, so that the client assumes no sharing.
[[nodiscard]] constexpr LockMode FromWire(client::pb::LockMode wire) {
  const bool is_known = wire >= client::pb::LOCK_MODE_EXCLUSIVE && wire <= client::pb::LockMode_MAX;
  return is_known ? DecodeLockMode(static_cast<uint8_t>(wire)) : LockMode::kExclusive;
}

// An unknown reason becomes kUnknown, so that the client does not assume a clean release.
[[nodiscard]] constexpr HoldEnd FromWire(client::pb::HoldEnd wire) {
  const bool is_known = wire >= client::pb::HoldEnd_MIN && wire <= client::pb::HoldEnd_MAX;
  return is_known ? static_cast<HoldEnd>(wire) : HoldEnd::kUnknown;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_ENUM_WIRE_H_
