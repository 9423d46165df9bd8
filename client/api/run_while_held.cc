#include <lockd/run_while_held.h>

#include <memory>

#include "absl/cleanup/cleanup.h"
#include "client/driver/session_core.h"
#include "client/net/pause.h"

namespace lockd {

bool RunWhileHeld(const DistributedLock& lock, std::chrono::milliseconds pause,
                  const std::function<bool(const std::stop_token& over)>& step,
                  const std::stop_token& stop) {
  const std::shared_ptr<internal::HoldState> hold =
      internal::StateOf(lock);  // A step may drop `lock`.
  if (hold == nullptr) return stop.stop_requested();
  ++hold->runs;
  const absl::Cleanup confirm = [&hold] {
    if (--hold->runs > 0 || !hold->is_revoked || hold->validity->process.IsInherited()) return;
    hold->session->core()->Submit(internal::SessionCore::OtherCall{
        [id = hold->operation](internal::SessionCore& core) { core.ConfirmRevocation(id); }});
  };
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
