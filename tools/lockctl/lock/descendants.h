// Finds and signals the descendants of a process, whatever their process group or session.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_

#include <sys/types.h>

#include <set>

namespace lockd::lockctl {

// Returns the running descendants of `root`, except those in `spared` and their descendants.
[[nodiscard]] std::set<pid_t> Descendants(pid_t root, const std::set<pid_t>& spared = {});

// Kills the same processes, and any that they start meanwhile.
void KillDescendants(pid_t root, const std::set<pid_t>& spared = {});

// Returns the arguments for kill() that reach each descendant outside `group` once. It omits the
// job of a nested lockctl, which forwards signals itself.
[[nodiscard]] std::set<pid_t> RecipientsOutside(pid_t group, pid_t root);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_DESCENDANTS_H_
