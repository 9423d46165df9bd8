// Load: logical clients that lock and unlock, and tell a Meter what happens.
//
//   Open ─► Start ─► Stop
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_

#include <chrono>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "tools/lockbench/load/schedule.h"

namespace lockd::lockbench {

class Load {
 public:
  using Clock = std::chrono::steady_clock;

  virtual ~Load() = default;

  // Opens all sessions. `done` gets the first error.
  virtual void Open(absl::AnyInvocable<void(absl::Status)> done) = 0;
  virtual void Start() = 0;
  // Begins nothing more and closes the sessions, which ends what is under way.
  virtual void Stop(absl::AnyInvocable<void()> done) = 0;

  // Only an open loop has a schedule. A measurement does not inherit the backlog of the warm-up.
  virtual void RestartSchedule(Clock::time_point /*now*/) {}
  [[nodiscard]] virtual ScheduleCounts ScheduleCountsAt(Clock::time_point /*now*/) const {
    return {};
  }
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_
