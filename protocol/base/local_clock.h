// LocalClock: reads LocalTime, which runs at the rate of the hardware clock and includes suspend.
//
// NTP slews CLOCK_MONOTONIC and CLOCK_BOOTTIME. For minutes after a boot, chrony can make them run
// 8.3 % too fast or too slow, and timesyncd 5 %. All deadlines assume an error of at most 0.5 %.
// CLOCK_MONOTONIC_RAW is never slewed, but it stops while the machine is suspended. Therefore:
//
//   now = CLOCK_MONOTONIC_RAW + time asleep       time asleep = CLOCK_BOOTTIME - CLOCK_MONOTONIC
//
// The clock equals CLOCK_BOOTTIME when the process starts, and it never goes backwards.
//
// Threading: any (lock-free).
#ifndef LOCKD_PROTOCOL_BASE_LOCAL_CLOCK_H_
#define LOCKD_PROTOCOL_BASE_LOCAL_CLOCK_H_

#include <atomic>
#include <cstdint>

#include "protocol/base/time.h"

namespace lockd {

// The kernel's clocks, read in this order.
struct ClockReadings {
  int64_t raw_ns = 0;
  int64_t boot_ns = 0;
  int64_t monotonic_ns = 0;

  // Returns how long the machine has been suspended since it booted. The result is never too high.
  // It is too low by the time that passed between reading `boot_ns` and `monotonic_ns`.
  [[nodiscard]] constexpr int64_t asleep_ns() const { return boot_ns - monotonic_ns; }
};

class LocalClock {
 public:
  using Source = ClockReadings (*)();

  // Only tests pass a source other than the kernel.
  explicit LocalClock(Source source);

  [[nodiscard]] LocalTime Read();
  // Reads the process-wide clock.
  [[nodiscard]] static LocalTime Now();

 private:
  // If the time asleep grows by no more than this, the clock ignores the change. Such a change
  // comes from rounding or from a thread that was preempted between two readings.
  static constexpr int64_t kSleepNsMin = kNanosPerMilli;

  [[nodiscard]] ClockReadings ReadClosely() const;
  int64_t OnSlept();

  const Source source_;
  int64_t slewed_ns_ = 0;  // CLOCK_MONOTONIC minus the raw clock, at construction
  std::atomic<int64_t> asleep_ns_{0};
};

// Returns how long to set a kernel timer for a deadline that is `left_ns` away by LocalClock.
// Kernel timers are slewed, so the result may be shorter than `left_ns`. When the timer fires, read
// the clock, and set the timer again for the remainder. The deadline is then missed by at most 1
// ms.
[[nodiscard]] constexpr int64_t TimerNs(int64_t left_ns) {
  constexpr int64_t kLastStretchNs = 10 * kNanosPerMilli;
  if (left_ns <= kLastStretchNs) return left_ns < 1 ? 1 : left_ns;
  return left_ns / 10 * 9;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_LOCAL_CLOCK_H_
