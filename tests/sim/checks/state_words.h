// The client library's words for modes, ends and changes, in those of the replicated state. The
// product translates them twice, to the wire and from it; checks must not rely on that.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_
#define LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_

#include <lockd/outcomes.h>
#include "protocol/base/check.h"
#include "protocol/base/lock_mode.h"
#include "protocol/view/records.h"
#include "server/state/lock_changes.h"
#include "server/state/lock_modes.h"
#include "server/state/types.h"

namespace lockd::sim {

inline state::LockMode StateModeOf(LockMode mode) {
  switch (mode) {
    case LockMode::kExclusive:
      return state::LockMode::kExclusive;
    case LockMode::kShared:
      return state::LockMode::kShared;
    case LockMode::kUpdate:
      return state::LockMode::kUpdate;
    case LockMode::kIntentShared:
      return state::LockMode::kIntentShared;
    case LockMode::kIntentExclusive:
      return state::LockMode::kIntentExclusive;
    case LockMode::kSharedIntentExclusive:
      return state::LockMode::kSharedIntentExclusive;
    case LockMode::kPermits:
      return state::LockMode::kPermits;
  }
  LOCKD_UNREACHABLE("lock mode");
}

inline state::HoldEnd StateEndOf(HoldEnd end) {
  switch (end) {
    case HoldEnd::kReleased:
      return state::HoldEnd::kReleased;
    case HoldEnd::kExpired:
      return state::HoldEnd::kExpired;
    case HoldEnd::kDisconnected:
      return state::HoldEnd::kDisconnected;
    case HoldEnd::kRevoked:
      return state::HoldEnd::kRevoked;
    case HoldEnd::kMaxHold:
      return state::HoldEnd::kMaxHold;
    case HoldEnd::kUnknown:
      return state::HoldEnd::kUnknown;
  }
  LOCKD_UNREACHABLE("end");
}

inline state::LockChangeKind StateKindOf(LockEventKind kind) {
  switch (kind) {
    case LockEventKind::kQueued:
      return state::LockChangeKind::kQueued;
    case LockEventKind::kLeft:
      return state::LockChangeKind::kLeft;
    case LockEventKind::kGranted:
      return state::LockChangeKind::kGranted;
    case LockEventKind::kConverted:
      return state::LockChangeKind::kConverted;
    case LockEventKind::kValue:
      return state::LockChangeKind::kValue;
    case LockEventKind::kReleased:
      return state::LockChangeKind::kReleased;
    case LockEventKind::kEnded:
      return state::LockChangeKind::kEnded;
    case LockEventKind::kState:  // is no change
      break;
  }
  LOCKD_UNREACHABLE("kind");
}

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_
