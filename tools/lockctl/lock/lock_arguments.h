// LockArguments holds the parsed command line of `lockctl lock`, `once`, `elect` or `acquire`.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include <lockd/options.h>
#include "client/api/period.h"
#include "protocol/base/exit_status.h"

namespace lockd::lockctl {

// The largest value of --ttl and --grace for a command.
inline constexpr std::chrono::milliseconds kSessionTimeMax = std::chrono::hours(1);

// The values of --owner, --ttl and --grace.
struct SessionFlags {
  std::string owner_id;
  std::chrono::milliseconds ttl = kDefaultTtl;
  std::chrono::milliseconds grace = std::chrono::seconds(10);
};

struct LockArguments {
  [[nodiscard]] bool marks_success() const { return until_done || period.has_value(); }

  std::vector<Claim> claims;  // Not empty, and in the order of the command line.
  std::string value;
  SessionFlags session;
  AcquireOptions acquire;                   // The mode and the permits are in `claims` instead.
  std::chrono::milliseconds kill_after{0};  // If zero, KILL is sent only to protect the lock.
  std::chrono::milliseconds pause{0};       // If not zero, an outage freezes the job this long.
  bool verbose = false;                     // Reports progress even if stderr is not a terminal.
  bool quiet = false;                       // Reports neither progress nor that the lock is busy.
  bool again = false;                       // After a loss, acquires the lock and runs again.
  bool is_election = false;                 // Keeps waiting even if an operator ends the session.
  bool until_done = false;  // `acquire.at_least` applies only if the command succeeds.
  std::optional<internal::Period> period;  // Set only for `once`.
  int conflict_exit_status = kExitNotAcquired;
  std::vector<std::string> command;  // Empty only for `acquire`.
  // Whether the command line has --ttl and --grace.
  bool has_ttl = false;
  bool has_grace = false;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_LOCK_ARGUMENTS_H_
