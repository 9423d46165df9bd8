// Freezer stops all processes of a job with SIGSTOP, and later continues or kills them (--pause).
//
// Any process of the same user can undo SIGSTOP, and a process can fork before the signal arrives.
// The caller must therefore call Check() repeatedly until it thaws or kills the job.
//
// Threading: any one thread.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_FREEZER_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_FREEZER_H_

#include <sys/types.h>

#include <chrono>
#include <map>
#include <optional>

#include <lockd/boot_clock.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace lockd::lockctl {

class Freezer {
 public:
  // Freezes the descendants of `guard`, among which `command` leads a process group. If one of them
  // cannot be frozen, returns the reason and sends no signal. Blocks at most until `until`.
  static absl::StatusOr<Freezer> Freeze(pid_t guard, pid_t command, BootClock::time_point until);

  // Stops processes that have appeared since the last call. Fails if a process was continued, or if
  // `must_rest` is set and a process has not stopped yet. The job must then be killed.
  [[nodiscard]] absl::Status Check(bool must_rest);
  // Processes that were stopped before the freeze stay stopped.
  void Thaw() const;
  void Kill() const;

 private:
  struct Member {
    bool was_stopped_before = false;
    std::optional<std::chrono::nanoseconds> cpu_time_at_rest;  // set once it must not run again
    bool is_gone = false;
  };

  Freezer(pid_t guard, pid_t command) : guard_(guard), command_(command) {}
  // Returns true if the job has gained or lost a process.
  [[nodiscard]] absl::StatusOr<bool> StopNewcomers();

  pid_t guard_;
  pid_t command_;
  std::map<pid_t, Member> members_;
  // Searches in a row that found nothing new while all members were stopped.
  int quiet_searches_ = 0;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_FREEZER_H_
