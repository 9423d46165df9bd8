// Helpers for the messages that `lockctl lock` and `acquire` write to stderr.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_MESSAGES_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_MESSAGES_H_

#include <chrono>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include "protocol/base/ids.h"
#include "protocol/view/json.h"
#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

// Writes "lockctl: MESSAGE" as one line to stderr.
void PrintMessage(const std::string& message);
// Drops the message if stderr is full, as in `lockctl ... 2>&1 | less`. The loop must not block while
// a job is alive.
void PrintWithoutWaiting(const std::string& message);
void PrintUnconfirmedRelease(const LockArguments& lock);
void PrintUnconfirmedWithdrawal(const LockArguments& lock, std::chrono::milliseconds ttl);
void PrintUnmarked(const LockArguments& lock, const std::string& why);
// Returns true with --verbose, and at a terminal unless --quiet or --json is given.
[[nodiscard]] bool ReportsProgress(const Arguments& arguments, const LockArguments& lock);

[[nodiscard]] std::vector<std::string> EscapedNames(const std::vector<Claim>& claims);
// Returns "a", "a, b" or "a, b and 3 more".
[[nodiscard]] std::string ShownNames(const std::vector<Claim>& claims);
[[nodiscard]] Json GrantJson(const std::vector<Claim>& claims, FencingToken token,
                             SessionId session);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_MESSAGES_H_
