// Job: `lockctl lock` as a job of the shell that started it, at a terminal.
//
//   shell ─── front ─── keeper ─── command
//             group of the job,    group
//             with the pipeline's  of its
//             other programs       own
//
// A shell stops and continues its jobs, and a terminal stops whoever uses it from the background. A
// lock must not depend on either. So the process that the shell started is only a front: it passes
// signals on, and may be stopped. Its child, the keeper, holds the lock, and no terminal stops it.
// If the front dies, the kernel kills the keeper, and the command dies with it (child.h).
//
// The terminal obeys one group at a time. The command has it from the start, unless lockctl is part
// of a pipeline: then the job has it, because a pager may need the keyboard. Afterwards whoever is
// stopped for want of the terminal gets it, as long as the shell gives it to this job at all. When
// the shell does not, the whole job stops, and `fg` brings it back.
//
// Threading: the keeper's main thread.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_JOB_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_JOB_H_

#include <sys/types.h>

#include <optional>

#include "absl/status/statusor.h"
#include "tools/lockctl/lock/signals.h"

namespace lockd::lockctl {

class Job {
 public:
  // Call it before any other thread starts. With a terminal it returns in the keeper only: the
  // front leaves the process itself, with the keeper's exit status. Without one there is no job,
  // and this process goes on alone. The front passes on the signals that were taken.
  static absl::StatusOr<std::optional<Job>> Enter(const TakenSignals& signals);

  // The terminal, for a command that is to start with it; else -1.
  [[nodiscard]] int TerminalForCommand() const;

  // In what follows, `command` is the command's process group, or 0 while there is none. True: a
  // group was continued with the terminal. Call ContinueAgain() a moment later.

  // The front was told to stop (SIGTSTP), or a program of the pipeline wants the terminal
  // (SIGTTIN).
  bool OnStopSignal(pid_t command, int signal);
  // The shell has continued the job.
  void OnContinued(pid_t command);
  bool OnCommandStopped(pid_t command, int signal);
  // Whether the command had the terminal, so that Ctrl-C has reached nobody else.
  bool OnCommandEnded(pid_t command);
  // While the command is frozen, the job has the terminal, so that Ctrl-C reaches lockctl.
  void TakeTerminalFrom(pid_t command);
  void ReturnTerminalTo(pid_t command);

  // To the other programs of the job, such as the script that has started lockctl: a key of the
  // terminal that only the command has got. The front ignores it.
  void SignalOthers(int signal) const;

  // Programs that ask for passwords catch the stop signal, tidy up, and then stop themselves: maybe
  // after they were continued.
  void ContinueAgain(pid_t command) const;

 private:
  Job(int terminal, pid_t front, pid_t group) : terminal_(terminal), front_(front), group_(group) {}

  [[nodiscard]] pid_t Foreground() const;
  void GiveTerminalTo(pid_t group) const;

  int terminal_;
  pid_t front_;
  pid_t group_;                        // of the job
  bool command_had_terminal_ = false;  // when the job was stopped
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_JOB_H_
