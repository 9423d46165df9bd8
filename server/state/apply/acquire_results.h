// Constructors for AcquireResult.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_ACQUIRE_RESULTS_H_
#define LOCKD_SERVER_STATE_APPLY_ACQUIRE_RESULTS_H_

#include "server/state/types.h"

namespace lockd::state {

[[nodiscard]] inline AcquireResult NotGranted(AcquireOutcomeKind kind) {
  AcquireResult result;
  result.kind = kind;
  return result;
}

[[nodiscard]] inline AcquireResult OverLimit(LimitKind limit) {
  AcquireResult result;
  result.kind = AcquireOutcomeKind::kLimit;
  result.limit = limit;
  return result;
}

[[nodiscard]] inline AcquireResult Granted(const Grant& grant) {
  AcquireResult result;
  result.kind = AcquireOutcomeKind::kGranted;
  result.grant = grant;
  return result;
}

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_ACQUIRE_RESULTS_H_
