#include "tools/lockctl/lock/guard.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <new>

#include "protocol/base/exit_status.h"
#include "protocol/base/local_clock.h"
#include "protocol/base/system.h"
#include "tools/lockctl/lock/descendants.h"

namespace lockd::lockctl {
namespace {

// A report is never split, because pipe writes of up to PIPE_BUF bytes are atomic.
bool SendReport(int pipe, GuardReport::Kind kind, int value) {
  const GuardReport report{kind, value};
  return write(pipe, &report, sizeof(report)) == sizeof(report);
}

[[noreturn]] void BecomeCommand(pid_t guard, int pipe, const GuardedCommand& command) {
  setpgid(0, 0);
  if (command.terminal >= 0) tcsetpgrp(command.terminal, getpid());
  sys::DieWithParent();
  // The guard may have died before the line above.
  if (getppid() != guard || !SendReport(pipe, GuardReport::Kind::kStarted, getpid())) {
    _exit(kExitFailure);
  }
  sigprocmask(SIG_SETMASK, &command.mask, nullptr);
  sys::Execute(command.argv, command.environment);
  const int error = errno;
  SendReport(pipe, GuardReport::Kind::kExecFailed, error);
  _exit(error == ENOENT ? kExitNotFound : kExitNotRunnable);
}

// The guard keeps only these descriptors.
constexpr int kPipe = 0;
constexpr int kSignalQueue = 1;
constexpr int kBootTimer = 2;  // Unlike a timeout, it counts the time for which the machine sleeps.

// Returns a signal, or -1 if there is none. It may return before the deadline.
int AwaitSignal(const sigset_t& signals, BootClock::time_point deadline, siginfo_t* info) {
  const bool is_set = sys::SetBootTimer(kBootTimer, TimerNs((deadline - BootClock::now()).count()));
  std::array<pollfd, 2> awaited{{{kSignalQueue, POLLIN, 0}, {kBootTimer, POLLIN, 0}}};
  if (is_set) poll(awaited.data(), awaited.size(), -1);
  const timespec no_wait{};
  return sigtimedwait(&signals, info, &no_wait);
}

class Guard {
 public:
  Guard(pid_t lockctl, pid_t command) : lockctl_(lockctl), command_(command) {}

  // Returns false if lockctl has died. In either case, the job has ended.
  bool Run(const sigset_t& signals, const GuardDeadline& deadline) {
    for (;;) {
      siginfo_t info{};
      const int signal = AwaitSignal(signals, deadline, &info);
      if (getppid() != lockctl_) break;
      if (signal > 0 && signal != SIGCHLD) sigqueue(lockctl_, signal, {.sival_int = info.si_pid});
      if (signal == SIGCHLD && !Reap()) return getppid() == lockctl_;
      if (const BootClock::time_point now = BootClock::now(); now >= deadline.load()) {
        if (Reap()) Notify(GuardReport::Kind::kOverdue, 0);
        break;
      }
    }
    KillJob();
    return getppid() == lockctl_;
  }

 private:
  // Returns false if no child is left.
  bool Reap() {
    for (;;) {
      int status = 0;
      const pid_t pid = waitpid(-1, &status, WNOHANG | WUNTRACED);
      if (pid <= 0) return pid == 0;
      if (WIFSTOPPED(status)) {
        if (has_ended_ ? getpgid(pid) == command_ : pid == command_) {
          Notify(GuardReport::Kind::kStopped, WSTOPSIG(status));
        }
      } else if (pid == command_ && !has_ended_) {
        has_ended_ = true;
        Notify(GuardReport::Kind::kEnded, status);
      }
    }
  }

  void Notify(GuardReport::Kind kind, int value) const {
    if (SendReport(kPipe, kind, value)) kill(lockctl_, SIGCHLD);
  }

  void KillJob() {
    KillDescendants(getpid());  // It allocates, which glibc and musl allow after a fork.
    // This works without a list of processes. A child in the group proves that its id is still ours.
    siginfo_t info{};
    if (waitid(P_PGID, static_cast<id_t>(command_), &info, WEXITED | WNOHANG | WNOWAIT) == 0) {
      kill(-command_, SIGKILL);
    }
    for (int pause_ms = 1; Reap(); pause_ms = std::min(2 * pause_ms, 1'000)) {
      KillDescendants(getpid());
      poll(nullptr, 0, pause_ms);
    }
  }

  const pid_t lockctl_;
  const pid_t command_;
  bool has_ended_ = false;
};

}  // namespace

std::shared_ptr<GuardDeadline> ShareDeadline(BootClock::time_point time) {
  void* const memory = mmap(nullptr, sizeof(GuardDeadline), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  return {new (memory) GuardDeadline(time),
          [](void* shared) { munmap(shared, sizeof(GuardDeadline)); }};
}

void BecomeGuard(pid_t lockctl, int pipe, const GuardedCommand& command,
                 const DeathReport& report) {
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
  // In a new session, the guard would orphan the command's group, which would then ignore Ctrl-Z.
  setpgid(0, 0);
  sys::SetProcessName(kGuardName);
  sys::AdoptOrphans();
  sys::SignalAtParentDeath(SIGCONT);  // This signal also wakes a stopped guard.
  if (getppid() != lockctl) _exit(0);
  const pid_t guard = getpid();
  const int signal_queue = sys::OpenSignalQueue(all);
  const int boot_timer = sys::OpenBootTimer();
  const pid_t pid = signal_queue < 0 || boot_timer < 0 ? -1 : fork();
  if (pid == 0) BecomeCommand(guard, pipe, command);
  if (pid < 0) {
    SendReport(pipe, GuardReport::Kind::kForkFailed, errno);
    _exit(0);
  }
  // The guard closes all inherited descriptors except its own pipe. A copy of lockctl's connection
  // would hide lockctl's death from the cluster. A copy of stdout would keep a reader from seeing
  // the end of the command's output.
  dup2(pipe, kPipe);
  dup2(signal_queue, kSignalQueue);
  dup2(boot_timer, kBootTimer);
  sys::CloseDescriptorsFrom(kBootTimer + 1);
  if (Guard(lockctl, pid).Run(all, *command.deadline)) _exit(0);
  ReportDeathAndExit(report);
}

void ReportDeathAndExit(const DeathReport& report) {
  if (!report) _exit(0);
  // The report has a timeout of its own, but a lock that another thread held at the fork could block
  // it for ever.
  constexpr unsigned kReportSecondsMax = 10;
  std::signal(SIGALRM, SIG_DFL);
  sigset_t all_but_alarm;
  sigfillset(&all_but_alarm);
  sigdelset(&all_but_alarm, SIGALRM);
  sigprocmask(SIG_SETMASK, &all_but_alarm, nullptr);
  alarm(kReportSecondsMax);
  sys::CloseDescriptorsFrom(0);
  // Otherwise a warning for stderr would go to a socket.
  for (int descriptor = 0; descriptor <= STDERR_FILENO; ++descriptor) {
    if (sys::OpenPlaceholder() < 0) _exit(0);
  }
  report();
  _exit(0);
}

}  // namespace lockd::lockctl
