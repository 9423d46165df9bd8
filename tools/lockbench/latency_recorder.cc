#include "tools/lockbench/latency_recorder.h"

#include <algorithm>
#include <array>
#include <utility>

namespace lockd::lockbench {

void LatencyRecorder::Add(const LatencyRecorder& other) {
  for (size_t us = 0; us < kCounters; ++us) counts_[us] += other.counts_[us];
  long_us_.insert(long_us_.end(), other.long_us_.begin(), other.long_us_.end());
  long_count_ += other.long_count_;
  count_ += other.count_;
}

// Only as far as there are samples: a timeline clears its recorder while the load runs.
void LatencyRecorder::Clear() {
  uint64_t left = count_ - std::exchange(long_count_, 0);
  for (size_t us = 0; left > 0; ++us) left -= std::exchange(counts_[us], 0);
  long_us_.clear();
  count_ = 0;
}

LatencySummary LatencyRecorder::Summarize() const {
  LatencySummary summary;
  summary.count = count_;
  if (count_ == 0) return summary;
  // Rank r, from 1, of each share of a thousand: the r-th sample in ascending order.
  constexpr std::array<uint64_t, 5> kShares = {500, 900, 990, 999, 1'000};
  const std::array<int64_t*, 5> results = {&summary.p50_us, &summary.p90_us, &summary.p99_us,
                                           &summary.p999_us, &summary.max_us};
  std::array<uint64_t, 5> ranks{};
  for (size_t i = 0; i < kShares.size(); ++i) ranks[i] = (count_ * kShares[i] + 999) / 1'000;

  size_t next = 0;
  uint64_t seen = 0;
  const auto add = [&](int64_t us, uint64_t count) {
    for (seen += count; next < ranks.size() && seen >= ranks[next]; ++next) *results[next] = us;
  };
  for (size_t us = 0; us < kCounters && next < ranks.size(); ++us) {
    add(static_cast<int64_t>(us), counts_[us]);
  }
  std::vector<std::pair<int64_t, uint64_t>> rest = long_us_;
  std::sort(rest.begin(), rest.end());
  for (const auto& [us, count] : rest) add(us, count);
  return summary;
}

}  // namespace lockd::lockbench
