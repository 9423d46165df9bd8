// BootClock: the clock for the deadlines of sessions and locks. It never jumps, and it continues
// while the machine sleeps. So no lock survives a suspend by accident. It runs at the rate of the
// machine's own oscillator: when NTP makes CLOCK_BOOTTIME faster or slower, the two drift apart.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_BOOT_CLOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_BOOT_CLOCK_H_

#include <chrono>

#include <lockd/base/time.h>

namespace lockd {

struct BootClock {
  using duration = std::chrono::nanoseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<BootClock, duration>;
  static constexpr bool is_steady = true;

  static time_point now() noexcept { return ToTimePoint(Read()); }

  // The same, in the type that the session's logic uses.
  static LocalTime Read() noexcept;
  static constexpr time_point ToTimePoint(LocalTime time) noexcept {
    return time_point(duration(time.value()));
  }
  static constexpr LocalTime ToLocal(time_point time) noexcept {
    return LocalTime(time.time_since_epoch().count());
  }
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BOOT_CLOCK_H_
