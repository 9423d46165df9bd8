// BootTimer is an Asio timer that follows BootClock.
//
// Threading: as Asio's timers.
#ifndef LOCKD_CLIENT_NET_BOOT_TIMER_H_
#define LOCKD_CLIENT_NET_BOOT_TIMER_H_

#include <algorithm>
#include <boost/asio/basic_waitable_timer.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/query.hpp>
#include <chrono>
#include <cstdint>

#include <lockd/boot_clock.h>
#include "client/net/environment.h"
#include "protocol/limits.h"

namespace lockd::client {

// Clamps a duration that the program has passed to between zero and about 30 years, so that adding
// it to a time cannot overflow.
[[nodiscard]] constexpr std::chrono::milliseconds Saturated(std::chrono::milliseconds duration) {
  return std::chrono::milliseconds(std::clamp<int64_t>(duration.count(), 0, kDurationMsMax));
}

// Asio measures waits with a clock that NTP may slew, and that stops while the machine sleeps.
// Waking up once a second to read BootClock limits the error.
struct BootWaitTraits {
  static BootClock::duration to_wait_duration(const BootClock::duration& wait) {
    constexpr BootClock::duration kMost = std::chrono::seconds(1);
    return wait < kMost ? wait : kMost;
  }
  static BootClock::duration to_wait_duration(const BootClock::time_point& until) {
    return to_wait_duration(until - BootClock::now());
  }
};

class BootTimer : public boost::asio::basic_waitable_timer<BootClock, BootWaitTraits> {
 public:
  using Base = boost::asio::basic_waitable_timer<BootClock, BootWaitTraits>;
  using Base::Base;

  void expires_at(BootClock::time_point at) {
    Base::expires_at(at);
    if (Environment* environment = Environment::Get(); environment != nullptr) [[unlikely]] {
      environment->OnTimerSet(boost::asio::query(get_executor(), boost::asio::execution::context),
                              LocalTime(at.time_since_epoch().count()));
    }
  }
  void expires_after(BootClock::duration wait) { expires_at(BootClock::now() + wait); }
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_BOOT_TIMER_H_
