// RunLock: acquires a lock, or several at once, runs a command under it, releases it.
//
// Threading: runs everything on the calling thread, which must be the process's main thread.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_

#include <chrono>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include <lockd/options.h>
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct LockArguments {
  std::vector<Claim> claims;  // not empty; in the order in which they were typed
  std::string value;          // for all who read the lock
  SessionOptions session{.ttl = std::chrono::seconds(10), .grace = std::chrono::seconds(5)};
  AcquireOptions acquire;                   // its mode and permits: unused
  std::chrono::milliseconds kill_after{0};  // 0: TERM is followed by KILL only in danger
  bool verbose = false;                     // say who holds the lock, also where nobody may read
  bool again = false;                       // after a loss: acquire it and run the command again
  std::vector<std::string> command;         // not empty
};

// Returns the exit status.
int RunLock(const Arguments& arguments, const LockArguments& lock);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_RUN_H_
