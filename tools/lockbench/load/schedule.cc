#include "tools/lockbench/load/schedule.h"

#include <algorithm>
#include <cmath>

#include "tools/lockbench/load/zipf.h"

namespace lockd::lockbench {
namespace {

// Whole seconds are computed separately, because cycles times nanoseconds would overflow.
constexpr uint64_t kNsPerSecond = 1'000'000'000;

}  // namespace

Schedule::Time Schedule::next() const {
  const uint64_t rest_ns = (next_ % rate_ * kNsPerSecond + rate_ - 1) / rate_;
  return Time(static_cast<int64_t>(next_ / rate_ * kNsPerSecond + rest_ns)) + shift();
}

uint64_t Schedule::DueBy(Time time) const {
  if (time < shift()) return 0;
  const auto ns = static_cast<uint64_t>((time - shift()).count());
  return ns / kNsPerSecond * rate_ + ns % kNsPerSecond * rate_ / kNsPerSecond + 1;
}

uint64_t Schedule::TooOldAt(Time now) const {
  const uint64_t first_to_keep = DueBy(now - backlog_ - Time(1));
  return first_to_keep > next_ ? first_to_keep - next_ : 0;
}

std::optional<Schedule::Time> Schedule::Take(Time now) {
  const uint64_t too_old = TooOldAt(now);
  dropped_ += too_old;
  next_ += too_old;
  const Time due = next();
  if (due > now) return std::nullopt;
  ++next_;
  if (random_.has_value()) {
    const double intervals = -std::log1p(-UniformDraw(*random_));
    shift_ += std::chrono::duration<double>((intervals - 1) / static_cast<double>(rate_));
  }
  return due;
}

ScheduleCounts Schedule::CountsAt(Time now) const {
  const uint64_t due = std::max(DueBy(now), next_);
  const uint64_t too_old = TooOldAt(now);
  return {.due = due, .dropped = dropped_ + too_old, .backlog = due - next_ - too_old};
}

}  // namespace lockd::lockbench
