// Parses and formats the environment variable LOCKD_ACTOR. It lists the holds of the enclosing
// lockctl processes as comma-separated SESSION:ACQUIRE pairs. Each of those processes keeps its
// lock until its command ends, and that command may be waiting for this process. If this process
// then waits for one of their locks, that is a deadlock, which the list helps to detect.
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
