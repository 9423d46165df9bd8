// LockArguments holds the parsed command line of `lockctl lock` or `lockctl elect`.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_

#include <chrono>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include <lockd/options.h>

namespace lockd::lockctl {

struct LockArguments {
  std::vector<Claim> claims;  // Not empty, and in the order of the command line.
  std::string value;
  SessionOptions session{.ttl = std::chrono::seconds(10), .grace = std::chrono::seconds(5)};
  AcquireOptions acquire;                   // The mode and the permits are in `claims` instead.
  std::chrono::milliseconds kill_after{0};  // If zero, KILL is sent only to protect the lock.
  bool verbose = false;                     // Reports progress even if stderr is not a terminal.
  bool again = false;                       // After a loss, acquires the lock and runs again.
  std::vector<std::string> command;         // Not empty.
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_
