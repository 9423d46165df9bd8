// The results of a run, and the figures derived from them.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/load/schedule.h"
#include "tools/lockbench/measure/timeline.h"
#include "tools/lockbench/server_cost.h"

namespace lockd::lockbench {

// The results while all nodes took a snapshot at the same time.
struct SnapshotMeasurement {
  double elapsed_s = 0;  // until the last node had finished
  uint64_t bytes = 0;    // of the largest snapshot
  // The operations that completed during the snapshot.
  LatencySummary acquire;
  LatencySummary release;
  int64_t run_p99_us = 0;  // of all acquires of the run, including these
};

// The acquires that were due, but not granted, at the end of the measurement.
struct OpenRequests {
  uint64_t count = 0;   // includes the backlog
  uint64_t queued = 0;  // those that wait for another client of the load
  std::chrono::nanoseconds oldest{0};
};

struct Measurement {
  double elapsed_s = 0;
  uint64_t errors = 0;
  std::string first_error;
  uint64_t two_owners = 0;     // included in `errors`
  uint64_t lost_locks = 0;     // likewise
  uint64_t lost_sessions = 0;  // from the warm-up until the final read
  bool was_denied = false;     // by the policy
  uint64_t grants = 0;
  OpenRequests open;
  bool was_interrupted = false;
  absl::Status final_read;  // an error if the cluster did not serve after the measurement
  // The operations that completed while no snapshot was being taken. Each cycle ends with a
  // release, so `release.count` is the number of those cycles. `acquire` also has the ages of the
  // requests that were dropped or still open.
  LatencySummary acquire;
  LatencySummary release;
  // Empty if no snapshot was requested or a node failed to take one. After such a failure, the
  // operations that completed during the attempt are not reported.
  std::optional<SnapshotMeasurement> snapshot;
  double client_cpu_s = 0;
  std::chrono::nanoseconds client_lag{0};      // the worst lag of lockbench's own loop
  std::chrono::nanoseconds client_stalled{0};  // the sum of its long lags
  ServerCost server;

  // These stay empty unless the workload has them.
  LatencySummary hand_over;  // from sending a release until a waiter has the grant
  LatencySummary read_acquire;
  LatencySummary write_acquire;
  ScheduleCounts schedule;
  // How close the grants came to the schedule, shortly before the end.
  uint64_t least_shortfall = UINT64_MAX;
  LatencySummary start_delay;  // from when a cycle was due until it began
  uint64_t cached_grants = 0;
  TimelineRecord timeline;

  [[nodiscard]] uint64_t Cycles() const;
  [[nodiscard]] double CyclesPerSecond() const;
  [[nodiscard]] std::optional<double> ClientCpuPer1000() const;
  // Open loop: returns how many more cycles were waiting or in flight at the end than at the start.
  [[nodiscard]] uint64_t Unfinished() const;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_MEASUREMENT_H_
