#include "tools/lockctl/lock/supervisor.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/command_environment.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/stop_advice.h"

namespace lockd::lockctl {
namespace {

// While draining, lockctl checks this often what is left of the job.
constexpr std::chrono::milliseconds kJobPollInterval{100};
constexpr std::chrono::milliseconds kJobNoticeDelay{1'000};

}  // namespace

Supervisor::Supervisor(boost::asio::io_context& context, const LockArguments& lock, JobControl& job,
                       const sigset_t& command_mask, Done done)
    : lock_(lock),
      job_(job),
      command_mask_(command_mask),
      done_(std::move(done)),
      alarm_(context, [this] { EnforceDeadlines(); }),
      job_poll_(context) {}

absl::Status Supervisor::Start(const Hold& hold) {
  last_check_ = BootClock::now();  // A pause can begin before Child::Start returns.
  absl::StatusOr<Child> child =
      Child::Start(lock_.command, CommandEnvironment(lock_, hold), job_.has_terminal(),
                   job_.TerminalForCommand(), command_mask_);
  if (!child.ok()) return child.status();
  hold_ = &hold;
  child_.emplace(*std::move(child));
  max_hold_end_ = hold.granted_at + lock_.acquire.max_hold;
  loss_ = Loss::kNone;
  was_told_to_end_ = false;
  had_terminal_ = false;
  pause_.reset();
  first_term_.reset();
  job_.OnCommandStarted(child_->group());
  EnforceDeadlines();
  // An operator can revoke the lock at any time. The next holder gets it as soon as this client has
  // confirmed the loss, which it does after the callback.
  on_lost_.emplace(hold.lock.lost(), [this] { EnforceDeadlines(); });
  return absl::OkStatus();
}

void Supervisor::Forward(int signal) {
  SignalCommand(signal);
  // SIGHUP does not count, because many programs only reload their settings.
  if (signal == SIGTERM || signal == SIGINT || signal == SIGQUIT) was_told_to_end_ = true;
  if (signal == SIGTERM && !first_term_.has_value()) first_term_ = BootClock::now();
  EnforceDeadlines();
}

// A renewal of the session can only postpone the stop times, so this function does not have to run
// after each one. The alarm rings at the old time, and is then set again.
void Supervisor::EnforceDeadlines() {
  if (!child_.has_value()) return;
  const BootClock::time_point now = BootClock::now();
  if (loss_ == Loss::kNone) TrackPauses(now);
  StopTimes times = CurrentStopTimes();
  if (now >= times.term && loss_ == Loss::kNone) {
    loss_ = CauseOfLoss(now);
    if (!first_term_.has_value()) first_term_ = now;
    SignalCommand(SIGTERM);
  }
  if (first_term_.has_value() && lock_.kill_after.count() > 0) {
    times.kill = std::min(times.kill, *first_term_ + lock_.kill_after);
  }
  if (draining_.has_value() && loss_ != Loss::kNone) {
    // Even if the cluster recovers, leftover processes must not keep the lock for ever.
    times.kill = draining_->kill_at = std::min(draining_->kill_at, times.kill);
  }
  if (now >= times.kill) {
    if (draining_.has_value()) draining_->was_killed = true;
    SignalCommand(SIGKILL);
    return;
  }
  const BootClock::time_point next_check = now + OutageWindow(lock_.session) / 10;
  alarm_.Set(loss_ != Loss::kNone ? times.kill : std::min({times.term, times.kill, next_check}));
}

void Supervisor::TrackPauses(BootClock::time_point now) {
  const BootClock::duration gap = now - std::exchange(last_check_, now);
  if (gap >= OutageWindow(lock_.session) / 4) {
    pause_ = Pause{.end = now, .length = gap};
  } else if (pause_.has_value() && hold_->session.validity().last_answer >= pause_->end) {
    pause_.reset();
  }
}

StopTimes Supervisor::CurrentStopTimes() {
  const SessionValidity session = hold_->session.validity();
  const BootClock::time_point deadline = hold_->lock.safe_until();
  if (!hold_->lock.held()) return {};  // Both are overdue.
  StopTimes outage = ComputeStopTimes(session.last_answer, session.safe_until);
  if (pause_.has_value()) outage = AfterPause(outage, pause_->end);
  if (lock_.acquire.max_hold.count() == 0) return outage;
  // max_hold_end_ starts as an estimate. The lock's deadline is the earlier of the session's
  // deadline and the end of --max-hold, so it reveals the exact end only once that comes first.
  // Until then, the alarm rings before the session's deadline anyway.
  if (deadline < session.safe_until) max_hold_end_ = deadline;
  const StopTimes max_hold = MaxHoldTimes();
  return {std::min(outage.term, max_hold.term), std::min(outage.kill, max_hold.kill)};
}

StopTimes Supervisor::MaxHoldTimes() const {
  // If the cluster's last reply is older than `oldest`, the outage stops the command before
  // --max-hold does. Clamping the time keeps such a stop from being blamed on --max-hold.
  const BootClock::time_point oldest = max_hold_end_ - OutageWindow(lock_.session);
  const BootClock::time_point last_answer = std::max(hold_->session.validity().last_answer, oldest);
  return MaxHoldStopTimes(last_answer, max_hold_end_, lock_.acquire.max_hold, lock_.kill_after);
}

Supervisor::Loss Supervisor::CauseOfLoss(BootClock::time_point now) const {
  if (lock_.acquire.max_hold.count() > 0 && now >= MaxHoldTimes().term) return Loss::kMaxHold;
  const SessionValidity session = hold_->session.validity();
  const BootClock::duration window = OutageWindow(lock_.session);
  if (!hold_->lock.held() && now - session.last_answer < window / 2) return Loss::kRevoked;
  return pause_.has_value() && pause_->end == now ? Loss::kPause : Loss::kOutage;
}

void Supervisor::SignalCommand(int signal) {
  const int error = child_->Signal(signal);
  if (error == EPERM && !draining_.has_value()) {
    WarnOfOtherUser(
        absl::StrCat("cannot send ", sys::SignalName(signal), " to ", lock_.command.front()));
  }
}

void Supervisor::WarnOfOtherUser(const std::string& problem) {
  if (std::exchange(has_warned_of_other_user_, true)) return;
  PrintMessage(absl::StrCat(problem,
                            ", which runs as another user and will continue without the lock. To "
                            "let lockctl stop it, run lockctl itself as that user, for example "
                            "with sudo -E"));
}

void Supervisor::OnChildChanged() {
  Child::ReapAll(child_);
  if (!child_.has_value()) return;
  const std::optional<Child::End> end = child_->end();
  const bool is_in_danger = loss_ != Loss::kNone || !hold_->lock.held();
  if (end.has_value() && (end->stops_job || is_in_danger)) child_->TerminateOtherGroups();
  if (end.has_value() && !draining_.has_value() && (end->was_interrupted || is_in_danger)) {
    StartDraining();
  }
  if (end.has_value() && !MustWaitForJob()) {
    Finish(*end);
    return;
  }
  // An empty group must not keep the terminal, because Ctrl-C would reach no process.
  if (child_->group() == 0 && job_.OnCommandEnded()) had_terminal_ = true;
  const int stopped_by = child_->TakeStop();
  if (stopped_by != 0 && child_->group() != 0) job_.OnCommandStopped(stopped_by);
}

void Supervisor::StartDraining() {
  const BootClock::time_point now = BootClock::now();
  draining_ = Draining{.notice_at = now + kJobNoticeDelay};
  if (!first_term_.has_value()) first_term_ = now;  // --kill-after also follows other signals.
  SignalCommand(SIGCONT);  // A signal from the terminal is still pending in stopped processes.
  EnforceDeadlines();
  PollJob();
}

void Supervisor::PollJob() {
  job_poll_.expires_after(kJobPollInterval);
  job_poll_.async_wait([this](const boost::system::error_code& error) {
    if (error || !draining_.has_value()) return;
    PollJob();
    EnforceDeadlines();  // Repeats a KILL that a new process has escaped.
    OnChildChanged();
  });
}

bool Supervisor::MustWaitForJob() {
  if (!draining_.has_value() || child_->has_job_ended()) return false;
  const std::string& command = lock_.command.front();
  if (loss_ != Loss::kNone && draining_->was_killed && child_->HasOnlyOtherUsers()) {
    WarnOfOtherUser(absl::StrCat("cannot kill what ", command, " has started"));
    return false;
  }
  if (BootClock::now() >= draining_->notice_at) {
    draining_->notice_at = BootClock::time_point::max();
    PrintMessage(absl::StrCat(command, " has ended; keeping ", ShownNames(lock_.claims),
                              " until all that it has started has ended too (to force that: "
                              "kill -KILL ",
                              absl::StrJoin(child_->Recipients(), " "), ")"));
  }
  return true;
}

void Supervisor::Finish(const Child::End& end) {
  child_.reset();
  draining_.reset();
  alarm_.Stop();
  on_lost_.reset();
  if (loss_ == Loss::kNone && !hold_->lock.held()) loss_ = CauseOfLoss(BootClock::now());
  const Outcome outcome{.end = end,
                        .loss = loss_,
                        .was_told_to_end = was_told_to_end_,
                        .had_terminal = job_.OnCommandEnded() || had_terminal_};
  ReportEnd(end);
  done_(outcome);
}

std::string Supervisor::DescribeLoss() const {
  if (loss_ == Loss::kPause) return PauseAdvice(lock_.session, pause_->length);
  if (loss_ == Loss::kOutage) return OutageAdvice(lock_.session);
  if (loss_ == Loss::kRevoked) return std::string(hold_->lock.ToStatus().message());
  return absl::StrCat("the hold is limited by --max-hold ",
                      FormatDurationMs(lock_.acquire.max_hold.count()));
}

void Supervisor::ReportEnd(const Child::End& end) const {
  const std::string subject =
      absl::StrCat(ShownNames(lock_.claims), " (token ", hold_->lock.token(), ")");
  if (loss_ != Loss::kNone) {
    PrintMessage(
        hold_->lock.held()
            ? absl::StrCat("stopped the command because ", subject,
                           " was about to be lost: ", DescribeLoss())
            : absl::StrCat("lost ", subject, " before the command had ended: ", DescribeLoss()));
  } else if (end.exec_error != 0) {
    const std::string& program = lock_.command.front();
    const bool lacks_interpreter = end.exec_error == ENOENT &&
                                   program.find('/') != std::string::npos &&
                                   access(program.c_str(), F_OK) == 0;
    PrintMessage(absl::StrCat(
        "cannot run ", program, ": ",
        lacks_interpreter
            ? "its interpreter was not found; check the #! line, also for Windows line endings"
            : std::strerror(end.exec_error)));
  }
}

}  // namespace lockd::lockctl
