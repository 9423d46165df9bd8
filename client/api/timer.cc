#include <lockd/timer.h>

#include <algorithm>
#include <chrono>

#include "client/net/boot_timer.h"
#include "client/net/environment.h"

namespace lockd::internal {

BootClock::duration TimerWaitTraits::to_wait_duration(const BootClock::duration& wait) {
  if (client::Environment* environment = client::Environment::Get(); environment != nullptr) {
    const auto bounded = std::clamp<BootClock::duration>(wait, {}, std::chrono::hours(24));
    environment->CheckTimersAt(BootClock::ToLocal(BootClock::now() + bounded));
  }
  return client::BootWaitTraits::to_wait_duration(wait);
}

BootClock::duration TimerWaitTraits::to_wait_duration(const BootClock::time_point& until) {
  const BootClock::time_point now = BootClock::now();
  return to_wait_duration(std::max(until, now) - now);
}

}  // namespace lockd::internal
