// TimeToWait converts any duration or deadline into the milliseconds that the options take.
//
//   client.Acquire("resource1", {.wait = lockd::TimeToWait(1.5s), .max_hold = 1min});
//   client.Acquire("resource1", {.wait = lockd::TimeToWait(deadline)});
//
// The result is rounded up, and never overflows. It is kTry if the duration is not positive or the
// deadline has passed, and kWaitWithoutLimit for a year or more.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_TIME_TO_WAIT_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_TIME_TO_WAIT_H_

#include <chrono>

#include <lockd/detail/waits.h>
#include <lockd/options.h>

namespace lockd {

template <typename Rep, typename Period>
[[nodiscard]] std::chrono::milliseconds TimeToWait(std::chrono::duration<Rep, Period> wait) {
  if (!(wait > wait.zero())) return kTry;  // includes NaN
  if (internal::RoughDuration(wait) >= internal::kEndlessWait) return kWaitWithoutLimit;
  return std::chrono::ceil<std::chrono::milliseconds>(wait);
}

template <typename Clock, typename Duration>
[[nodiscard]] std::chrono::milliseconds TimeToWait(std::chrono::time_point<Clock, Duration> until) {
  using internal::RoughDuration;
  const auto now = Clock::now();
  const RoughDuration wait =
      RoughDuration(until.time_since_epoch()) - RoughDuration(now.time_since_epoch());
  if (std::chrono::abs(wait) >= internal::kEndlessWait) return lockd::TimeToWait(wait);
  return until > now ? lockd::TimeToWait(until - now) : kTry;
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_TIME_TO_WAIT_H_
