// Child: the command that runs under a lock, in a process group of its own.
//
// When this process dies, the kernel kills the child, and the guard (guard.h) its whole group.
// This process adopts the command's orphans, so it can reap them even where init does not.
//
// Threading: the thread that starts it must live as long as the child may: its end counts as this
// process's death.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_

#include <sys/types.h>

#include <csignal>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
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
      int terminal, const sigset_t& mask);

  Child(Child&& other) noexcept;
  Child& operator=(Child&&) = delete;
  ~Child();

  // Signals that end, stop or continue a job, or come from its terminal, go to the whole group. The
  // others mean something only to the child, and would end the programs that it has started.
  // Returns errno, which is EPERM if all recipients belong to another user.
  [[nodiscard]] int Signal(int signal);

  [[nodiscard]] pid_t group() const { return pid_; }
  // Call after SIGCHLD. Returns the signal that has stopped the command, once, or 0. After the
  // command's end, it reports on the processes that are left in the group.
  [[nodiscard]] int TakeStop() const;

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
  Child(pid_t pid, int exec_error_pipe, Guard guard)
      : pid_(pid), exec_error_pipe_(exec_error_pipe), guard_(std::move(guard)) {}

  void OnReaped(pid_t pid, int wait_status);

  pid_t pid_;  // Also the id of the group, which the kernel does not reuse while it has members.
  int exec_error_pipe_;
  Guard guard_;
  SignalWitness witness_;
  bool was_asked_to_end_ = false;
  std::optional<End> end_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_CHILD_H_
