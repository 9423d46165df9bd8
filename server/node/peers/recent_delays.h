// RecentDelays: the latest measurements of one delay, such as a round trip or a sync.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_RECENT_DELAYS_H_
#define LOCKD_SERVER_NODE_PEERS_RECENT_DELAYS_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "protocol/base/time.h"

namespace lockd::node {

class RecentDelays {
 public:
  // Longer delays count as this long, which bounds every timeout that is derived from them.
  static constexpr int64_t kMsMax = 10'000;
  static constexpr size_t kCount = 15;

  void Add(int64_t ns) {
    const int64_t ms = std::clamp<int64_t>(ns / kNanosPerMilli, 0, kMsMax);
    lasting_ms_ = std::min(ms, samples_ms_[(added_ + kCount - 1) % kCount]);
    samples_ms_[added_++ % kCount] = ms;
  }

  // Returns the shorter of the last two, for timeouts. One stall does not raise it, and the first
  // quick measurement lowers it.
  [[nodiscard]] int64_t lasting_ms() const { return lasting_ms_; }

  // Returns the median, for comparisons, or nullopt before kCount measurements.
  [[nodiscard]] std::optional<int64_t> MedianMs() const {
    if (added_ < kCount) return std::nullopt;
    std::array<int64_t, kCount> sorted = samples_ms_;
    std::sort(sorted.begin(), sorted.end());
    return sorted[kCount / 2];
  }

 private:
  std::array<int64_t, kCount> samples_ms_{};
  size_t added_ = 0;
  int64_t lasting_ms_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_RECENT_DELAYS_H_
