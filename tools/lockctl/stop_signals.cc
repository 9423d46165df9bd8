#include "tools/lockctl/stop_signals.h"

#include <csignal>

namespace lockd::lockctl {

StopSignals::StopSignals(boost::asio::io_context& context) : signals_(context) {
  for (const int signal : {SIGINT, SIGTERM}) {
    // A signal that was ignored at the start (nohup, a background job) stays ignored.
    struct sigaction action {};
    const bool is_ignored =
        sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
    if (!is_ignored) signals_.add(signal);
  }
  signals_.async_wait([&context](const boost::system::error_code& error, int /*signal*/) {
    if (!error) context.stop();
  });
}

}  // namespace lockd::lockctl
