// WriteDepth: decides whether log writes may overlap, and when the next one may start.
//
// With one write in flight, an entry waits for half a sync on average before its own sync starts.
// At depth D, writes start every 1/D of a sync, which divides that wait by D. This only helps if
// the disk runs syncs in parallel. On a disk that serializes them, each write takes longer instead.
//
// The depth therefore follows the measured durations. The reference is the typical duration of a
// write that starts on an idle disk. If overlapping writes take about as long, the depth doubles.
// If they take longer, it halves, and the pause before the next attempt grows.
//
// A fast disk gets one write at a time: the wait is negligible, and larger batches save CPU time.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_WRITE_DEPTH_H_
#define LOCKD_SERVER_NODE_REPLICATION_WRITE_DEPTH_H_

#include <cstddef>
#include <cstdint>

#include "protocol/base/time.h"

namespace lockd::node {

class WriteDepth {
 public:
  static constexpr size_t kDepthMax = 4;
  // A disk whose typical write takes less is fast.
  static constexpr int64_t kFastNs = kNanosPerMilli;
  // Limits a leader to 2,000 overlapping writes a second, because cloud volumes ration operations.
  static constexpr int64_t kGapMinNs = kNanosPerMilli / 2;

  // The circumstances in which a write started.
  struct Start {
    bool overlaps = false;
    int64_t gap_ns = 0;  // since the start of the previous write
  };

  // Returns the earliest time for a write that overlaps those in flight, or kNeverLocal. The leader
  // sets the pace. A follower accepts a shorter gap, so that jitter does not make it fall behind.
  [[nodiscard]] LocalTime NextOverlap(bool is_leader) const;
  // Pass the result to OnDone when the write completes.
  [[nodiscard]] Start OnStart(LocalTime now);
  void OnDone(const Start& start, int64_t took_ns);

  [[nodiscard]] size_t depth() const { return typical_ns_ < kFastNs ? 1 : depth_; }

 private:
  // An overlapping write raises the score if it was not delayed, and lowers it otherwise. A high
  // score lets a proven depth survive a stall, which delays all writes in flight.
  static constexpr int kScoreToReduce = -3;
  static constexpr int kScoreToRaise = 6;
  static constexpr int kScoreMax = 32;
  // Writes between a reduction of the depth and the next increase.
  static constexpr uint32_t kPauseMin = 32;
  static constexpr uint32_t kPauseMax = 8'192;

  void UpdateTypical(int64_t took_ns);
  void Raise();
  void Reduce();

  size_t depth_ = 1;
  size_t in_flight_ = 0;
  LocalTime started_at_;              // of the newest write
  int64_t typical_ns_ = kFastNs / 2;  // near the median, but never below this initial value
  int score_ = 0;
  uint32_t next_pause_ = kPauseMin;
  uint32_t pause_left_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_WRITE_DEPTH_H_
