// JobControl connects a Job (job.h) to the event loop, and tracks whether the shell has suspended
// it. Without a terminal there is no job, and the functions do nothing.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_JOB_CONTROL_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_JOB_CONTROL_H_

#include <sys/types.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <optional>

#include "tools/lockctl/lock/job.h"

namespace lockd::lockctl {

class JobControl {
 public:
  JobControl(boost::asio::io_context& context, std::optional<Job> job)
      : job_(job), continue_timer_(context) {}

  [[nodiscard]] bool has_terminal() const { return job_.has_value(); }
  // Returns the terminal if a new command should start in its foreground, otherwise -1.
  [[nodiscard]] int TerminalForCommand() const;
  // Returns true if the shell has stopped the job while no command was running. The command must
  // not start before `fg` or `bg`.
  [[nodiscard]] bool is_suspended() const { return is_suspended_; }

  // Handles SIGTSTP, SIGTTIN and SIGCONT, and returns true for them. Returns false for any other
  // signal, and for all signals if there is no terminal.
  bool OnSignal(int signal);

  void OnCommandStarted(pid_t group) { command_group_ = group; }
  void OnCommandStopped(int signal);
  // Between these two, OnSignal and OnCommandStopped must not be called, because they send SIGCONT.
  void BeforeFreeze();
  void BeforeThaw();
  // Returns true if the command was in the terminal's foreground, where a Ctrl-C does not reach
  // lockctl.
  bool OnCommandEnded();

 private:
  void ContinueAgainSoon();

  std::optional<Job> job_;
  boost::asio::steady_timer continue_timer_;
  pid_t command_group_ = 0;  // 0 while no command runs
  bool is_suspended_ = false;
  bool will_continue_again_ = false;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_JOB_CONTROL_H_
