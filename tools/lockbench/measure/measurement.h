// What a run has measured, and what follows from it.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "tools/lockbench/arguments.h"
#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/load/schedule.h"
#include "tools/lockbench/measure/timeline.h"
#include "tools/lockbench/server_cost.h"

namespace lockd::lockbench {

// All nodes were asked for a snapshot at the same time.
struct SnapshotMeasurement {
  double elapsed_s = 0;  // until the last of them had it
  uint64_t bytes = 0;    // of the largest one
  // Of what ended meanwhile.
  LatencySummary acquire;
  LatencySummary release;
};

struct Measurement {
  double elapsed_s = 0;
  uint64_t errors = 0;
  std::string first_error;
  uint64_t two_owners = 0;  // they are among the errors
  // Of what did not end while a snapshot was taken; the count of release is that of whole cycles.
  LatencySummary acquire;
  LatencySummary release;
  // Nothing: none was asked for, or a node had none; what ended meanwhile is left out then.
  std::optional<SnapshotMeasurement> snapshot;
  double client_cpu_s = 0;
  std::chrono::nanoseconds client_lag{0};  // of lockbench's own loop, at worst
  ServerCost server;

  // These stay empty unless the workload has them.
  LatencySummary hand_over;  // from the sending of a release until a waiter is told
  LatencySummary read_acquire;
  LatencySummary write_acquire;
  ScheduleCounts schedule;
  LatencySummary start_delay;  // from when a cycle was due until it began
  uint64_t cached_grants = 0;
  TimelineRecord timeline;

  [[nodiscard]] uint64_t Cycles() const;
  [[nodiscard]] double CyclesPerSecond() const;
  [[nodiscard]] std::optional<double> ClientCpuPer1000() const;
  // Open loop: how many more cycles were waiting or under way at the end than at the start.
  [[nodiscard]] uint64_t Unfinished() const;
};

// Open loop: nothing was dropped, and all but the last few cycles that were due were completed.
[[nodiscard]] bool WasRateKept(const Arguments& arguments, const Measurement& measurement);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_
