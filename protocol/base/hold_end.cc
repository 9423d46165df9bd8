#include "protocol/base/hold_end.h"

namespace lockd {

absl::string_view ToString(HoldEnd end) {
  switch (end) {
    case HoldEnd::kReleased:
      return "released";
    case HoldEnd::kExpired:
      return "expired";
    case HoldEnd::kDisconnected:
      return "disconnected";
    case HoldEnd::kRevoked:
      return "revoked";
    case HoldEnd::kMaxHold:
      return "max_hold";
    case HoldEnd::kUnknown:
      return "unknown";
  }
  return "?";
}

}  // namespace lockd
