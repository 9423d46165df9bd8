// The environment variables that describe a lock to the command that runs under it.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_

#include <string>
#include <utility>
#include <vector>

#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

// Returns pairs of name and value.
[[nodiscard]] std::vector<std::pair<std::string, std::string>> CommandEnvironment(
    const LockArguments& lock, const Hold& hold);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_
