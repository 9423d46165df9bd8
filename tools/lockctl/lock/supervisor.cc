#include "tools/lockctl/lock/supervisor.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/environment.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/stop_advice.h"

namespace lockd::lockctl {
namespace {

// While draining, lockctl checks this often what is left of the job.
constexpr std::chrono::milliseconds kJobPollInterval{100};
constexpr std::chrono::milliseconds kJobNoticeDelay{1'000};
// After the command's end, processes that handle INT, QUIT or HUP have this long until TERM.
constexpr std::chrono::milliseconds kCleanUpTime{10'000};
constexpr std::chrono::milliseconds kFreezePollInterval{20};

// Returns the names and values of the variables that describe the lock to its command.
std::vector<std::pair<std::string, std::string>> CommandEnvironment(const LockArguments& lock,
                                                                    const Hold& hold) {
  const std::vector<std::string> names = EscapedNames(lock.claims);
  const std::string& first = lock.claims.front().name;
  const bool fits_in_variable = first.find('\0') == std::string::npos;
  std::vector<std::pair<std::string, std::string>> variables = {
      {kEnvLock, names.front()},
      {kEnvLockText, fits_in_variable ? first : ""},
      {kEnvLocks, absl::StrJoin(names, "\n")},
      {kEnvToken, absl::StrCat(hold.lock.token())},
      {kEnvFenceFloor, absl::StrCat(hold.lock.fence_floor())},
      {kEnvActor, ShowHolds(HoldsAround(), hold.lock.id())},
      {kEnvPrevious, std::string(ToString(hold.lock.previous()))},
      {kEnvSession, absl::StrCat(hold.session.id())}};
  if (lock.period.has_value()) variables.emplace_back(kEnvPeriod, EscapeName(lock.period->key));
  return variables;
}

}  // namespace

Supervisor::Supervisor(boost::asio::io_context& context, const LockArguments& lock, JobControl& job,
                       const sigset_t& command_mask, std::function<void()> thawed, Done done)
    : lock_(lock),
      job_(job),
      command_mask_(command_mask),
      thawed_(std::move(thawed)),
      done_(std::move(done)),
      alarm_(context, [this] { EnforceDeadlines(); }),
      job_poll_(context) {}

absl::Status Supervisor::Start(const Hold& hold, DeathReport report) {
  last_check_ = BootClock::now();  // A pause can begin before Child::Start returns.
  hold_ = &hold;
  max_hold_end_ = hold.granted_at + lock_.acquire.max_hold;
  pause_.reset();
  absl::StatusOr<Child> child =
      Child::Start(lock_.command, CommandEnvironment(lock_, hold), job_.has_terminal(),
                   job_.TerminalForCommand(), command_mask_, std::move(report),
                   GuardTime(CurrentStopTimes().kill));
  if (!child.ok()) return child.status();
  child_.emplace(*std::move(child));
  loss_ = Loss::kNone;
  was_told_to_end_ = false;
  had_terminal_ = false;
  first_term_.reset();
  why_killed_frozen_.clear();
  job_.OnCommandStarted(child_->group());
  EnforceDeadlines();
  // An operator can revoke the lock at any time. The next holder gets it when lockctl closes the
  // session, which it does after the job has ended.
  on_lost_.emplace(hold.lock.lost(), [this] { EnforceDeadlines(); });
  return absl::OkStatus();
}

void Supervisor::Forward(int signal) {
  if (is_frozen()) KillFrozen(Loss::kOutage, absl::StrCat("lockctl got ", sys::SignalName(signal)));
  SignalCommand(signal, Child::Reach::kOwnSession);
  // SIGHUP does not count, because many programs only reload their settings.
  if (signal == SIGTERM || signal == SIGINT || signal == SIGQUIT) was_told_to_end_ = true;
  if (signal == SIGTERM && !first_term_.has_value()) first_term_ = BootClock::now();
  EnforceDeadlines();
}

// A renewal of the session can only postpone the stop times, so this function does not have to run
// after each one. The alarm rings at the old time, and is then set again.
void Supervisor::EnforceDeadlines() {
  may_check_at_ = BootClock::time_point::max();
  if (!child_.has_value()) return;
  const BootClock::time_point now = BootClock::now();
  if (loss_ == Loss::kNone) TrackPauses(now);
  if (is_frozen()) {
    CheckFreeze(now);
    return;
  }
  StopTimes times = CurrentStopTimes();
  if (now < times.kill) child_->SetDeadline(GuardTime(times.kill));
  if (now >= times.term && loss_ == Loss::kNone) {
    const Loss cause = CauseOfLoss(now);
    if (Freeze(now, cause)) return;
    loss_ = cause;
    if (!first_term_.has_value()) first_term_ = now;
    SignalCommand(SIGTERM);
  }
  if (!why_killed_frozen_.empty()) times.kill = now;
  if (first_term_.has_value() && lock_.kill_after.count() > 0) {
    times.kill = std::min(times.kill, *first_term_ + lock_.kill_after);
  }
  if (draining_.has_value() && loss_ != Loss::kNone) {
    // Even if the cluster recovers, leftover processes must not keep the lock for ever.
    times.kill = draining_->kill_at = std::min(draining_->kill_at, times.kill);
  }
  if (now >= times.kill) {
    // After a loss or a KILL of the command itself, the exit status shows that work was cut off.
    const bool must_report = draining_.has_value() && !std::exchange(draining_->was_killed, true) &&
                             loss_ == Loss::kNone && child_->end()->killed_by != SIGKILL &&
                             !child_->has_job_ended();
    SignalCommand(SIGKILL);
    if (must_report) {
      draining_->has_killed_rest = true;
      PrintWithoutWaiting(absl::StrCat("sent KILL to the processes that ", lock_.command.front(),
                                       " has left behind, because --kill-after has passed"));
    }
    return;
  }
  const BootClock::time_point next_check = now + OutageWindow(lock_.session) / 10;
  const BootClock::time_point next_step =
      loss_ != Loss::kNone ? times.kill : std::min(times.term, times.kill);
  if (loss_ != Loss::kNone || next_check >= next_step) return alarm_.Set(next_step);
  alarm_.SetRoughly(next_check);
  may_check_at_ = now + (next_check - now) / 3;
}

void Supervisor::TrackPauses(BootClock::time_point now) {
  const BootClock::duration gap = now - std::exchange(last_check_, now);
  if (gap >= OutageWindow(lock_.session) / 4) {
    pause_ = Pause{.end = now, .length = gap};
  } else if (pause_.has_value() && hold_->validity().last_answer >= pause_->end) {
    pause_.reset();
  }
}

bool Supervisor::Freeze(BootClock::time_point now, Loss cause) {
  const bool is_outage = hold_->lock.held() && (cause == Loss::kOutage || cause == Loss::kPause);
  child_->ReadReports();
  const bool is_ending = was_told_to_end_ || child_->is_overdue() || child_->end().has_value();
  if (lock_.pause.count() == 0 || !is_outage || is_ending) return false;
  // After a pause of lockctl itself, the time for KILL may be over before a process can have stopped.
  const BootClock::time_point kill_at =
      std::max(CurrentStopTimes().kill, now + 10 * kFreezePollInterval);
  absl::StatusOr<Freezer> freezer = child_->Freeze(now + (kill_at - now) / 2);
  if (!freezer.ok()) {
    PrintWithoutWaiting(
        absl::StrCat("cannot freeze the command, because ", freezer.status().message()));
    return false;
  }
  child_->SetDeadline(BootClock::time_point::max());
  job_.BeforeFreeze();
  freeze_ = Frozen{*std::move(freezer), now, kill_at, hold_->validity().safe_until};
  alarm_.Set(now);
  if (!lock_.quiet) {
    PrintWithoutWaiting(absl::StrCat("froze the command for up to ",
                                     FormatDurationMs(lock_.pause.count()),
                                     ", until the cluster confirms ", ShownNames(lock_.claims)));
  }
  return true;
}

void Supervisor::CheckFreeze(BootClock::time_point now) {
  const SessionValidity session = hold_->validity();
  const bool is_renewed = session.safe_until > freeze_->safe_until &&
                          now < ComputeStopTimes(session.last_answer, session.safe_until).term;
  const absl::Status is_still = freeze_->freezer.Check(/*must_rest=*/now >= freeze_->kill_at);
  if (!is_still.ok()) {
    KillFrozen(Loss::kOutage, std::string(is_still.message()));
  } else if (now >= freeze_->since + lock_.pause) {
    KillFrozen(Loss::kOutage, absl::StrCat("the cluster did not reply within --pause ",
                                           FormatDurationMs(lock_.pause.count())));
  } else if (!hold_->lock.held() || (is_renewed && now >= CurrentStopTimes().term)) {
    loss_ = CauseOfLoss(now);
    const bool is_gone = loss_ == Loss::kOutage || loss_ == Loss::kPause;
    KillFrozen(loss_, is_gone ? "the session has ended" : DescribeLoss());
  } else if (is_renewed) {
    child_->SetDeadline(GuardTime(CurrentStopTimes().kill));
    job_.BeforeThaw();
    std::exchange(freeze_, std::nullopt)->freezer.Thaw();
    if (!lock_.quiet) {
      PrintWithoutWaiting("the cluster has confirmed the lock; the command continues");
    }
    thawed_();
  }
  alarm_.Set(is_frozen() ? now + kFreezePollInterval : now);
  // The command may have ended just before the freeze.
  if (!is_frozen()) boost::asio::post(job_poll_.get_executor(), [this] { OnChildChanged(); });
}

void Supervisor::KillFrozen(Loss loss, std::string why) {
  std::exchange(freeze_, std::nullopt)->freezer.Kill();
  SignalCommand(SIGKILL);
  loss_ = loss;
  why_killed_frozen_ = std::move(why);
}

StopTimes Supervisor::CurrentStopTimes() {
  const SessionValidity session = hold_->validity();
  const BootClock::time_point deadline = hold_->lock.safe_until();
  if (!hold_->lock.held()) return {};  // Both are overdue.
  StopTimes outage = ComputeStopTimes(session.last_answer, session.safe_until);
  if (pause_.has_value()) outage = AfterPause(outage, pause_->end);
  if (lock_.acquire.max_hold.count() == 0) return outage;
  // max_hold_end_ starts as an estimate. The lock's deadline is the earlier of the session's
  // deadline and the end of --max-hold, so it reveals the exact end only once that comes first.
  // Until then, the alarm rings before the session's deadline anyway.
  if (deadline < hold_->session.validity().safe_until) max_hold_end_ = deadline;
  const StopTimes max_hold = MaxHoldTimes();
  return {std::min(outage.term, max_hold.term), std::min(outage.kill, max_hold.kill)};
}

StopTimes Supervisor::MaxHoldTimes() const {
  // If the cluster's last reply is older than `oldest`, the outage stops the command before
  // --max-hold does. Clamping the time keeps such a stop from being blamed on --max-hold.
  const BootClock::time_point oldest = max_hold_end_ - OutageWindow(lock_.session);
  const BootClock::time_point last_answer = std::max(hold_->validity().last_answer, oldest);
  return MaxHoldStopTimes(last_answer, max_hold_end_, lock_.acquire.max_hold, lock_.kill_after);
}

BootClock::time_point Supervisor::GuardTime(BootClock::time_point kill) const {
  const BootClock::time_point end =
      std::min(hold_->validity().safe_until, hold_->lock.safe_until());
  return std::min(kill + (end - kill) / 2, end);
}

Supervisor::Loss Supervisor::CauseOfLoss(BootClock::time_point now) const {
  if (lock_.acquire.max_hold.count() > 0 && now >= MaxHoldTimes().term) return Loss::kMaxHold;
  const SessionValidity session = hold_->validity();
  const BootClock::duration window = OutageWindow(lock_.session);
  if (!hold_->lock.held() && now - session.last_answer < window / 2) return Loss::kRevoked;
  return pause_.has_value() && pause_->end == now ? Loss::kPause : Loss::kOutage;
}

void Supervisor::SignalCommand(int signal, Child::Reach reach) {
  const int error = child_->Signal(signal, reach);
  if (error == EPERM && !draining_.has_value()) {
    WarnOfOtherUser(
        absl::StrCat("cannot send ", sys::SignalName(signal), " to ", lock_.command.front()));
  }
}

void Supervisor::WarnOfOtherUser(const std::string& problem) {
  if (std::exchange(has_warned_of_other_user_, true)) return;
  PrintWithoutWaiting(
      absl::StrCat(problem,
                   ", which runs as another user and will continue without the lock. To "
                   "let lockctl stop it, run lockctl itself as that user, for example "
                   "with sudo -E"));
}

void Supervisor::OnChildChanged() {
  Child::ReapAll(child_);
  if (!child_.has_value()) return;
  const std::optional<Child::End> end = child_->end();
  if (child_->has_job_ended() || child_->is_overdue()) freeze_.reset();
  if (child_->is_overdue() && loss_ == Loss::kNone) {
    const BootClock::time_point now = BootClock::now();
    TrackPauses(now);
    loss_ = CauseOfLoss(now);
    if (loss_ == Loss::kOutage && pause_.has_value()) loss_ = Loss::kPause;
  }
  if (is_frozen()) {
    // The rest of an interrupted job cannot clean up. A regular end waits for the thaw.
    if (!end.has_value() || end->killed_by == 0) return;
    KillFrozen(Loss::kOutage, absl::StrCat("it got ", sys::SignalName(end->killed_by)));
  }
  const bool is_in_danger = loss_ != Loss::kNone || !hold_->is_safe();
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
  draining_ = Draining{.notice_at = now + kJobNoticeDelay, .term_at = now + kCleanUpTime};
  TerminateRest(/*spares_handlers=*/true);
  if (!first_term_.has_value()) first_term_ = now;  // --kill-after also follows other signals.
  SignalCommand(SIGCONT);  // A signal from the terminal is still pending in stopped processes.
  EnforceDeadlines();
  PollJob();
}

void Supervisor::TerminateRest(bool spares_handlers) {
  constexpr size_t kShownMax = 10;  // A long message could block on a pipe.
  std::vector<std::string> shown;
  for (const sys::ProcessEntry& process : child_->TerminateRest(spares_handlers)) {
    if (shown.size() == kShownMax) {
      shown.emplace_back("and more");
      break;
    }
    shown.push_back(absl::StrCat(process.pid, " (", EscapeName(process.name), ")"));
  }
  if (shown.empty()) return;
  PrintWithoutWaiting(absl::StrCat("sent TERM to the processes that ", lock_.command.front(),
                                   " has left behind: ", absl::StrJoin(shown, ", ")));
}

void Supervisor::PollJob() {
  job_poll_.expires_after(kJobPollInterval);
  job_poll_.async_wait([this](const boost::system::error_code& error) {
    if (error || !draining_.has_value()) return;
    PollJob();
    if (BootClock::now() >= draining_->term_at) {
      draining_->term_at = BootClock::time_point::max();
      TerminateRest(/*spares_handlers=*/false);
    }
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
    PrintWithoutWaiting(absl::StrCat(command, " has ended; keeping ", ShownNames(lock_.claims),
                                     " until all that it has started has ended too (to force that: "
                                     "kill -KILL ",
                                     absl::StrJoin(child_->Recipients(), " "), ")"));
  }
  return true;
}

void Supervisor::Finish(const Child::End& end) {
  const bool has_survivors = draining_.has_value() && !child_->has_job_ended();
  const bool has_killed_rest = draining_.has_value() && draining_->has_killed_rest;
  child_.reset();
  draining_.reset();
  alarm_.Stop();
  on_lost_.reset();
  if (loss_ == Loss::kNone && !hold_->is_safe()) loss_ = CauseOfLoss(BootClock::now());
  const Outcome outcome{.end = end,
                        .loss = loss_,
                        .was_told_to_end = was_told_to_end_,
                        .had_terminal = job_.OnCommandEnded() || had_terminal_,
                        .has_survivors = has_survivors,
                        .has_killed_rest = has_killed_rest};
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
  if (!why_killed_frozen_.empty()) {
    PrintMessage(absl::StrCat("killed the frozen command of ", subject, ": ", why_killed_frozen_));
  } else if (loss_ != Loss::kNone) {
    PrintMessage(
        hold_->is_safe()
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
