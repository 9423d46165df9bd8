// Finds and signals the descendants of a process, whatever their process group or session.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_

#include <sys/types.h>

#include <set>
#include <vector>

#include "protocol/base/system.h"

namespace lockd::lockctl {

// Returns the running descendants of `root`, except those in `spared` and their descendants.
[[nodiscard]] std::set<pid_t> Descendants(pid_t root, const std::set<pid_t>& spared = {});

// Returns the descendants of `root`, including zombies, parents before their children.
[[nodiscard]] std::vector<sys::ProcessEntry> DescendantsInOrder(pid_t root);

// Kills the processes that Descendants returns, and any that they start meanwhile. A process that is
// stopped does not run again.
void KillDescendants(pid_t root, const std::set<pid_t>& spared = {});

// Returns the descendants, except the job of a nested lockctl, which forwards signals itself.
[[nodiscard]] std::vector<sys::ProcessEntry> SignalledDescendants(pid_t root);

// Returns the arguments for kill() that reach each of those outside `group` once.
[[nodiscard]] std::set<pid_t> RecipientsOutside(pid_t group, pid_t root);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_
