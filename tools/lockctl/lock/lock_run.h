// RunLock acquires one or more locks, runs a command while it holds them, and releases them.
//
// Threading: runs everything on the calling thread, which must be the process's main thread.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_

#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

// Returns the exit status. If SIGINT or SIGQUIT has ended the run and stdin is a terminal, the
// process dies from that signal instead (interrupt.h).
int RunLock(const Arguments& arguments, const LockArguments& lock);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_
