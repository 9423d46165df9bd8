// The latency histograms of a node.
//
//   context.latencies.Record(Latency::kSync, done.took_ns);   // a few instructions, no allocation
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_LATENCIES_H_
#define LOCKD_PROTOCOL_LATENCIES_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <iterator>

#include "absl/strings/string_view.h"

namespace lockd {

enum class Latency : uint8_t { kAcquire, kQueueWait, kCommit, kSync };

struct LatencyRow {
  absl::string_view name;  // snake_case
  absl::string_view help;
};

// Indexed by Latency. The names must not change, because dashboards use them.
inline constexpr LatencyRow kLatencies[] = {
    {"acquire",
     "Seconds from an acquire request to its first reply: granted, queued or refused (leader "
     "only)"},
    {"queue_wait", "Seconds that granted requests waited in the lock's queue (leader only)"},
    {"commit",
     "Seconds from proposing a log entry until it is committed and applied (leader only)"},
    {"sync", "Seconds taken to write to the log and sync it to disk"},
};
inline constexpr size_t kLatencyCount = std::size(kLatencies);

// The bucket bounds double: 64 us, 128 us, ... 71 minutes. A last bucket counts everything above.
class LatencyHistogram {
 public:
  static constexpr size_t kBounds = 27;

  // Returns the inclusive upper bound of a bucket.
  [[nodiscard]] static constexpr uint64_t BoundUs(size_t bucket) { return uint64_t{64} << bucket; }

  void Record(int64_t ns) {
    const uint64_t us = (static_cast<uint64_t>(std::max<int64_t>(ns, 0)) + 999) / 1'000;
    const auto bucket = static_cast<size_t>(std::bit_width((us - (us > 0 ? 1 : 0)) >> 6));
    ++counts_[std::min(bucket, kBounds)];
    sum_us_ += us;
  }

  // Returns the count of each bucket. The counts are not cumulative; the last bucket has no bound.
  [[nodiscard]] const std::array<uint64_t, kBounds + 1>& counts() const { return counts_; }
  [[nodiscard]] uint64_t sum_us() const { return sum_us_; }

 private:
  std::array<uint64_t, kBounds + 1> counts_{};
  uint64_t sum_us_ = 0;
};

// One histogram for each row of kLatencies.
class LatencyValues {
 public:
  void Record(Latency latency, int64_t ns) { values_[static_cast<size_t>(latency)].Record(ns); }
  [[nodiscard]] const LatencyHistogram& Of(Latency latency) const {
    return values_[static_cast<size_t>(latency)];
  }

 private:
  std::array<LatencyHistogram, kLatencyCount> values_;
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_LATENCIES_H_
