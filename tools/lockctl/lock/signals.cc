#include "tools/lockctl/lock/signals.h"

#include <unistd.h>

#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"

namespace lockd::lockctl {
namespace {

int MakeSignalDescriptor(const sigset_t& signals) {
  const int descriptor = sys::OpenSignalQueue(signals);
  LOCKD_CHECK(descriptor >= 0, "cannot create a descriptor for signals");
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
  sys::DisableCoreDump();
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
    : taken_(signals.taken),
      on_signal_(std::move(on_signal)),
      signals_(context, MakeSignalDescriptor(signals.taken)) {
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
  const timespec no_wait{};
  siginfo_t info{};
  while (sigtimedwait(&taken_, &info, &no_wait) > 0) {
    // A write of this process to a closed pipe raises SIGPIPE, which must not be forwarded to the
    // command.
    if (info.si_code == SI_USER && info.si_pid == getpid()) continue;
    if (!EndsByDefault(info.si_signo) || !IsDuplicate(info)) on_signal_(info.si_signo);
  }
}

bool SignalReader::IsDuplicate(const siginfo_t& info) {
  constexpr std::chrono::seconds kPairGapMax{2};
  const bool is_through_guard = info.si_code == SI_QUEUE;
  const Arrival arrival{.sender = is_through_guard ? info.si_value.sival_int : info.si_pid,
                        .is_through_guard = is_through_guard,
                        .time = std::chrono::steady_clock::now()};
  const Arrival last = std::exchange(unpaired_[info.si_signo], arrival);
  const bool is_pair = last.sender == arrival.sender && last.is_through_guard != is_through_guard &&
                       arrival.time - last.time < kPairGapMax;
  if (is_pair) unpaired_.erase(info.si_signo);
  return is_pair;
}

}  // namespace lockd::lockctl
