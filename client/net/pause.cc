#include "client/net/pause.h"

#include <condition_variable>
#include <mutex>

#include <lockd/boot_clock.h>
#include "client/net/boot_timer.h"
#include "client/net/environment.h"

namespace lockd::client {

void PauseFor(std::chrono::milliseconds pause, const std::stop_token& stop) {
  pause = Saturated(pause);
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock<std::mutex> guard(mutex);
  const auto wait = [&](std::chrono::milliseconds time) {
    never.wait_for(guard, stop, time, [] { return false; });
  };
  Environment* const environment = Environment::Get();
  if (environment == nullptr) return wait(pause);

  const BootClock::time_point end = BootClock::now() + pause;
  const auto is_over = [&] { return stop.stop_requested() || BootClock::now() >= end; };
  environment->OnWait(is_over, BootClock::ToLocal(end));
  // The thread that advances the simulated time does not notify this one, so poll.
  while (!is_over()) wait(std::chrono::milliseconds(1));
}

}  // namespace lockd::client
