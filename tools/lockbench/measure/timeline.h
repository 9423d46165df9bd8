// Timeline: a measurement interval by interval, and its longest gaps between two grants.
//
// Times count from the start of the measurement, and never decrease from call to call. Whatever
// happens belongs to the interval in which it ends.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_TIMELINE_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_TIMELINE_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/measure/node_changes.h"

namespace lockd::lockbench {

struct TimedEvent {
  std::chrono::nanoseconds at{0};
  NodeEvent event;
};

struct Interval {
  std::chrono::nanoseconds from{0};
  std::chrono::nanoseconds length{0};  // that of the last one may differ
  uint64_t cycles = 0;
  uint64_t errors = 0;
  LatencySummary acquire;
  std::vector<TimedEvent> events;
};

// A time in which no logical client got a lock.
struct Gap {
  std::chrono::nanoseconds from{0};
  std::chrono::nanoseconds length{0};
  bool has_ended = true;  // false: the measurement ended first
};

struct TimelineRecord {
  std::vector<Interval> intervals;  // those that are over
  std::vector<Gap> gaps;            // the longest first
};

class Timeline {
 public:
  using Time = std::chrono::nanoseconds;
  static constexpr size_t kGapsMax = 5;

  // A measurement ends a moment later than planned. That moment belongs to the last interval.
  Timeline(Time interval, Time planned_end) : interval_(interval), planned_end_(planned_end) {}

  void Granted(Time now, Time latency);
  void Completed(Time now);
  void Failed(Time now);
  void Note(Time now, const NodeEvent& event);
  // Closes the intervals that are over.
  void AdvanceTo(Time now);
  void Prolong(Time time) { planned_end_ += time; }
  void End(Time now);  // the last call

  [[nodiscard]] const TimelineRecord& record() const { return record_; }

 private:
  void CloseInterval(Time length);
  void AddGap(const Gap& gap);

  const Time interval_;
  Time planned_end_;
  TimelineRecord record_;
  Interval current_;
  LatencyRecorder acquire_;  // of the current interval
  Time last_grant_{0};
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_TIMELINE_H_
