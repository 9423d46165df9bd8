#include "tools/lockbench/load/schedule.h"

#include <algorithm>
#include <cmath>

#include "absl/numeric/int128.h"
#include "tools/lockbench/load/zipf.h"

namespace lockd::lockbench {
namespace {

// The schedule counts whole cycles in a period of a million seconds, so that next and DueBy agree
// to the nanosecond.
constexpr uint64_t kPeriodSeconds = 1'000'000;
constexpr uint64_t kPeriodNs = kPeriodSeconds * 1'000'000'000;

absl::uint128 CyclesPerPeriod(double rate) {
  return std::llround(rate * kPeriodSeconds);
}

}  // namespace

Schedule::Time Schedule::next() const {
  const absl::uint128 cycles = CyclesPerPeriod(rate_);
  const absl::uint128 ns = (absl::uint128(next_) * kPeriodNs + cycles - 1) / cycles;
  return Time(static_cast<int64_t>(ns)) + shift();
}

uint64_t Schedule::DueBy(Time time) const {
  if (time < shift()) return 0;
  const auto ns = static_cast<uint64_t>((time - shift()).count());
  return static_cast<uint64_t>(ns * CyclesPerPeriod(rate_) / kPeriodNs) + 1;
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
    shift_ += std::chrono::duration<double>((intervals - 1) / rate_);
  }
  return due;
}

ScheduleCounts Schedule::CountsAt(Time now) const {
  const uint64_t due = std::max(DueBy(now), next_);
  const uint64_t too_old = TooOldAt(now);
  return {.due = due, .dropped = dropped_ + too_old, .backlog = due - next_ - too_old};
}

}  // namespace lockd::lockbench
