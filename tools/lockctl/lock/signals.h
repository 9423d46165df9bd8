// Signals: every signal that can reach this process is taken as an event of the loop, so that it
// can be passed on. No handler is installed: the command starts with what lockctl was started with.
//
// Signals that were ignored at the start (nohup, `&` in a script) stay ignored, here and in the
// command.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <csignal>

#include "absl/functional/any_invocable.h"

namespace lockd::lockctl {

// Threading: pure value. Take() must come before any other thread starts.
struct TakenSignals {
  sigset_t taken;          // blocked from here on, to be read
  sigset_t mask_at_start;  // for the command

  static TakenSignals Take();
};

// The signals that ask a job to end.
inline constexpr std::array kTerminatingSignals = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};

// Signals that do nothing to a program that does not ask for them, or only stop or continue it.
[[nodiscard]] bool EndsByDefault(int signal);

// Ends this process by the signal, without a core file.
[[noreturn]] void DieBy(int signal);

// Threading: loop only.
class SignalReader {
 public:
  SignalReader(boost::asio::io_context& context, const TakenSignals& signals,
               absl::AnyInvocable<void(int signal)> on_signal);

 private:
  void Wait();
  void ReadAll();

  absl::AnyInvocable<void(int signal)> on_signal_;
  boost::asio::posix::stream_descriptor signals_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_SIGNALS_H_
