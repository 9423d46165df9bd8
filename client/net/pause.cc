#include "client/net/pause.h"

#include <condition_variable>
#include <mutex>

#include <lockd/boot_clock.h>
#include "client/net/boot_timer.h"
#include "client/net/environment.h"

namespace lockd::client {

void PauseFor(std::chrono::milliseconds pause, const std::stop_token& stop) {
  pause = Saturated(pause);
  if (Environment* environment = Environment::Get(); environment != nullptr) {
    return environment->Sleep([&stop] { return stop.stop_requested(); },
                              BootClock::ToLocal(BootClock::now() + pause));
  }
  std::mutex mutex;
  std::condition_variable_any never;
  std::unique_lock<std::mutex> guard(mutex);
  never.wait_for(guard, stop, pause, [] { return false; });
}

}  // namespace lockd::client
