#include "protocol/view/from_wire.h"

#include "protocol/lock.pb.h"

namespace lockd::client {

LockMode FromWire(pb::LockMode mode) {
  switch (mode) {
    case pb::LOCK_MODE_SHARED:
      return LockMode::kShared;
    case pb::LOCK_MODE_UPDATE:
      return LockMode::kUpdate;
    case pb::LOCK_MODE_INTENT_SHARED:
      return LockMode::kIntentShared;
    case pb::LOCK_MODE_INTENT_EXCLUSIVE:
      return LockMode::kIntentExclusive;
    case pb::LOCK_MODE_SHARED_INTENT_EXCLUSIVE:
      return LockMode::kSharedIntentExclusive;
    case pb::LOCK_MODE_PERMITS:
      return LockMode::kPermits;
    default:
      return LockMode::kExclusive;
  }
}

HoldEnd FromWire(pb::HoldEnd end) {
  switch (end) {
    case pb::HOLD_END_UNSPECIFIED:
      return HoldEnd::kReleased;
    case pb::HOLD_END_EXPIRED:
      return HoldEnd::kExpired;
    case pb::HOLD_END_DISCONNECTED:
      return HoldEnd::kDisconnected;
    case pb::HOLD_END_REVOKED:
      return HoldEnd::kRevoked;
    case pb::HOLD_END_MAX_HOLD:
      return HoldEnd::kMaxHold;
    default:
      return HoldEnd::kUnknown;
  }
}

}  // namespace lockd::client
