#include "server/node/replication/write_depth.h"

#include <algorithm>
#include <utility>

#include "consensus/storage/log_job.h"

namespace lockd::node {

static_assert(2 * WriteDepth::kDepthMax <= storage::kWritesInFlightMax);

LocalTime WriteDepth::NextOverlap(bool is_leader) const {
  // The gap keeps about depth() writes in flight. A proven depth gets room for jitter, while an
  // attempt on a disk that serializes its syncs must not build a queue.
  const size_t in_flight_max = score_ > 0 ? 2 * depth_ : depth_;
  if (depth() == 1 || in_flight_ == 0 || in_flight_ >= in_flight_max) return kNeverLocal;
  const int64_t gap_ns = std::max(typical_ns_ / static_cast<int64_t>(depth_), kGapMinNs);
  return started_at_ + (is_leader ? gap_ns : gap_ns * 2 / 3);
}

WriteDepth::Start WriteDepth::OnStart(LocalTime now) {
  return {.overlaps = in_flight_++ > 0, .gap_ns = now - std::exchange(started_at_, now)};
}

void WriteDepth::OnDone(const Start& start, int64_t took_ns) {
  --in_flight_;
  // Under constant load no write starts on an idle disk, but the disk may still become faster.
  if (!start.overlaps || took_ns < typical_ns_ / 2) UpdateTypical(took_ns);
  if (typical_ns_ < kFastNs) return;
  if (pause_left_ > 0) --pause_left_;
  const bool is_delayed = took_ns > typical_ns_ + typical_ns_ / 4;
  if (depth_ == 1) {
    if (!is_delayed) Raise();
  } else if (start.overlaps && is_delayed) {
    if (--score_ == kScoreToReduce) Reduce();
  } else if (start.overlaps && start.gap_ns <= typical_ns_ * 2 / 3) {
    // After a longer gap, not even a disk that serializes its syncs would have delayed the write.
    score_ = std::min(score_ + 1, kScoreMax);
    if (score_ >= kScoreToRaise) Raise();
    if (score_ == kScoreMax && depth_ == kDepthMax) next_pause_ = kPauseMin;
  }
}

// The step is limited, so that outliers have little effect.
void WriteDepth::UpdateTypical(int64_t took_ns) {
  const int64_t step = std::clamp((took_ns - typical_ns_) / 4, -typical_ns_ / 8, typical_ns_ / 8);
  typical_ns_ = std::max(typical_ns_ + step, kFastNs / 2);
}

void WriteDepth::Raise() {
  if (pause_left_ > 0 || depth_ == kDepthMax) return;
  depth_ *= 2;
  score_ = 0;
}

void WriteDepth::Reduce() {
  depth_ /= 2;
  // The writes that are still in flight must not count against the lower depth.
  score_ = static_cast<int>(2 * in_flight_);
  // Two reductions in a row have one cause, so they share a pause.
  if (pause_left_ > 0) return;
  pause_left_ = std::exchange(next_pause_, std::min(8 * next_pause_, kPauseMax));
}

}  // namespace lockd::node
