// Delivers the signals of this process as events of the loop, so that lockctl can forward them. No
// handlers are installed, so the command inherits the dispositions that lockctl started with.
//
// Signals that were ignored at the start (nohup, `&` in a script) stay ignored, here and in the
// command.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <chrono>
#include <csignal>
#include <map>

#include "absl/functional/any_invocable.h"

namespace lockd::lockctl {

// Threading: pure value. Take() must come before any other thread starts.
struct TakenSignals {
  sigset_t taken;          // Blocked by Take(), and read by SignalReader.
  sigset_t mask_at_start;  // The mask to restore in the command.

  static TakenSignals Take();
};

// The signals that ask a job to end.
inline constexpr std::array kTerminatingSignals = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};

// How long lockctl still waits for the cluster if a signal arrives during a cancellation or a
// release. Signals often come in pairs: `timeout` sends one to its child and one to its process
// group. If the second one ended lockctl at once, a request could stay in the queue and be granted
// later.
inline constexpr std::chrono::milliseconds kLastWait{500};

// Returns false for signals that by default are ignored, or only stop or continue a process.
[[nodiscard]] bool EndsByDefault(int signal);

// Kills this process with `signal`, without a core dump.
[[noreturn]] void DieBy(int signal);

// Threading: loop only.
class SignalReader {
 public:
  SignalReader(boost::asio::io_context& context, const TakenSignals& signals,
               absl::AnyInvocable<void(int signal)> on_signal);

 private:
  struct Arrival {
    pid_t sender = 0;
    bool is_through_guard = false;
    std::chrono::steady_clock::time_point time{};
  };

  void Wait();
  void ReadAll();
  // A sender that signals both lockctl and its guard, as systemd and `pkill -f` do, means one signal.
  // Records the arrival, and returns true for the second of such a pair.
  bool IsDuplicate(const siginfo_t& info);

  const sigset_t taken_;
  std::map<int, Arrival> unpaired_;  // by signal
  absl::AnyInvocable<void(int signal)> on_signal_;
  boost::asio::posix::stream_descriptor signals_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_
