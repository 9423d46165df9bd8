#include "tools/lockbench/load/schedule.h"

namespace lockd::lockbench {
namespace {

// Whole seconds are computed separately, because cycles times nanoseconds would overflow.
constexpr uint64_t kNsPerSecond = 1'000'000'000;

}  // namespace

Schedule::Time Schedule::next() const {
  const uint64_t rest_ns = (next_ % rate_ * kNsPerSecond + rate_ - 1) / rate_;
  return Time(static_cast<int64_t>(next_ / rate_ * kNsPerSecond + rest_ns));
}

uint64_t Schedule::DueBy(Time time) const {
  if (time.count() < 0) return 0;
  const auto ns = static_cast<uint64_t>(time.count());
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
  return due;
}

ScheduleCounts Schedule::CountsAt(Time now) const {
  return {.due = DueBy(now), .dropped = dropped_ + TooOldAt(now)};
}

}  // namespace lockd::lockbench
