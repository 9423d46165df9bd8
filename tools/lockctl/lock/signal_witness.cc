#include "tools/lockctl/lock/signal_witness.h"

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "protocol/base/system.h"
#include "tools/lockctl/lock/signals.h"

namespace lockd::lockctl {
namespace {

// Runs in the witness process after fork, so it may make only async-signal-safe calls. Waits for
// SIGRTMIN, then exits with the result for Finish().
[[noreturn]] void BecomeWitness(pid_t parent) {
  sys::DieWithParent();
  if (getppid() != parent) _exit(0);
  sys::SetProcessName("lock-witness");
  sys::CloseDescriptorsFrom(0);
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGRTMIN);
  while (sigwaitinfo(&signals, nullptr) < 0) {
  }
  sigpending(&signals);
  int seen = 0;
  for (const int signal : kTerminatingSignals) {
    // A blocked signal stays pending even if it is ignored, as SIGHUP is under nohup.
    struct sigaction action {};
    sigaction(signal, nullptr, &action);
    if (sigismember(&signals, signal) != 1 || action.sa_handler == SIG_IGN) continue;
    if (signal != SIGHUP) _exit(signal);
    seen = signal;
  }
  _exit(seen);
}

}  // namespace

SignalWitness::SignalWitness(SignalWitness&& other) noexcept
    : pid_(std::exchange(other.pid_, 0)), signal_(other.signal_) {}

SignalWitness::~SignalWitness() {
  Finish();
}

void SignalWitness::Start(pid_t group) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid == 0) BecomeWitness(parent);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) return;
  pid_ = pid;
  setpgid(pid, group);
}

int SignalWitness::Finish() {
  if (pid_ == 0) return signal_;
  kill(pid_, SIGRTMIN);
  int wait_status = 0;
  do {
    kill(pid_, SIGCONT);  // The group may have received SIGSTOP.
  } while (waitpid(pid_, &wait_status, WUNTRACED) == pid_ && WIFSTOPPED(wait_status));
  OnReaped(pid_, wait_status);
  return signal_;
}

void SignalWitness::OnReaped(pid_t pid, int wait_status) {
  if (pid != pid_) return;
  pid_ = 0;
  signal_ = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : SIGKILL;
}

}  // namespace lockd::lockctl
