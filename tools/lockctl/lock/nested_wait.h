// Detects that a nested lockctl waits for a lock that an enclosing lockctl holds. The enclosing one
// keeps its lock until its command ends, so neither of them can make progress.
//
// The cluster reports such cycles too, but not those that involve permits, and only at the first
// name of a request.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_NESTED_WAIT_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_NESTED_WAIT_H_

#include <cstdint>
#include <set>

#include "protocol/view/blockers.h"
#include "protocol/view/records.h"

namespace lockd::lockctl {

enum class NestedWait : uint8_t {
  kNone,
  kDirect,        // An enclosing hold blocks the request.
  kBehindWaiter,  // An enclosing hold blocks an earlier request, which this one may not pass.
};

// Returns how an enclosing lockctl blocks the request `wanted`, which `session` has made for
// `lock`. `enclosing` has the sessions of the enclosing lockctl processes.
[[nodiscard]] NestedWait FindNestedWait(const LockRecord& lock, SessionId session,
                                        const Wanted& wanted, const std::set<SessionId>& enclosing);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_NESTED_WAIT_H_
