// A Load runs logical clients that acquire and release locks, and reports the results to a Meter.
//
//   Open ─► Start ─► Stop
//
// Threading: loop only. The object must stay alive until the io_context has stopped running.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_

#include <chrono>
#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "tools/lockbench/measure/measurement.h"

namespace lockd::lockbench {

class Load {
 public:
  using Clock = std::chrono::steady_clock;

  virtual ~Load() = default;

  // Opens all sessions, and calls `done` with OK or with the first error.
  virtual void Open(absl::AnyInvocable<void(absl::Status)> done) = 0;
  virtual void Start() = 0;
  // Stops starting new cycles and closes the sessions, which ends the requests in flight. Calls
  // `done` when the sessions are closed. It may also be called before Start.
  virtual void Stop(absl::AnyInvocable<void()> done) = 0;

  // Restarts the schedule at `now`, so that the measurement does not inherit the backlog of the
  // warm-up. Does nothing in a closed loop, which has no schedule.
  virtual void RestartSchedule(Clock::time_point /*now*/) {}
  [[nodiscard]] virtual uint64_t CyclesDueBy(Clock::time_point /*now*/) const { return 0; }
  // Reports the unfinished work at the end of the measurement, to the meter and in `measurement`.
  virtual void CountOpenWork(Clock::time_point /*now*/, Measurement* /*measurement*/) {}
  // Returns how many sessions have been lost since Start. Not every load counts them.
  [[nodiscard]] virtual uint64_t CountLostSessions() const { return 0; }
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_LOAD_H_
