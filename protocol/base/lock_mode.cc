#include "protocol/base/lock_mode.h"

namespace lockd {

absl::string_view ToString(LockMode mode) {
  switch (mode) {
    case LockMode::kExclusive:
      return "exclusive";
    case LockMode::kShared:
      return "shared";
    case LockMode::kUpdate:
      return "update";
    case LockMode::kIntentShared:
      return "intent-shared";
    case LockMode::kIntentExclusive:
      return "intent-exclusive";
    case LockMode::kSharedIntentExclusive:
      return "shared-intent-exclusive";
    case LockMode::kPermits:
      return "permits";
  }
  return "?";
}

}  // namespace lockd
