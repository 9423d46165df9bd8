// Child: the command that runs under a lock, in a process group of its own.
//
// The command and all its descendants form the job. They run below a guard process (guard.h). If
// either this process or the guard is killed, the other one kills the job, and then sends the
// DeathReport.
//
// Threading: the thread that starts it must live as long as the child may: its end counts as this
// process's death.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_

#include <sys/types.h>

#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/base/system.h"
#include "tools/lockctl/lock/freezer.h"
#include "tools/lockctl/lock/guard.h"
#include "tools/lockctl/lock/signal_witness.h"

namespace lockd::lockctl {

class Child {
 public:
  // Variables are added to the environment. A command that cannot be run shows when it is reaped.
  // `has_terminal`: this process has a controlling terminal, which may signal the group directly.
  // `terminal`: the child's group becomes its foreground, so that the child can read from it and
  // Ctrl-C reaches it directly; -1: none. `mask`: the signals that the child begins with blocked.
  static absl::StatusOr<Child> Start(
      const std::vector<std::string>& command,
      const std::vector<std::pair<std::string, std::string>>& variables, bool has_terminal,
      int terminal, const sigset_t& mask, DeathReport report, BootClock::time_point deadline);

  Child(Child&& other) noexcept;
  Child& operator=(Child&&) = delete;
  ~Child();  // What is left of the job keeps running.

  // A server such as PostgreSQL starts its helpers in sessions of their own, and stops them in a
  // particular order. While the command runs, kOwnSession leaves such processes to it.
  enum class Reach : uint8_t { kWholeJob, kOwnSession };
  // KILL goes to the whole job, and INT, QUIT and TERM as far as `reach`. HUP and the signals of job control go to the
  // command's group. The others mean something only to the command, and would end its children.
  // Returns errno, which is EPERM if the command belongs to another user.
  [[nodiscard]] int Signal(int signal, Reach reach);
  // After the command's end, sends TERM to the processes that have not had it yet. With
  // `spares_handlers`, it omits those that have received another terminating signal and do not
  // ignore it, because they may be cleaning up. Returns the processes that it has signalled.
  std::vector<sys::ProcessEntry> TerminateRest(bool spares_handlers);
  // The command must be running.
  [[nodiscard]] absl::StatusOr<Freezer> Freeze(BootClock::time_point until) const {
    return Freezer::Freeze(guard_, group_, until);
  }

  // Replaces the time at which the guard kills the job.
  void SetDeadline(BootClock::time_point deadline);
  void ReadReports();
  // Call after ReapAll or ReadReports. Returns true if the guard has killed the job.
  [[nodiscard]] bool is_overdue() const { return is_overdue_; }

  // Returns 0 once the group is empty, because the kernel may then reuse its id.
  [[nodiscard]] pid_t group() const { return group_; }
  // Call after ReapAll. Returns the signal that has stopped the command, once, or 0. After the
  // command's end, it reports on the processes that are left in the group.
  [[nodiscard]] int TakeStop() { return std::exchange(stopped_by_, 0); }

  [[nodiscard]] bool has_job_ended() const;
  // Returns true if processes are left, but this process may signal none of them.
  [[nodiscard]] bool HasOnlyOtherUsers() const;
  // Returns the arguments for kill() that reach the whole job.
  [[nodiscard]] std::set<pid_t> Recipients() const;

  struct End {
    int exit_status = 0;  // 128+N when signal N killed it
    int killed_by = 0;    // that signal
    int exec_error = 0;   // errno; 0: the command ran
    // A signal has killed the command, or its group has received a terminating signal.
    bool was_interrupted = false;
  };
  // How the command has ended, or nullopt while it runs. Its group may outlive it.
  [[nodiscard]] const std::optional<End>& end() const { return end_; }

  // Call after SIGCHLD. Reaps all children of this process that have ended, and sets end().
  static void ReapAll(std::optional<Child>& child);

 private:
  Child() = default;

  [[nodiscard]] absl::Status AwaitStart();
  // SIGPIPE only means that a reader has seen enough. If it has ended the command, processes in
  // other sessions are no part of the job, unless the job gets TERM, INT, QUIT or HUP as well.
  [[nodiscard]] bool spares_daemons() const;
  [[nodiscard]] std::set<pid_t> OtherGroups() const;
  // Both return errno.
  int SignalCommand(int signal) const;
  int SignalGroup(int signal) const;
  void OnReaped(pid_t pid, int wait_status);
  // Returns true if all processes of the job have ended within a short time.
  [[nodiscard]] bool AwaitOrphans() const;
  void WaitWhileGuardIsStopped() const;
  void OnEnded(int wait_status);

  pid_t guard_ = 0;  // 0 after it has ended
  pid_t group_ = 0;  // also the id of the command
  int reports_ = -1;
  // Descendants from before the job, such as the `tee` of `exec lockctl ... > >(tee log)`.
  std::set<pid_t> unrelated_;
  SignalWitness witness_;
  bool was_asked_to_end_ = false;
  // The terminating signals that the command's group, its whole session, and the whole job have received.
  std::set<int> group_signals_;
  std::set<int> session_signals_;
  std::set<int> job_signals_;
  std::set<pid_t> terminated_;  // by TerminateRest
  DeathReport report_;
  std::shared_ptr<GuardDeadline> deadline_;
  bool is_overdue_ = false;
  int stopped_by_ = 0;
  int exec_error_ = 0;
  std::optional<End> end_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_
