// Reads and writes LOCKD_ACTOR, which lists the holds of the enclosing lockctl processes as
// comma-separated SESSION:ACQUIRE pairs. Those processes wait for their commands, and so possibly
// for this process. The list is used to detect such deadlocks.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_

#include <set>
#include <string>
#include <vector>

#include <lockd/lock_request.h>

namespace lockd::lockctl {

// Returns the innermost holds, at most as many as a request can carry. Skips malformed entries.
[[nodiscard]] std::vector<HoldId> HoldsAround();
// Returns the sessions of the enclosing lockctl processes.
[[nodiscard]] std::set<SessionId> SessionsAround();
// Returns the value of LOCKD_ACTOR for a command that runs under `around` and `own`.
[[nodiscard]] std::string ShowHolds(std::vector<HoldId> around, HoldId own);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_
