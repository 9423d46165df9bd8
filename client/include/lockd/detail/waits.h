// Helpers of TimeToWait and Timer.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_WAITS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_WAITS_H_

#include <chrono>

#include <lockd/boot_clock.h>

namespace lockd::internal {

// Any duration converts to this type without overflow.
using RoughDuration = std::chrono::duration<double>;
// A wait of at least this length has no limit.
inline constexpr std::chrono::hours kEndlessWait{24 * 365};

// Asio asks these how long it may sleep before it checks the timers again.
struct TimerWaitTraits {
  static BootClock::duration to_wait_duration(const BootClock::duration& wait);
  static BootClock::duration to_wait_duration(const BootClock::time_point& until);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_WAITS_H_
