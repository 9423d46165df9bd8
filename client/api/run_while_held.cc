#include <lockd/run_while_held.h>

#include "client/net/pause.h"

namespace lockd {

bool RunWhileHeld(const DistributedLock& lock, std::chrono::milliseconds pause,
                  const std::function<bool(const std::stop_token& over)>& step,
                  const std::stop_token& stop) {
  std::stop_source over;
  const auto end = [&over] { over.request_stop(); };
  const std::stop_callback when_lost(lock.lost(), end);
  const std::stop_callback when_stopped(stop, end);
  while (!stop.stop_requested()) {
    if (!lock.held()) return false;
    if (!step(over.get_token())) return true;
    client::PauseFor(pause, over.get_token());
  }
  return true;
}

}  // namespace lockd
