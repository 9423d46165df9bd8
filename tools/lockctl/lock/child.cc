#include "tools/lockctl/lock/child.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"
#include "tools/lockctl/lock/descendants.h"
#include "tools/lockctl/lock/guard.h"
#include "tools/lockctl/lock/signals.h"

namespace lockd::lockctl {
namespace {

std::vector<std::string> EnvironmentWith(
    const std::vector<std::pair<std::string, std::string>>& variables) {
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    bool is_replaced = false;
    for (const auto& [name, value] : variables) {
      const std::string prefix = absl::StrCat(name, "=");
      is_replaced = is_replaced || std::strncmp(*entry, prefix.c_str(), prefix.size()) == 0;
    }
    if (!is_replaced) environment.emplace_back(*entry);
  }
  for (const auto& [name, value] : variables) environment.push_back(absl::StrCat(name, "=", value));
  return environment;
}

std::vector<char*> Pointers(const std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (const std::string& text : strings) pointers.push_back(const_cast<char*>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

// A signal that a shell or a terminal sends to all programs of a job.
bool IsForGroup(int signal) {
  switch (signal) {
    case SIGHUP:
    case SIGINT:
    case SIGQUIT:
    case SIGTERM:
    case SIGKILL:
    case SIGTSTP:
    case SIGTTIN:
    case SIGTTOU:
    case SIGCONT:
    case SIGWINCH:
      return true;
    default:
      return false;
  }
}

bool HasChildren() {
  siginfo_t info{};
  return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

bool IsStopped(pid_t child) {
  siginfo_t info{};
  return waitid(P_PID, static_cast<id_t>(child), &info, WSTOPPED | WNOHANG | WNOWAIT) == 0 &&
         info.si_pid != 0;
}

// Takes the id of a process, or the negative id of a group.
bool HasLeftSession(pid_t recipient) {
  const pid_t session = getsid(std::abs(recipient));
  return session >= 0 && session != getsid(0);
}

// A stopped process handles the signal only after it has been continued.
void SignalAndContinue(const std::set<pid_t>& recipients, int signal) {
  for (const pid_t recipient : recipients) {
    kill(recipient, signal);
    kill(recipient, SIGCONT);
  }
}

}  // namespace

absl::StatusOr<Child> Child::Start(
    const std::vector<std::string>& command,
    const std::vector<std::pair<std::string, std::string>>& variables, bool has_terminal,
    int terminal, const sigset_t& mask, DeathReport report, BootClock::time_point deadline) {
  // Everything that allocates comes before fork.
  const std::vector<std::string> environment = EnvironmentWith(variables);
  const std::vector<char*> argv = Pointers(command);
  const std::vector<char*> envp = Pointers(environment);
  Child child;
  child.report_ = std::move(report);
  child.deadline_ = ShareDeadline(deadline);
  if (child.deadline_ == nullptr) return absl::ErrnoToStatus(errno, "cannot map shared memory");
  if (HasChildren()) child.unrelated_ = Descendants(getpid());
  int pipe_ends[2];
  if (!sys::OpenNonBlockingPipe(pipe_ends)) {
    return absl::ErrnoToStatus(errno, "cannot make a pipe");
  }
  sys::AdoptOrphans();
  const pid_t parent = getpid();
  const pid_t pid = fork();
  const int fork_error = errno;
  if (pid == 0) {
    BecomeGuard(parent, pipe_ends[1],
                {argv.data(), envp.data(), terminal, mask, child.deadline_.get()}, child.report_);
  }
  close(pipe_ends[1]);
  child.reports_ = pipe_ends[0];
  if (pid < 0) return absl::ErrnoToStatus(fork_error, "cannot start another process");
  child.guard_ = pid;
  if (absl::Status started = child.AwaitStart(); !started.ok()) return started;
  if (has_terminal) child.witness_.Start(child.group_);
  return child;
}

absl::Status Child::AwaitStart() {
  pollfd readable{.fd = reports_, .events = POLLIN, .revents = 0};
  while (poll(&readable, 1, -1) < 0 && errno == EINTR) {
  }
  GuardReport report{};
  if (read(reports_, &report, sizeof(report)) == sizeof(report)) {
    if (report.kind == GuardReport::Kind::kForkFailed) {
      return absl::ErrnoToStatus(report.value, "cannot start another process");
    }
    if (report.kind == GuardReport::Kind::kStarted) group_ = report.value;
  }
  return group_ != 0 ? absl::OkStatus()
                     : absl::AbortedError("a signal prevented the start of the command");
}

Child::Child(Child&& other) noexcept
    : guard_(std::exchange(other.guard_, 0)),
      group_(other.group_),
      reports_(std::exchange(other.reports_, -1)),
      unrelated_(std::move(other.unrelated_)),
      witness_(std::move(other.witness_)),
      was_asked_to_end_(other.was_asked_to_end_),
      group_signals_(std::move(other.group_signals_)),
      session_signals_(std::move(other.session_signals_)),
      job_signals_(std::move(other.job_signals_)),
      terminated_(std::move(other.terminated_)),
      report_(std::move(other.report_)),
      deadline_(std::move(other.deadline_)),
      is_overdue_(other.is_overdue_),
      stopped_by_(other.stopped_by_),
      exec_error_(other.exec_error_),
      end_(other.end_) {}

Child::~Child() {
  if (guard_ != 0) {
    kill(guard_, SIGKILL);
    waitpid(guard_, nullptr, 0);
  }
  if (reports_ >= 0) close(reports_);
}

int Child::Signal(int signal, Reach reach) {
  if (!IsForGroup(signal)) return SignalCommand(signal);
  if (signal == SIGKILL && spares_daemons()) {
    SignalGroup(SIGKILL);
    for (const pid_t pid : Descendants(guard_)) {
      if (!HasLeftSession(pid)) kill(pid, SIGKILL);
    }
    return 0;
  }
  const bool asks_to_end = std::ranges::count(kTerminatingSignals, signal) > 0;
  // HUP often means "reload". The other groups are listed first, so that the signal does not hit a
  // program that the command starts in order to clean up.
  const bool is_for_job = asks_to_end && signal != SIGHUP;
  std::set<pid_t> others = is_for_job ? OtherGroups() : std::set<pid_t>();
  const bool spares_sessions = is_for_job && reach == Reach::kOwnSession && !end_.has_value();
  if (spares_sessions) std::erase_if(others, HasLeftSession);
  const int error = SignalGroup(signal);
  if (!asks_to_end && signal != SIGKILL) return error;
  if (asks_to_end) SignalGroup(SIGCONT);
  SignalAndContinue(others, signal);
  if (signal == SIGKILL && guard_ != 0) KillDescendants(guard_);
  was_asked_to_end_ = true;
  group_signals_.insert(signal);
  if (signal != SIGHUP) {
    session_signals_.insert(signal);
    if (!spares_sessions) job_signals_.insert(signal);
    witness_.Finish();  // It has nothing more to report.
  }
  return SignalCommand(0);
}

bool Child::spares_daemons() const {
  return guard_ != 0 && end_.has_value() && end_->killed_by == SIGPIPE && group_signals_.empty();
}

bool Child::has_job_ended() const {
  if (group_ != 0 || !spares_daemons()) return guard_ == 0;
  const std::set<pid_t> rest = Descendants(guard_);  // It is empty if there is no /proc.
  return !rest.empty() && std::ranges::all_of(rest, HasLeftSession);
}

std::vector<sys::ProcessEntry> Child::TerminateRest(bool spares_handlers) {
  std::vector<sys::ProcessEntry> signalled;
  if (guard_ == 0 || job_signals_.contains(SIGTERM)) return signalled;
  const std::vector<sys::ProcessEntry> rest = SignalledDescendants(guard_);
  const bool has_session_had_term = session_signals_.contains(SIGTERM);
  // There may be no /proc.
  if (rest.empty() && !spares_handlers && !has_session_had_term) SignalGroup(SIGTERM);
  for (const sys::ProcessEntry& process : rest) {
    const bool has_left = HasLeftSession(process.pid);
    if (!has_left && has_session_had_term) continue;
    const std::set<int>& received = process.group == group_ ? group_signals_
                                    : has_left              ? job_signals_
                                                            : session_signals_;
    const auto handles = [&process](int signal) {
      return (process.ignored_signals >> (signal - 1) & 1) == 0;
    };
    if (spares_handlers && std::ranges::any_of(received, handles)) continue;
    if (process.is_zombie || (spares_daemons() && has_left)) continue;
    if (!terminated_.insert(process.pid).second || kill(process.pid, SIGTERM) != 0) continue;
    kill(process.pid, SIGCONT);
    signalled.push_back(process);
  }
  return signalled;
}

int Child::SignalCommand(int signal) const {
  if (end_.has_value()) return ESRCH;
  return kill(group_, signal) == 0 ? 0 : errno;
}

int Child::SignalGroup(int signal) const {
  if (group_ == 0) return ESRCH;
  return kill(-group_, signal) == 0 ? 0 : errno;
}

std::set<pid_t> Child::OtherGroups() const {
  return guard_ != 0 ? RecipientsOutside(group_, guard_) : std::set<pid_t>();
}

std::set<pid_t> Child::Recipients() const {
  std::set<pid_t> recipients = OtherGroups();
  if (spares_daemons()) std::erase_if(recipients, HasLeftSession);
  if (group_ != 0) recipients.insert(-group_);
  return recipients;
}

bool Child::HasOnlyOtherUsers() const {
  if (guard_ == 0) return false;
  const std::set<pid_t> visible = Descendants(guard_);
  if (visible.empty()) return SignalGroup(0) == EPERM;
  return std::ranges::all_of(visible,
                             [](pid_t pid) { return kill(pid, 0) != 0 && errno == EPERM; });
}

void Child::ReapAll(std::optional<Child>& child) {
  if (child.has_value()) child->WaitWhileGuardIsStopped();
  for (;;) {
    int wait_status = 0;
    const pid_t pid = waitpid(-1, &wait_status, WNOHANG);
    if (pid <= 0) break;
    if (child.has_value()) child->OnReaped(pid, wait_status);
  }
  if (child.has_value()) child->ReadReports();
}

void Child::OnReaped(pid_t pid, int wait_status) {
  witness_.OnReaped(pid, wait_status);
  unrelated_.erase(pid);
  if (pid != guard_) return;
  guard_ = 0;
  if (wait_status == 0) return;
  // To the command, the guard stands for lockctl, as in `kill -9 $PPID`.
  KillDescendants(getpid(), unrelated_);
  SignalGroup(SIGKILL);
  witness_.Finish();
  if (report_ && AwaitOrphans() && fork() == 0) {
    setpgid(0, 0);
    sys::SetProcessName(kGuardName);
    ReportDeathAndExit(report_);
  }
  DieBy(SIGKILL);
}

bool Child::AwaitOrphans() const {
  constexpr int kPollMs = 10;
  for (int waited_ms = 0; waited_ms < 1'000; waited_ms += kPollMs) {
    while (waitpid(-1, nullptr, WNOHANG) > 0) {
    }
    if (unrelated_.empty() ? !HasChildren() : Descendants(getpid(), unrelated_).empty())
      return true;
    poll(nullptr, 0, kPollMs);
  }
  return false;
}

// Makes `kill -STOP $PPID` pause lockctl. If it stopped itself instead, it could miss the SIGCONT.
// A SIGCONT to either process ends the pause.
void Child::WaitWhileGuardIsStopped() const {
  constexpr int kPollMs = 10;
  while (guard_ != 0 && IsStopped(guard_)) {
    sigset_t pending;
    sigpending(&pending);
    if (sigismember(&pending, SIGCONT) == 1) kill(guard_, SIGCONT);
    poll(nullptr, 0, kPollMs);
  }
}

void Child::SetDeadline(BootClock::time_point deadline) {
  if (deadline < deadline_->exchange(deadline) && guard_ != 0) kill(guard_, SIGCHLD);
}

void Child::ReadReports() {
  GuardReport report{};
  while (read(reports_, &report, sizeof(report)) == sizeof(report)) {
    if (report.kind == GuardReport::Kind::kExecFailed) exec_error_ = report.value;
    if (report.kind == GuardReport::Kind::kStopped) stopped_by_ = report.value;
    if (report.kind == GuardReport::Kind::kOverdue) is_overdue_ = true;
    if (report.kind == GuardReport::Kind::kEnded) OnEnded(report.value);
  }
  if (end_.has_value() && SignalGroup(0) == ESRCH) group_ = 0;
}

void Child::OnEnded(int wait_status) {
  End end;
  end.killed_by = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
  end.exit_status = end.killed_by != 0 ? kExitSignalBase + end.killed_by : WEXITSTATUS(wait_status);
  const int witnessed = witness_.Finish();
  end.was_interrupted = witnessed != 0 || was_asked_to_end_ || end.killed_by != 0;
  if (witnessed != 0) group_signals_.insert(witnessed);
  end.exec_error = exec_error_;
  end_ = end;
  stopped_by_ = 0;
}

}  // namespace lockd::lockctl
