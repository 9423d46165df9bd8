// TimedLockable is the base class that gives Lockable, SharedLockable, MultiLock and CachedLock
// their try_lock functions. Programs do not use it directly.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_TIMED_LOCKABLE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_TIMED_LOCKABLE_H_

#include <chrono>

#include <lockd/options.h>

namespace lockd::internal {

// Any duration converts to this type without overflow.
using RoughDuration = std::chrono::duration<double>;
// A wait of at least this length has no limit.
inline constexpr std::chrono::hours kEndlessWait{24 * 365};

// Converts a timeout or a deadline into the time to wait from now, rounded up. Returns kTry if the
// deadline has passed.
template <typename Rep, typename Period>
std::chrono::milliseconds TimeToWait(std::chrono::duration<Rep, Period> wait) {
  if (RoughDuration(wait) >= kEndlessWait) return kWaitWithoutLimit;
  if (wait <= wait.zero()) return kTry;
  return std::chrono::ceil<std::chrono::milliseconds>(wait);
}
template <typename Clock, typename Duration>
std::chrono::milliseconds TimeToWait(std::chrono::time_point<Clock, Duration> until) {
  const auto now = Clock::now();
  const RoughDuration wait =
      RoughDuration(until.time_since_epoch()) - RoughDuration(now.time_since_epoch());
  return std::chrono::abs(wait) >= kEndlessWait ? TimeToWait(wait) : TimeToWait(until - now);
}

// Derived provides `bool TryFor(std::chrono::milliseconds wait)`.
template <typename Derived>
class TimedLockable {
 public:
  // These return false if the lock was not acquired in time, or cannot be acquired at all.
  [[nodiscard]] bool try_lock() { return try_lock_for(kTry); }
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> wait) {
    return static_cast<Derived*>(this)->TryFor(TimeToWait(wait));
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_for(TimeToWait(until));
  }
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_TIMED_LOCKABLE_H_
