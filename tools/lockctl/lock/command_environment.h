// The environment variables that describe a lock to the command that runs under it.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_

#include <string>
#include <utility>
#include <vector>

#include <lockd/lock_request.h>
#include "tools/lockctl/lock/hold.h"

namespace lockd::lockctl {

// Returns pairs of name and value.
[[nodiscard]] std::vector<std::pair<std::string, std::string>> CommandEnvironment(
    const std::vector<Claim>& claims, const Hold& hold);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_COMMAND_ENVIRONMENT_H_
