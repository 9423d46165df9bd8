// Runs `lockctl acquire`: takes a lock, writes its lease to a file, and leaves the lock held.
//
// Threading: the main thread, before any other thread starts.
#ifndef LOCKD_TOOLS_LOCKCTL_LEASE_ACQUIRE_RUN_H_
#define LOCKD_TOOLS_LOCKCTL_LEASE_ACQUIRE_RUN_H_

#include <string>

#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

// Returns the exit status. Unless the token was printed, the lock has been released if the cluster
// could be reached.
int RunAcquire(const Arguments& arguments, const LockArguments& lock, const std::string& path);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LEASE_ACQUIRE_RUN_H_
