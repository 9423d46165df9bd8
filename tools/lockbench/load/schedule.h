// Schedule: when the cycles of an open loop are meant to begin. Cycle n is due n / rate seconds
// after the start, whatever has become of the others.
//
// Cycles that are due and not taken are the backlog. It is only a range of numbers. Those that have
// been in it for longer than `backlog` are dropped.
//
// Times count from the start.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_

#include <chrono>
#include <cstdint>
#include <optional>

namespace lockd::lockbench {

struct ScheduleCounts {
  uint64_t due = 0;
  uint64_t dropped = 0;
};

class Schedule {
 public:
  using Time = std::chrono::nanoseconds;

  Schedule(uint64_t rate, Time backlog) : rate_(rate), backlog_(backlog) {}

  // When the oldest cycle of the backlog was due. Nothing: the backlog is empty.
  [[nodiscard]] std::optional<Time> Take(Time now);
  // When the first cycle that is neither taken nor dropped is due.
  [[nodiscard]] Time next() const;
  [[nodiscard]] ScheduleCounts CountsAt(Time now) const;

 private:
  [[nodiscard]] uint64_t DueBy(Time time) const;
  [[nodiscard]] uint64_t TooOldAt(Time now) const;

  uint64_t rate_;
  Time backlog_;
  uint64_t next_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_SCHEDULE_H_
