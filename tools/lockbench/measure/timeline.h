// Timeline: splits a measurement into intervals, and records the longest gaps between grants.
//
// Times are relative to the start of the measurement and must not decrease between calls. An
// operation belongs to the interval in which it completes.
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
  std::chrono::nanoseconds length{0};  // may differ for the last interval
  uint64_t cycles = 0;
  uint64_t errors = 0;
  LatencySummary acquire;
  std::vector<TimedEvent> events;
};

// A period in which no logical client was granted a lock.
struct Gap {
  std::chrono::nanoseconds from{0};
  std::chrono::nanoseconds length{0};
  bool has_ended = true;  // false if the measurement ended first
};

struct TimelineRecord {
  std::vector<Interval> intervals;  // completed intervals only
  std::vector<Gap> gaps;            // the longest first
};

class Timeline {
 public:
  using Time = std::chrono::nanoseconds;
  static constexpr size_t kGapsMax = 5;

  // A measurement ends slightly after `planned_end`. The excess belongs to the last interval.
  Timeline(Time interval, Time planned_end) : interval_(interval), planned_end_(planned_end) {}

  void Granted(Time now, Time latency);
  void Completed(Time now);
  void Failed(Time now);
  void Note(Time now, const NodeEvent& event);
  // Closes the intervals that are over.
  void AdvanceTo(Time now);
  void Prolong(Time time) { planned_end_ += time; }
  void End(Time now);  // must be the last call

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
