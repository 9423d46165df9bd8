// Schedule: the start times of the cycles of an open loop. Cycle n is due n / rate seconds after
// the start, regardless of what happens to other cycles. With random arrivals, each cycle that is
// taken shifts all later ones, so that the intervals are exponentially distributed.
//
// Cycles that are due but not yet taken form the backlog, which is stored as a range of numbers. A
// cycle is dropped after waiting in it for longer than `backlog`.
//
// All times are relative to the start.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_

#include <chrono>
#include <cstdint>
#include <optional>

#include "protocol/base/random.h"

namespace lockd::lockbench {

struct ScheduleCounts {
  uint64_t due = 0;
  uint64_t dropped = 0;
  uint64_t backlog = 0;
};

class Schedule {
 public:
  using Time = std::chrono::nanoseconds;

  // With `random`, the cycles arrive as a Poisson process.
  Schedule(double rate, Time backlog, std::optional<Random> random = std::nullopt)
      : rate_(rate), backlog_(backlog), random_(random) {}

  // Forgets the backlog and the counts. The next cycle is due at time zero.
  void Restart() { *this = Schedule(rate_, backlog_, random_); }

  // Removes the oldest cycle from the backlog and returns its due time, or nullopt if there is
  // none.
  [[nodiscard]] std::optional<Time> Take(Time now);
  // Returns the due time of the first cycle that is neither taken nor dropped.
  [[nodiscard]] Time next() const;
  [[nodiscard]] ScheduleCounts CountsAt(Time now) const;

 private:
  [[nodiscard]] Time shift() const { return std::chrono::duration_cast<Time>(shift_); }
  [[nodiscard]] uint64_t DueBy(Time time) const;
  [[nodiscard]] uint64_t TooOldAt(Time now) const;

  double rate_;
  Time backlog_;
  std::optional<Random> random_;
  std::chrono::duration<double, std::nano> shift_{0};
  uint64_t next_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_
