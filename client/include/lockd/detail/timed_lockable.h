// TimedLockable is the base class that gives Lockable, SharedLockable, MultiLock and CachedLock
// their timed try_lock functions.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_TIMED_LOCKABLE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_TIMED_LOCKABLE_H_

#include <chrono>
#include <concepts>
#include <stop_token>
#include <type_traits>

#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/time_to_wait.h>

namespace lockd::internal {

class CachedHold;
class LockOwners;

// Returns true while a FakeCluster exists.
bool IsTimeSimulated();

// Calls `attempt` with the time that remains before `until`, and returns whether the lock was
// granted. If the attempt times out although `Clock` has not reached `until`, it is repeated.
template <typename Clock, typename Duration, typename Attempt>
bool TryUntil(std::chrono::time_point<Clock, Duration> until, const Attempt& attempt) {
  // With a FakeCluster, an attempt is not repeated for these clocks. They do not follow simulated
  // time, so the test would have to wait in real time.
  constexpr bool kIsRealClock = std::is_same_v<Clock, std::chrono::steady_clock> ||
                                std::is_same_v<Clock, std::chrono::system_clock>;
  std::chrono::milliseconds wait = lockd::TimeToWait(until);
  for (;;) {
    const AcquireStatus status = attempt(wait);
    if (status != AcquireStatus::kTimedOut && status != AcquireStatus::kUnavailable) {
      return status == AcquireStatus::kGranted;
    }
    if (wait == kWaitWithoutLimit || (kIsRealClock && IsTimeSimulated())) return false;
    wait = lockd::TimeToWait(until);
    if (wait == kTry) return false;
  }
}

// Derived provides `AcquireStatus Attempt(std::chrono::milliseconds, const std::stop_token&)`.
template <typename Derived>
class TimedLockable {
 public:
  // These return false if the lock was not acquired in time, if it cannot be acquired at all, or if
  // a stop was requested first. LastLockError() then has the cause. They do not throw.
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> wait) {
    return try_lock_for(wait, std::stop_token());
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_until(until, std::stop_token());
  }
  // The third template parameter keeps &try_lock_for<Rep, Period> unambiguous.
  template <typename Rep, typename Period, std::same_as<std::stop_token> StopToken>
  [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> wait, const StopToken& stop) {
    return static_cast<Derived*>(this)->Attempt(lockd::TimeToWait(wait), stop) ==
           AcquireStatus::kGranted;
  }
  template <typename Clock, typename Duration, std::same_as<std::stop_token> StopToken>
  [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> until,
                                    const StopToken& stop) {
    return internal::TryUntil(until, [&](std::chrono::milliseconds wait) {
      return static_cast<Derived*>(this)->Attempt(wait, stop);
    });
  }
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_TIMED_LOCKABLE_H_
