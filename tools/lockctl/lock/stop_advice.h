// Messages that explain how --ttl, --grace and --max-hold decide when the command is stopped.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_STOP_ADVICE_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_STOP_ADVICE_H_

#include <chrono>
#include <string>
#include <vector>

#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

// Returns how long the session survives without a reply: the smaller of its TTL and its grace.
[[nodiscard]] std::chrono::milliseconds OutageWindow(const SessionFlags& session);

// Returns a notice for each given flag that has less effect than its value suggests.
[[nodiscard]] std::vector<std::string> StartNotices(const LockArguments& lock);

// For a command that was stopped during an outage, names the flag that set the limit and a value
// that tolerates a longer outage.
[[nodiscard]] std::string OutageAdvice(const SessionFlags& session);
// The same for a command that was stopped because lockctl did not run for `pause`.
[[nodiscard]] std::string PauseAdvice(const SessionFlags& session, std::chrono::nanoseconds pause);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_STOP_ADVICE_H_
