// Supervisor runs the command under a granted lock. It forwards signals, and stops the command
// before the lock can pass to another holder (stop_times.h).
//
// If the command was interrupted, or ends while the lock is lost or about to be lost, the
// supervisor does not finish until all its descendants have ended. This phase is called
// draining. It ends early only if the remaining processes belong to another user, so that lockctl
// has failed to kill them after a loss.
//
// With --pause, an outage freezes the job at the time for TERM (freezer.h). The job runs again only
// if the session is renewed with its hold intact. In every other case it is killed while frozen.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_SUPERVISOR_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_SUPERVISOR_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <csignal>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include <lockd/boot_clock.h>
#include "absl/status/status.h"
#include "tools/lockctl/lock/boot_alarm.h"
#include "tools/lockctl/lock/child.h"
#include "tools/lockctl/lock/freezer.h"
#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/job_control.h"
#include "tools/lockctl/lock/lock_arguments.h"
#include "tools/lockctl/lock/stop_times.h"

namespace lockd::lockctl {

class Supervisor {
 public:
  // Why the command was stopped, or why the lock was gone when the command ended.
  enum class Loss : uint8_t {
    kNone,
    kOutage,   // The cluster did not reply in time.
    kPause,    // lockctl itself did not run until it was too late.
    kMaxHold,  // --max-hold was about to end the hold.
    kRevoked,  // An operator or the cluster has ended the hold or the session.
  };
  struct Outcome {
    Child::End end;
    Loss loss = Loss::kNone;
    bool was_told_to_end = false;  // lockctl has forwarded TERM, INT or QUIT.
    bool had_terminal = false;
    bool has_survivors = false;    // lockctl could not kill all processes of the job.
    bool has_killed_rest = false;  // --kill-after has killed processes that outlived the command.
  };
  using Done = std::function<void(const Outcome& outcome)>;

  // The command starts with the signal mask `command_mask`. `thawed` runs after each freeze that the
  // job survives.
  Supervisor(boost::asio::io_context& context, const LockArguments& lock, JobControl& job,
             const sigset_t& command_mask, std::function<void()> thawed, Done done);

  // Starts the command. On success, `hold` must stay valid until `done` runs. After `done` has run,
  // Start may be called again.
  [[nodiscard]] absl::Status Start(const Hold& hold, DeathReport report);

  // Forwards a signal that lockctl has received. The command must be running. While the job is
  // frozen, only TERM, INT and QUIT may be passed, and they kill it.
  void Forward(int signal);
  [[nodiscard]] bool is_frozen() const { return freeze_.has_value(); }
  // Must be called after each SIGCHLD, even if no command is running.
  void OnChildChanged();
  // Call this after each handler of the loop. A check that is almost due saves its own wake-up.
  void OnAwake() {
    if (BootClock::now() >= may_check_at_) EnforceDeadlines();
  }

 private:
  // Sends the signals that are due, and sets the alarm for the next one.
  void EnforceDeadlines();
  void TrackPauses(BootClock::time_point now);
  // Returns false if the job must be stopped instead.
  [[nodiscard]] bool Freeze(BootClock::time_point now, Loss cause);
  // Thaws or kills the frozen job if that is due.
  void CheckFreeze(BootClock::time_point now);
  void KillFrozen(Loss loss, std::string why);
  // Returns the earlier of the stop times for an outage and for --max-hold.
  [[nodiscard]] StopTimes CurrentStopTimes();
  [[nodiscard]] StopTimes MaxHoldTimes() const;
  // Returns when the guard must kill the job: halfway between `kill` and the end of the hold.
  [[nodiscard]] BootClock::time_point GuardTime(BootClock::time_point kill) const;
  // Requires that the lock is lost or that TERM is due.
  [[nodiscard]] Loss CauseOfLoss(BootClock::time_point now) const;
  void SignalCommand(int signal, Child::Reach reach = Child::Reach::kWholeJob);
  void WarnOfOtherUser(const std::string& problem);
  void StartDraining();
  void TerminateRest(bool spares_handlers);
  void PollJob();
  // Returns true if the release of the lock has to wait for a process of the job.
  [[nodiscard]] bool MustWaitForJob();
  void Finish(const Child::End& end);
  [[nodiscard]] std::string DescribeLoss() const;
  void ReportEnd(const Child::End& end) const;

  const LockArguments& lock_;
  JobControl& job_;
  const sigset_t command_mask_;
  const std::function<void()> thawed_;
  const Done done_;
  BootAlarm alarm_;
  boost::asio::steady_timer job_poll_;
  bool has_warned_of_other_user_ = false;

  // The remaining members describe the current run.
  const Hold* hold_ = nullptr;
  std::optional<Child> child_;
  std::optional<std::stop_callback<std::function<void()>>> on_lost_;
  BootClock::time_point max_hold_end_;  // meaningless without --max-hold
  Loss loss_ = Loss::kNone;
  bool was_told_to_end_ = false;
  bool had_terminal_ = false;
  BootClock::time_point last_check_;
  BootClock::time_point may_check_at_ = BootClock::time_point::max();
  // The latest long gap between two checks, if the cluster has not replied since.
  struct Pause {
    BootClock::time_point end;
    BootClock::duration length;
  };
  std::optional<Pause> pause_;
  std::optional<BootClock::time_point> first_term_;
  struct Frozen {
    Freezer freezer;
    BootClock::time_point since;
    BootClock::time_point kill_at;     // From then on, no process of the job may be running.
    BootClock::time_point safe_until;  // the session's deadline at the time of the freeze
  };
  std::optional<Frozen> freeze_;
  std::string why_killed_frozen_;  // not empty once the job has been killed while frozen
  struct Draining {
    BootClock::time_point notice_at;
    BootClock::time_point term_at;  // when the processes that were cleaning up get TERM
    BootClock::time_point kill_at = BootClock::time_point::max();
    bool was_killed = false;
    bool has_killed_rest = false;
  };
  std::optional<Draining> draining_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_SUPERVISOR_H_
