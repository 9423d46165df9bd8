#include "tools/lockctl/lock/job.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <initializer_list>

#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"

namespace lockd::lockctl {
namespace {

bool IsStop(int signal) {
  return signal == SIGTSTP || signal == SIGTTIN || signal == SIGTTOU;
}

sigset_t SetOf(std::initializer_list<int> signals) {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : signals) sigaddset(&set, signal);
  return set;
}

// The process that the shell started.
class Front {
 public:
  Front(pid_t keeper, const sigset_t& signals) : keeper_(keeper), signals_(signals) {}

  // Until the keeper ends; its exit status.
  int Run() {
    for (;;) {
      siginfo_t info{};
      const int signal = sigwaitinfo(&signals_, &info);
      if (signal == SIGCHLD) {
        const std::optional<int> status = ReapUntilKeeper();
        if (!status.has_value()) continue;
        if (!WIFSIGNALED(*status)) return WEXITSTATUS(*status);
        // By these only on purpose: the shell is to see it, too.
        const int signal_of_end = WTERMSIG(*status);
        if (signal_of_end == SIGINT || signal_of_end == SIGQUIT) DieBy(signal_of_end);
        return kExitSignalBase + signal_of_end;
      }
      if (signal < 0) continue;
      // What the keeper sends to the job's group arrives here, too.
      const bool is_from_keeper = info.si_code == SI_USER && info.si_pid == keeper_;
      if (!is_from_keeper) {
        // Both mean that somebody in the job wants the terminal. The keeper blocks SIGTTOU.
        kill(keeper_, signal == SIGTTOU ? SIGTTIN : signal);
      } else if (IsStop(signal)) {
        StopBy(signal);
      }
    }
  }

 private:
  // In a container this process may be the first one, and gets the orphans of all others.
  [[nodiscard]] std::optional<int> ReapUntilKeeper() const {
    for (;;) {
      int status = 0;
      const pid_t ended = waitpid(-1, &status, WNOHANG);
      if (ended == keeper_) return status;
      if (ended <= 0) return std::nullopt;
    }
  }

  void StopBy(int signal) {
    const sigset_t only = SetOf({signal});
    raise(signal);
    sigprocmask(SIG_UNBLOCK, &only, nullptr);  // stops here, until somebody sends SIGCONT
    sigprocmask(SIG_BLOCK, &only, nullptr);
    sigset_t pending;
    sigpending(&pending);
    if (sigismember(&pending, SIGCONT) == 1) return;  // and the keeper will be told
    // Not stopped: there is no shell that could continue this job.
    if (signal == SIGTSTP) {
      kill(keeper_, SIGCONT);
      return;
    }
    // The command will never get the terminal. The kernel ends stopped programs without a shell by
    // SIGHUP, and so does this. A command that survives both signals stays stopped: continued, it
    // would only try again, without a pause.
    if (refused_ == 0) kill(keeper_, SIGHUP);
    if (refused_ == 1) kill(keeper_, SIGTERM);
    ++refused_;
  }

  const pid_t keeper_;
  const sigset_t signals_;
  int refused_ = 0;  // how often the command wanted a terminal that it cannot get
};

}  // namespace

absl::StatusOr<std::optional<Job>> Job::Enter(const TakenSignals& signals) {
  const int terminal = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (terminal < 0) return std::nullopt;
  const pid_t front = getpid();
  const pid_t keeper = fork();
  if (keeper < 0) return absl::ErrnoToStatus(errno, "cannot start another process");
  if (keeper > 0) _exit(Front(keeper, signals.taken).Run());
  // SIGTTOU is among the blocked signals. So the keeper may move the terminal, and write to it,
  // from the background.
  const Job job(terminal, front, getpgrp());
  setpgid(0, 0);
  sys::DieWithParent();
  // The front may have died before the line above.
  if (getppid() != front) _exit(kExitFailure);
  return job;
}

pid_t Job::Foreground() const {
  return tcgetpgrp(terminal_);
}

void Job::GiveTerminalTo(pid_t group) const {
  tcsetpgrp(terminal_, group);
  kill(-group, SIGCONT);
}

int Job::TerminalForCommand() const {
  struct stat output {};
  const bool is_before_pipe = fstat(STDOUT_FILENO, &output) == 0 && S_ISFIFO(output.st_mode);
  const bool takes_it = isatty(STDIN_FILENO) == 1 && !is_before_pipe && Foreground() == group_;
  return takes_it ? terminal_ : -1;
}

bool Job::OnStopSignal(pid_t command, int signal) {
  const pid_t foreground = Foreground();
  const bool is_ours = foreground == group_ || (command != 0 && foreground == command);
  if (signal == SIGTTIN && is_ours) {
    GiveTerminalTo(group_);
    return true;
  }
  if (signal == SIGTSTP && command != 0) kill(-command, SIGTSTP);
  kill(front_, signal);
  return false;
}

void Job::OnContinued(pid_t command) {
  if (command == 0) return;
  ReturnTerminalTo(command);
  command_had_terminal_ = false;
  kill(-command, SIGCONT);
}

void Job::TakeTerminalFrom(pid_t command) {
  if (OnCommandEnded(command)) command_had_terminal_ = true;
}

void Job::ReturnTerminalTo(pid_t command) {
  if (!command_had_terminal_ || Foreground() != group_) return;
  tcsetpgrp(terminal_, command);
  command_had_terminal_ = false;
}

bool Job::OnCommandStopped(pid_t command, int signal) {
  const pid_t foreground = Foreground();
  const bool has_terminal = foreground == command;
  if (signal == SIGTSTP && has_terminal) {
    // Ctrl-Z, which only the command has got. Some shells expect their job in the foreground.
    command_had_terminal_ = true;
    tcsetpgrp(terminal_, group_);
    kill(-group_, SIGTSTP);
  } else if (signal == SIGTTIN || signal == SIGTTOU) {
    if (has_terminal || foreground == group_) {
      GiveTerminalTo(command);
      return true;
    }
    command_had_terminal_ = true;
    kill(-group_, signal);
  }
  return false;
}

bool Job::OnCommandEnded(pid_t command) {
  if (Foreground() != command) return false;
  tcsetpgrp(terminal_, group_);
  return true;
}

void Job::SignalOthers(int signal) const {
  kill(-group_, signal);
}

void Job::ContinueAgain(pid_t command) const {
  const pid_t foreground = Foreground();
  if (foreground == group_ || (command != 0 && foreground == command)) kill(-foreground, SIGCONT);
}

}  // namespace lockd::lockctl
