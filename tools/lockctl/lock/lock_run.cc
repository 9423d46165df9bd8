#include "tools/lockctl/lock/lock_run.h"

#include <unistd.h>

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/calls/abandon_session.h"
#include "client/calls/client_shared.h"
#include "client/net/pause.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/acquirer.h"
#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/interrupt.h"
#include "tools/lockctl/lock/job.h"
#include "tools/lockctl/lock/job_control.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/releaser.h"
#include "tools/lockctl/lock/signals.h"
#include "tools/lockctl/lock/stop_advice.h"
#include "tools/lockctl/lock/stop_times.h"
#include "tools/lockctl/lock/supervisor.h"

namespace lockd::lockctl {
namespace {

// Unless --grace is given, the lock of a killed lockctl passes on this long after its job's death.
constexpr std::chrono::seconds kGraceAfterDeath{5};
// The event loop needs 3, the signals and the alarm 2, the connection 1, and running a command 3.
constexpr size_t kDescriptorsNeeded = 9;

// Checks that lockctl can open enough files. Other threads must not open any meanwhile.
absl::Status CheckDescriptors() {
  std::array<int, kDescriptorsNeeded> opened{};
  size_t count = 0;
  int error = 0;
  while (count < opened.size() && error == 0) {
    const int descriptor = sys::OpenPlaceholder();
    if (descriptor < 0) {
      error = errno;
    } else {
      opened[count++] = descriptor;
    }
  }
  for (size_t i = 0; i < count; ++i) close(opened[i]);
  if (error == 0) return absl::OkStatus();
  return absl::ErrnoToStatus(
      error, absl::StrCat("lockctl needs ", kDescriptorsNeeded, " more open files, but gets only ",
                          count, "; raise the limit (ulimit -n is ", sysconf(_SC_OPEN_MAX), ")"));
}

// LockRun moves through the phases of one run, and routes each signal to the current phase.
//
//   acquiring ─► granted ─► running ─► releasing ─► exit
//       ▲                                  │
//       └──── after a loss, with --again ──┘
class LockRun {
 public:
  // Without a terminal, `job` is nullopt.
  LockRun(const Arguments& arguments, const LockArguments& lock, const TakenSignals& signals,
          std::optional<Job> job);

  // Returns the exit status.
  int Run();
  [[nodiscard]] const Interrupt& interrupt() const { return interrupt_; }

 private:
  // The phase kGranted lasts only while the shell keeps the job suspended. Before it, `once`
  // looks for the period's marker in kProbing.
  enum class Phase : uint8_t { kAcquiring, kProbing, kGranted, kRunning, kReleasing };

  void OnSignal(int signal);
  void OnThawed();
  void Acquire();
  void ResumeWait();
  void OnAcquired(Hold hold, std::optional<int> failure);
  void Probe();
  [[nodiscard]] const std::string& ProbedName() const;
  void OnProbed(AcquireResult probe);
  void StartCommand();
  [[nodiscard]] DeathReport MakeDeathReport() const;
  void PrintGrant() const;
  void OnCommandEnded(const Supervisor::Outcome& outcome);
  void OnLost(const Supervisor::Outcome& outcome, Releaser::Mode mode);
  void Release(int exit_status, Releaser::Mode mode);
  void OnReleased();
  void AcquireAgain();
  // Exits after kLastWait, even if the cluster has not confirmed the cancellation or release by
  // then.
  void ExitSoon(int exit_status);
  void Exit(int exit_status);

  const Arguments& arguments_;
  const LockArguments& lock_;
  boost::asio::io_context context_{1};
  const std::shared_ptr<internal::ClientShared> shared_;
  Client client_;
  SignalReader signals_;
  JobControl job_;
  Hold hold_;
  Acquirer acquirer_;
  Supervisor supervisor_;
  Releaser releaser_;
  Interrupt interrupt_;
  std::optional<boost::asio::steady_timer> exit_timer_;
  Phase phase_ = Phase::kAcquiring;
  // In kProbing, the markers that remain after the period's own. Empty while that one is probed.
  std::vector<internal::Period::RecentMarker> recent_markers_;
  std::vector<int> deferred_signals_;  // until the job is thawed
  bool runs_again_ = false;            // after the release
  bool has_command_failed_ = false;
  int exit_status_ = kExitFailure;
};

LockRun::LockRun(const Arguments& arguments, const LockArguments& lock, const TakenSignals& signals,
                 std::optional<Job> job)
    : arguments_(arguments),
      lock_(lock),
      shared_(internal::MakeClientShared(context_.get_executor(), arguments.client, nullptr)),
      client_(shared_),
      signals_(context_, signals, [this](int signal) { OnSignal(signal); }),
      job_(context_, job),
      acquirer_(
          context_, client_, arguments, lock,
          [this](Hold hold, std::optional<int> failure) { OnAcquired(std::move(hold), failure); }),
      supervisor_(
          context_, lock, job_, signals.mask_at_start, [this] { OnThawed(); },
          [this](const Supervisor::Outcome& outcome) { OnCommandEnded(outcome); }),
      releaser_(context_, client_, arguments, lock, [this] { OnReleased(); }) {}

int LockRun::Run() {
  if (ReportsProgress(arguments_, lock_)) {
    for (const std::string& notice : StartNotices(lock_)) PrintMessage(notice);
  }
  Acquire();
  while (context_.run_one() > 0) supervisor_.OnAwake();
  return exit_status_;
}

void LockRun::OnSignal(int signal) {
  const bool kills_frozen_job = signal == SIGTERM || signal == SIGINT || signal == SIGQUIT;
  if (supervisor_.is_frozen() && signal != SIGCHLD && !kills_frozen_job) {
    std::erase(deferred_signals_, signal);
    deferred_signals_.push_back(signal);
    return;
  }
  interrupt_.OnSignal(signal, phase_ == Phase::kRunning);
  if (job_.OnSignal(signal)) {
    if (phase_ == Phase::kGranted) StartCommand();
    return;
  }
  if (signal == SIGCHLD) {
    supervisor_.OnChildChanged();
    return;
  }
  if (phase_ != Phase::kRunning && !EndsByDefault(signal)) return;
  switch (phase_) {
    case Phase::kAcquiring:
      if (acquirer_.is_cancelling()) {
        ExitSoon(kExitSignalBase + signal);
      } else if (const std::optional<int> exit_status = acquirer_.Cancel(signal)) {
        Exit(*exit_status);
      }
      return;
    case Phase::kProbing:
    case Phase::kGranted:
      Release(kExitSignalBase + signal, Releaser::Mode::kUnused);
      return;
    case Phase::kRunning:
      supervisor_.Forward(signal);
      return;
    case Phase::kReleasing:
      ExitSoon(exit_status_);
      return;
  }
}

void LockRun::OnThawed() {
  for (const int signal : std::exchange(deferred_signals_, {})) OnSignal(signal);
}

void LockRun::Acquire() {
  phase_ = Phase::kAcquiring;
  acquirer_.Start();
}

void LockRun::ResumeWait() {
  phase_ = Phase::kAcquiring;
  acquirer_.Resume(std::exchange(hold_, {}));
}

void LockRun::OnAcquired(Hold hold, std::optional<int> failure) {
  hold_ = std::move(hold);
  if (failure.has_value()) {
    Release(*failure, Releaser::Mode::kUnused);
    return;
  }
  if (lock_.period.has_value()) {
    phase_ = Phase::kProbing;
    recent_markers_.clear();
    Probe();
    return;
  }
  phase_ = Phase::kGranted;
  StartCommand();
}

void LockRun::Probe() {
  hold_.session.Acquire(ProbedName(), internal::Period::kProbe,
                        [this](AcquireResult probe) { OnProbed(std::move(probe)); });
}

const std::string& LockRun::ProbedName() const {
  return recent_markers_.empty() ? lock_.period->marker : recent_markers_.front().name;
}

void LockRun::OnProbed(AcquireResult probe) {
  if (phase_ != Phase::kProbing) return;  // A signal has ended the run.
  const internal::Period& period = *lock_.period;
  const bool is_outage =
      probe.status == AcquireStatus::kUnavailable || probe.status == AcquireStatus::kSessionLost;
  if (is_outage && acquirer_.has_time_left()) {
    ResumeWait();
  } else if (probe.status == AcquireStatus::kBusy && !recent_markers_.empty()) {
    PrintMessage(recent_markers_.front().why_too_late);
    Release(kExitFailure, Releaser::Mode::kUnused);
  } else if (probe.status == AcquireStatus::kBusy) {
    if (ReportsProgress(arguments_, lock_)) {
      PrintMessage(absl::StrCat("period ", EscapeName(period.key), " is already done"));
    }
    Release(kExitOk, Releaser::Mode::kUnused);
  } else if (!probe.granted()) {
    PrintMessage(absl::StrCat("cannot check ", EscapeName(ProbedName()), ": ",
                              EscapeName(probe.ToStatus().message())));
    const bool is_refused =
        probe.status == AcquireStatus::kDenied || probe.status == AcquireStatus::kInvalid;
    Release(is_refused ? kExitRefused : kExitFailure, Releaser::Mode::kUnused);
  } else if (const std::string why = period.WhyTooLate(); !why.empty()) {
    PrintMessage(why);
    Release(kExitFailure, Releaser::Mode::kUnused);
  } else {
    if (recent_markers_.empty()) {
      recent_markers_ = period.RecentMarkers(probe.lock);
    } else {
      recent_markers_.erase(recent_markers_.begin());
    }
    probe.lock.ReleaseUnused([this](ReleaseStatus) {
      if (phase_ != Phase::kProbing) return;
      if (hold_.is_session_lost() && acquirer_.has_time_left()) return ResumeWait();
      if (!recent_markers_.empty()) return Probe();
      phase_ = Phase::kGranted;
      StartCommand();
    });
  }
}

void LockRun::StartCommand() {
  if (job_.is_suspended()) return;
  if (!hold_.is_session_lost() && hold_.is_term_due()) return ResumeWait();
  const std::chrono::milliseconds max_hold = lock_.acquire.max_hold;
  const bool is_used_up =
      lock_.kill_after.count() > 0 && FitsInMaxHold(lock_.kill_after, max_hold) &&
      BootClock::now() + lock_.kill_after + KillMargin(max_hold) >= hold_.granted_at + max_hold;
  if (!hold_.is_safe() || is_used_up) {
    PrintMessage(absl::StrCat("lost ", ShownNames(lock_.claims), " (token ", hold_.lock.token(),
                              ") before the command was started",
                              is_used_up ? ": too little of --max-hold was left" : ""));
    OnLost({}, Releaser::Mode::kUnused);
    return;
  }
  if (arguments_.json) PrintGrant();
  deferred_signals_.clear();
  if (lock_.pause.count() > 0) internal::NeverGiveBack(hold_.lock);
  const absl::Status started = supervisor_.Start(hold_, MakeDeathReport());
  if (!started.ok()) {
    PrintMessage(std::string(started.message()));
    Release(kExitFailure, Releaser::Mode::kUnused);
    return;
  }
  phase_ = Phase::kRunning;
}

DeathReport LockRun::MakeDeathReport() const {
  if (lock_.has_grace) return nullptr;
  return [this, session = hold_.session.id(),
          nonce = internal::Internals::OwnerOf(hold_.session)->core()->validity()->nonce] {
    // After a failure, the session's own grace applies.
    internal::AbandonSession(*shared_, session, nonce, kGraceAfterDeath).IgnoreError();
  };
}

void LockRun::PrintGrant() const {
  std::cerr << GrantJson(lock_.claims, hold_.lock.token(), hold_.session.id()).dump() << '\n';
}

void LockRun::OnCommandEnded(const Supervisor::Outcome& outcome) {
  const Child::End& end = outcome.end;
  interrupt_.OnCommandEnded(end.killed_by, outcome.had_terminal);
  if (outcome.has_survivors) internal::NeverGiveBack(hold_.lock);
  // A shell exits with 128+N if a signal has killed its last command. After a signal to the whole
  // group, that status may instead come from a handler.
  const bool is_killed_in_shell =
      !end.was_interrupted && end.exit_status > 128 && end.exit_status < 128 + NSIG;
  const bool is_cut_off = end.killed_by != 0 || is_killed_in_shell || outcome.has_killed_rest ||
                          outcome.loss != Supervisor::Loss::kNone;
  const Releaser::Mode mode = end.exec_error != 0 ? Releaser::Mode::kUnused
                              : is_cut_off        ? Releaser::Mode::kCutOff
                                                  : Releaser::Mode::kRelease;
  // A command that handles TERM and exits with 0 has probably not finished its work.
  has_command_failed_ = end.exit_status != 0 || end.was_interrupted;
  if (outcome.loss != Supervisor::Loss::kNone) {
    OnLost(outcome, outcome.loss == Supervisor::Loss::kMaxHold ? Releaser::Mode::kExpire : mode);
    return;
  }
  if (!lock_.marks_success() || end.exit_status != 0) {
    Release(end.exit_status, mode);
  } else if (end.was_interrupted) {
    PrintUnmarked(lock_, "it has received a signal to stop, and may not have finished its work");
    Release(lock_.period.has_value() ? kExitFailure : end.exit_status, mode);
  } else {
    Release(end.exit_status, Releaser::Mode::kMarkDone);
  }
}

void LockRun::OnLost(const Supervisor::Outcome& outcome, Releaser::Mode mode) {
  // The close of the session confirms a revocation, which has no lock-delay.
  const bool is_revoked = outcome.loss == Supervisor::Loss::kRevoked;
  const bool must_not_close =
      is_revoked ? outcome.has_survivors : lock_.acquire.lock_delay.count() > 0;
  const bool must_exit =
      outcome.was_told_to_end || interrupt_.signal() != 0 || (is_revoked && outcome.has_survivors);
  runs_again_ = lock_.again && !must_exit;
  const bool expires = mode == Releaser::Mode::kExpire;
  if (runs_again_ && !expires) {
    Releaser::Drop(std::exchange(hold_, {}), mode);
    AcquireAgain();
  } else if (expires ? must_exit : must_not_close) {
    // lockctl exits without closing the session. After a close, the next holder would not see
    // "max_hold", and the lock-delay would not apply.
    phase_ = Phase::kReleasing;
    Exit(kExitLockLost);
  } else {
    Release(kExitLockLost, mode);
  }
}

void LockRun::Release(int exit_status, Releaser::Mode mode) {
  phase_ = Phase::kReleasing;
  exit_status_ = exit_status;
  releaser_.Start(std::exchange(hold_, {}), mode, has_command_failed_);
}

void LockRun::OnReleased() {
  if (runs_again_) {
    AcquireAgain();
  } else {
    Exit(releaser_.failure().value_or(exit_status_));
  }
}

void LockRun::AcquireAgain() {
  if (!lock_.quiet) PrintMessage(absl::StrCat("waiting for ", ShownNames(lock_.claims), " again"));
  runs_again_ = false;
  Acquire();
}

void LockRun::ExitSoon(int exit_status) {
  runs_again_ = false;
  if (exit_timer_.has_value()) return;
  exit_timer_.emplace(context_, kLastWait);
  exit_timer_->async_wait([this, exit_status](const boost::system::error_code& /*error*/) {
    if (releaser_.failure().has_value()) PrintUnmarked(lock_, "a signal ended the attempt");
    Exit(releaser_.failure().value_or(exit_status));
  });
}

void LockRun::Exit(int exit_status) {
  exit_status_ = exit_status;
  context_.stop();
}

}  // namespace

int RunLock(const Arguments& arguments, const LockArguments& lock) {
  if (lock.period.has_value()) client::PauseFor(lock.period->starts_in, {});
  const TakenSignals signals = TakenSignals::Take();
  const absl::StatusOr<std::optional<Job>> job = Job::Enter(signals);
  const absl::Status ready = job.ok() ? CheckDescriptors() : job.status();
  if (!ready.ok()) {
    PrintMessage(std::string(ready.message()));
    return kExitFailure;
  }
  LockRun run(arguments, lock, signals, *job);
  const int exit_status = run.Run();
  const int signal = run.interrupt().signal();
  const bool dies_by_it = signal != 0 && exit_status == kExitSignalBase + signal;
  if (!dies_by_it || isatty(STDIN_FILENO) == 0) return exit_status;
  if (run.interrupt().others_missed_it() && job->has_value()) (*job)->SignalOthers(signal);
  DieBy(signal);
}

}  // namespace lockd::lockctl
