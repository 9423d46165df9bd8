// Maps the client library's kinds of lock events to those of the replicated state. The product
// translates them twice, to the wire and from it; the checks must not rely on that code.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_
#define LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_

#include "protocol/base/check.h"
#include "protocol/view/records.h"
#include "server/state/lock_changes.h"

namespace lockd::sim {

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
    case LockEventKind::kState:  // not a change
      break;
  }
  LOCKD_UNREACHABLE("kind");
}

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_STATE_WORDS_H_
