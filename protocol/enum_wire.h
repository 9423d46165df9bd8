// Converts lock modes and end reasons to and from their values in lock.proto.
//
// A newer peer may send a value that this build does not know. The parsers return nullopt for it,
// and the caller decides: a server refuses the request, and a client substitutes a safe value.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_ENUM_WIRE_H_
#define LOCKD_PROTOCOL_ENUM_WIRE_H_

#include <cstdint>
#include <optional>

#include "protocol/base/hold_end.h"
#include "protocol/base/lock_mode.h"
#include "protocol/lock.pb.h"

namespace lockd {

[[nodiscard]] constexpr pb::LockMode WireOf(LockMode mode) {
  return static_cast<pb::LockMode>(EncodeLockMode(mode));
}

[[nodiscard]] constexpr pb::HoldEnd WireOf(HoldEnd end) {
  return static_cast<pb::HoldEnd>(end);
}

static_assert(WireOf(kLockModes.front().mode) == pb::LOCK_MODE_EXCLUSIVE &&
                  WireOf(kLockModes.back().mode) == pb::LockMode_MAX,
              "kLockModes and LockMode in lock.proto must list the same modes");
static_assert(WireOf(kHoldEnds.front().end) == pb::HoldEnd_MIN &&
                  WireOf(kHoldEnds.back().end) == pb::HoldEnd_MAX,
              "kHoldEnds and HoldEnd in lock.proto must list the same reasons");

[[nodiscard]] constexpr std::optional<LockMode> ParseWire(pb::LockMode wire) {
  if (wire < pb::LOCK_MODE_EXCLUSIVE || wire > pb::LockMode_MAX) return std::nullopt;
  return DecodeLockMode(static_cast<uint8_t>(wire));
}

[[nodiscard]] constexpr std::optional<HoldEnd> ParseWire(pb::HoldEnd wire) {
  if (wire < pb::HoldEnd_MIN || wire > pb::HoldEnd_MAX) return std::nullopt;
  return static_cast<HoldEnd>(wire);
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_ENUM_WIRE_H_
