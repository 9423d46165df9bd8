// The holds of the lockctl processes around this one, which wait for their commands to end, and so
// perhaps for this one: in LOCKD_ACTOR, as "SESSION:ACQUIRE", separated by commas.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_

#include <set>
#include <string>
#include <vector>

#include <lockd/lock_request.h>

namespace lockd::lockctl {

// The nearest ones, as many as a request can name. What cannot be read is left out.
[[nodiscard]] std::vector<HoldId> HoldsAround();
// Returns the sessions of these processes.
[[nodiscard]] std::set<SessionId> SessionsAround();
// For the command that runs under this hold, too.
[[nodiscard]] std::string ShowHolds(std::vector<HoldId> around, HoldId own);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_HOLDS_AROUND_H_
