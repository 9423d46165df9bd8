// SlowDisk: decides whether this node's disk is too slow for a leader.
//
// It judges periods of at least kPeriodMs. A period is slow if the disk spent most of its busy time
// on writes that took longer than the threshold, and there were several of them.
//
//   a write exceeds the threshold        not fast until one does not: this node is no successor
//   one slow period, or a write hangs    suspect for kMemoryMs: other nodes should lead
//   two in a row, or a write hangs       slow: reported, and a leader transfers leadership
//
// Hellos report a disk that is suspect or not fast. If all disks slow down together, the followers
// therefore report it before the leader looks for a successor, and leadership stays where it is.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_SLOW_DISK_H_
#define LOCKD_SERVER_NODE_HEALTH_SLOW_DISK_H_

#include <cstdint>
#include <optional>

#include "protocol/base/time.h"

namespace lockd::node {

class SlowDisk {
 public:
  static constexpr int64_t kPeriodMs = 2'000;
  static constexpr int64_t kMemoryMs = 30'000;

  explicit SlowDisk(int64_t threshold_ms) : threshold_ns_(threshold_ms * kNanosPerMilli) {}

  void OnWriteDone(LocalTime now, int64_t took_ns);
  // Call regularly. `in_flight_ns` is the age of the oldest write in flight, or zero.
  // `is_hanging` is true if that is too long for a leader.
  void OnTime(LocalTime now, int64_t in_flight_ns, bool is_hanging);

  [[nodiscard]] bool is_slow() const { return has_hung_ || slow_periods_ == kSlowPeriods; }
  [[nodiscard]] bool is_suspect() const { return suspect_until_.has_value(); }
  [[nodiscard]] bool is_fast() const { return !is_last_write_slow_ && !is_suspect(); }

 private:
  static constexpr int kSlowPeriods = 2;
  static constexpr uint64_t kPeriodWritesMin = 3;

  struct Period {
    LocalTime began;
    uint64_t writes = 0;
    uint64_t slow_writes = 0;
    int64_t slow_excess_ns = 0;  // the time of the slow writes minus that of the others
  };

  const int64_t threshold_ns_;
  Period period_;
  int slow_periods_ = 0;   // in a row, up to kSlowPeriods
  bool has_hung_ = false;  // and no write has been fast since
  bool is_last_write_slow_ = false;
  std::optional<LocalTime> suspect_until_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_SLOW_DISK_H_
