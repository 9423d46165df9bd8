// Meter: counts the operations of a load. It measures every operation that completes between Begin
// and End, even one that started before Begin. With a long queue, there might otherwise be none to
// measure. Two simultaneous owners of a lock are counted even outside that period.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_METER_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_METER_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "protocol/base/lock_mode.h"
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/measure/measurement.h"
#include "tools/lockbench/measure/timeline.h"

namespace lockd::lockbench {

// The critical sections that one thread has run.
struct Sections {
  struct Slow {
    std::chrono::nanoseconds lock;
    std::chrono::nanoseconds unlock;
  };

  void Add(std::chrono::nanoseconds lock, std::chrono::nanoseconds unlock) {
    if (lock < std::chrono::microseconds(1) && unlock < std::chrono::microseconds(1)) {
      ++quick;
    } else {
      slow.push_back({lock, unlock});
    }
  }

  uint64_t quick = 0;  // sections whose lock and unlock each took less than 1 us
  std::vector<Slow> slow;
  std::vector<std::chrono::nanoseconds> hand_overs;
  uint64_t grants = 0;  // sections with a cached lock that needed the cluster
  uint64_t two_owners = 0;
  uint64_t lost_locks = 0;
  std::vector<absl::Status> failures;
};

class Meter {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Duration = std::chrono::nanoseconds;

  explicit Meter(const Arguments& arguments);

  void Begin(Time now);         // call only once
  void Prolong(Duration time);  // extends the duration given in the arguments
  void End(Time now);
  // Operations that complete during a snapshot are recorded separately.
  void set_is_in_snapshot(bool is_in_snapshot) { part_ = is_in_snapshot ? &snapshot_ : &usual_; }

  // Open loop: records that a cycle started `late` after its due time.
  void Began(Duration late);
  void Granted(Time now, Duration latency, LockMode mode) {
    if (!is_measuring_) return;
    ++grants_;
    part_->acquire.Record(latency.count());
    recent_.Record(latency.count());
    if (has_details_) AddDetailsOfGrant(now, latency, mode);
  }
  void HandedOver(Duration latency);
  void Released(Time now, Duration latency) {
    ++cycles_;
    if (!is_measuring_) return;
    part_->release.Record(latency.count());
    if (timeline_.has_value()) timeline_->Completed(now - began_);
  }
  void Failed(Time now, const absl::Status& why);
  // Returns how many it has counted, which is none outside the measurement.
  uint64_t Lost(Time now, const absl::Status& why, uint64_t locks = 1);
  // Records acquires that were given up, or are still open, after this time. Call it before End.
  void NotGranted(Duration age, uint64_t count = 1) { part_->acquire.Record(age.count(), count); }
  void SawTwoOwners(Time now);
  void Add(Time now, const Sections& sections);
  void Note(Time now, const NodeEvent& event);

  [[nodiscard]] uint64_t cycles() const { return cycles_; }  // includes the warm-up
  [[nodiscard]] uint64_t grants() const { return grants_; }
  [[nodiscard]] uint64_t errors() const { return errors_; }
  // Returns the last PermissionDenied error, or OK if the policy has denied no lock.
  [[nodiscard]] const absl::Status& denial() const { return denial_; }
  // Returns the latencies of the acquires since the last call.
  [[nodiscard]] LatencySummary TakeRecent();
  // Returns the intervals that have ended by `now`. Requires a timeline.
  [[nodiscard]] const std::vector<Interval>& IntervalsAt(Time now);
  // Fills in the counts and latencies, including those of `measurement->snapshot` if it is set.
  void Summarize(Measurement* measurement) const;

 private:
  struct Latencies {
    LatencyRecorder acquire;
    LatencyRecorder release;
  };

  void AddDetailsOfGrant(Time now, Duration latency, LockMode mode);

  bool is_measuring_ = false;
  const bool has_details_;
  Time began_;
  uint64_t cycles_ = 0;
  uint64_t errors_ = 0;
  uint64_t grants_ = 0;
  uint64_t lost_locks_ = 0;
  uint64_t two_owners_ = 0;
  uint64_t cached_grants_ = 0;
  absl::Status first_error_;
  absl::Status denial_;
  LatencyRecorder recent_;
  Latencies usual_;
  Latencies snapshot_;
  Latencies* part_ = &usual_;
  // A recorder takes megabytes, so these exist only when the workload needs them.
  std::optional<LatencyRecorder> start_delay_;
  std::optional<LatencyRecorder> hand_over_;
  std::optional<LatencyRecorder> read_acquire_;
  std::optional<LatencyRecorder> write_acquire_;
  std::optional<Timeline> timeline_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_METER_H_
