// When the command under a lock must be stopped, so that it is dead before the lock can be granted
// to anybody else.
//
//   last answer          TERM            KILL          deadline (client's)     server's deadline
//       ├───────────1/2────┼──────1/4──────┼──────1/4──────┤                        ┤
//
// The last answer is the send time of the newest transmission (keep-alive or ping) that the cluster
// has answered. Each answer moves all of it to the right. The deadline of --max-hold does not move,
// and has stop times of its own.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_STOP_TIMES_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_STOP_TIMES_H_

#include <algorithm>
#include <chrono>

#include <lockd/boot_clock.h>

namespace lockd::lockctl {

struct StopTimes {
  BootClock::time_point term;
  BootClock::time_point kill;
};

[[nodiscard]] constexpr StopTimes ComputeStopTimes(BootClock::time_point last_answer,
                                                   BootClock::time_point deadline) {
  const BootClock::duration remains = std::max(deadline - last_answer, BootClock::duration(0));
  return {deadline - remains / 2, deadline - remains / 4};
}

// Returns the stop times if lockctl itself did not run until `resumed`. It could not renew the
// session meanwhile, so the cluster gets half of the time that is left until KILL.
[[nodiscard]] constexpr StopTimes AfterPause(StopTimes times, BootClock::time_point resumed) {
  return {std::clamp(resumed + (times.kill - resumed) / 2, times.term, times.kill), times.kill};
}

// Returns how often to renew a session. An outage may begin just before a renewal, so only half of
// the TTL minus this interval is left until TERM. With the default TTL, that is enough for 3 s of
// silence and the failover that may follow.
[[nodiscard]] constexpr std::chrono::milliseconds KeepAliveInterval(std::chrono::milliseconds ttl) {
  return std::min(ttl / 3, std::max(ttl / 20, std::chrono::milliseconds(200)));
}

// Returns how long before the end of --max-hold the command gets KILL, if --kill-after fits.
[[nodiscard]] constexpr std::chrono::milliseconds KillMargin(std::chrono::milliseconds max_hold) {
  return std::min(max_hold / 4, std::chrono::milliseconds(250));
}

[[nodiscard]] constexpr bool FitsInMaxHold(std::chrono::milliseconds kill_after,
                                           std::chrono::milliseconds max_hold) {
  return kill_after + KillMargin(max_hold) < max_hold;
}

// Returns the stop times for a hold that --max-hold ends at `end`. TERM comes `kill_after` before
// KILL. If `kill_after` is zero or does not fit, the command may use nearly the whole hold: each
// answer moves both signals closer to the end.
[[nodiscard]] constexpr StopTimes MaxHoldStopTimes(BootClock::time_point last_answer,
                                                   BootClock::time_point end,
                                                   std::chrono::milliseconds max_hold,
                                                   std::chrono::milliseconds kill_after) {
  if (kill_after.count() == 0 || !FitsInMaxHold(kill_after, max_hold)) {
    return ComputeStopTimes(last_answer, end);
  }
  const BootClock::time_point kill = end - KillMargin(max_hold);
  return {kill - kill_after, kill};
}

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_STOP_TIMES_H_
