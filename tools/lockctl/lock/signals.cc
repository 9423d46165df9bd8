#include "tools/lockctl/lock/signals.h"

#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"

namespace lockd::lockctl {
namespace {

int MakeSignalDescriptor(const sigset_t& signals) {
  const int descriptor = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  LOCKD_CHECK(descriptor >= 0, "signalfd failed");
  return descriptor;
}

}  // namespace

TakenSignals TakenSignals::Take() {
  // If the parent left SIGCHLD ignored, the kernel would discard the command's exit status.
  std::signal(SIGCHLD, SIG_DFL);
  TakenSignals signals{};
  sigemptyset(&signals.taken);
  for (int signal = 1; signal <= SIGRTMAX; ++signal) {
    struct sigaction action {};
    // An existing handler belongs to a sanitizer and is left alone. sigaction fails for the signals
    // that the C library reserves.
    const bool is_free = sigaction(signal, nullptr, &action) == 0 && action.sa_handler == SIG_DFL;
    if (is_free) sigaddset(&signals.taken, signal);
  }
  sigprocmask(SIG_BLOCK, &signals.taken, &signals.mask_at_start);
  return signals;
}

bool EndsByDefault(int signal) {
  switch (signal) {
    case SIGCHLD:
    case SIGCONT:
    case SIGURG:
    case SIGWINCH:
    case SIGTSTP:
    case SIGTTIN:
    case SIGTTOU:
      return false;
    default:
      return true;
  }
}

void DieBy(int signal) {
  prctl(PR_SET_DUMPABLE, 0);
  raise(signal);
  sigset_t only;
  sigemptyset(&only);
  sigaddset(&only, signal);
  sigprocmask(SIG_UNBLOCK, &only, nullptr);
  // The signal does not kill PID 1 of a container.
  _exit(kExitSignalBase + signal);
}

SignalReader::SignalReader(boost::asio::io_context& context, const TakenSignals& signals,
                           absl::AnyInvocable<void(int signal)> on_signal)
    : on_signal_(std::move(on_signal)), signals_(context, MakeSignalDescriptor(signals.taken)) {
  Wait();
}

void SignalReader::Wait() {
  signals_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                      [this](const boost::system::error_code& error) {
                        if (error) return;
                        ReadAll();
                        Wait();
                      });
}

void SignalReader::ReadAll() {
  signalfd_siginfo info{};
  while (read(signals_.native_handle(), &info, sizeof(info)) == sizeof(info)) {
    // A write of this process to a closed pipe raises SIGPIPE, which must not be forwarded to the
    // command.
    const bool is_own = info.ssi_code == SI_USER && info.ssi_pid == static_cast<uint32_t>(getpid());
    if (!is_own) on_signal_(static_cast<int>(info.ssi_signo));
  }
}

}  // namespace lockd::lockctl
