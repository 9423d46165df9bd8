#include "tools/lockctl/lock/lock_run.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <functional>
#include <iostream>
#include <nlohmann/json.hpp>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/session.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/boot_alarm.h"
#include "tools/lockctl/lock/child.h"
#include "tools/lockctl/lock/descriptors.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/interrupt.h"
#include "tools/lockctl/lock/job.h"
#include "tools/lockctl/lock/process_group.h"
#include "tools/lockctl/lock/signals.h"
#include "tools/lockctl/lock/stop_times.h"
#include "tools/lockctl/lock/wait_report.h"

namespace lockd::lockctl {
namespace {

namespace asio = boost::asio;
using std::chrono::milliseconds;

// Processes that are not children of lockctl end without a SIGCHLD, so their group is polled.
constexpr milliseconds kGroupPollInterval{100};
constexpr milliseconds kGroupNoticeDelay{1'000};

std::vector<std::string> EscapedNames(const std::vector<Claim>& claims) {
  std::vector<std::string> names;
  names.reserve(claims.size());
  for (const Claim& claim : claims) names.push_back(EscapeName(claim.name));
  return names;
}

// One run, from the session to the exit status:
//
//   open session ─► acquire ─► start the command ─► watch ─► command ends ─► close session
//        ▲              │                             │
//        ├── lost ──────┘ nothing was held: back      │
//        │                into the queue              │
//        └── lost, with --again: the command is ──────┘
//            stopped first
//
// A signal before the command has started gives up; after it, it is passed on. If the command
// was interrupted, the lock is kept until its process group is empty ("draining").
class LockRun {
 public:
  // `job`: none without a terminal.
  LockRun(const Arguments& arguments, const LockArguments& lock, const TakenSignals& signals,
          std::optional<Job> job);

  int Run();
  // After that.
  [[nodiscard]] const Interrupt& interrupt() const { return interrupt_; }

 private:
  void OnSignal(int signal);
  // Of the terminal and the shell. False: it is another one.
  bool OnJobSignal(int signal);
  void ContinueAgain();
  [[nodiscard]] pid_t CommandGroup() const { return child_.has_value() ? child_->group() : 0; }
  void OpenSession();
  void OnOpened(absl::StatusOr<Session> opened);
  // False: there is no time left to wait.
  bool WaitAgain();
  bool HasTimeLeft();  // ... of --wait; sets what is left
  void Acquire();
  void OnAcquired(AcquireResult result);
  // Leaves without the lock, and says who holds it.
  void GiveUp(AcquireStatus why);
  void StartCommand();
  // What to do about the lock now, and when to look again.
  void Watch();
  void SignalCommand(int signal);
  // Once: the rest of the sentence is the same.
  void ComplainOfOtherUser(const std::string& trouble);
  void OnChildChanged();
  void StartDraining();
  void PollGroup();
  // Whether any process is left that the release of the lock has to wait for.
  [[nodiscard]] bool MustWaitForGroup();
  int ExitStatusOf(const Child::End& end);
  // After a loss.
  [[nodiscard]] bool RunsAgain() const;
  void RunAgain();
  // Leaves without the lock, or after it has run the command again.
  void Finish(int exit_status);
  // Releases the lock, and leaves.
  void CloseSession();
  void Leave(int exit_status);

  // "a", "a, b", "a, b and 3 more"
  [[nodiscard]] std::string ShownNames() const;
  static void Complain(const std::string& message) { std::cerr << "lockctl: " << message << '\n'; }

  const Arguments& arguments_;
  const LockArguments& lock_arguments_;
  const sigset_t command_mask_;
  std::optional<Job> job_;
  asio::io_context context_{1};
  Client client_;
  SignalReader signals_;
  WaitReport wait_report_;
  asio::cancellation_signal cancel_acquire_;
  BootAlarm alarm_;
  asio::steady_timer continue_again_;
  asio::steady_timer group_poll_{context_};

  Session session_;
  AcquireOptions acquire_ = lock_arguments_.acquire;  // `wait`: what is left of it
  std::optional<BootClock::time_point> waits_since_;
  DistributedLock lock_;
  std::optional<Child> child_;
  std::optional<std::stop_callback<std::function<void()>>> on_lost_;  // while the command runs
  Interrupt interrupt_;
  int interrupted_by_ = 0;  // signal before the command was started
  // The shell has stopped the job before the command was started: a grant waits for `fg` or `bg`.
  bool is_suspended_ = false;
  bool starts_when_continued_ = false;
  bool is_finishing_ = false;
  bool was_stopped_ = false;  // the command got TERM or KILL because of the lock
  bool was_lost_ = false;     // the lock, or the command was stopped before it could be
  bool was_used_ = false;     // the command has run
  bool is_other_user_told_ = false;
  bool was_told_to_end_ = false;  // by a signal that the command got
  std::optional<BootClock::time_point> first_term_;
  // The command has ended, but its process group may not have.
  struct Draining {
    BootClock::time_point notice_at;
    BootClock::time_point kill_at = BootClock::time_point::max();
    bool was_killed = false;
  };
  std::optional<Draining> draining_;
  int exit_status_ = kExitFailure;
};

LockRun::LockRun(const Arguments& arguments, const LockArguments& lock, const TakenSignals& signals,
                 std::optional<Job> job)
    : arguments_(arguments),
      lock_arguments_(lock),
      command_mask_(signals.mask_at_start),
      job_(job),
      client_(context_, arguments.client),
      signals_(context_, signals, [this](int signal) { OnSignal(signal); }),
      wait_report_(context_, client_, lock.claims,
                   lock.verbose || (isatty(STDERR_FILENO) == 1 && !arguments.json)),
      alarm_(context_, [this] { Watch(); }),
      continue_again_(context_) {}

std::string LockRun::ShownNames() const {
  constexpr size_t kShown = 2;
  std::vector<std::string> names = EscapedNames(lock_arguments_.claims);
  const size_t others = names.size() - std::min(names.size(), kShown);
  names.resize(names.size() - others);
  return absl::StrCat(absl::StrJoin(names, ", "),
                      others > 0 ? absl::StrCat(" and ", others, " more") : "");
}

int LockRun::Run() {
  OpenSession();
  context_.run();
  return exit_status_;
}

// ---- Before the command

void LockRun::OpenSession() {
  SessionOptions options = lock_arguments_.session;
  options.operation_timeout = arguments_.read.timeout;
  client_.OpenSession(options,
                      [this](absl::StatusOr<Session> opened) { OnOpened(std::move(opened)); });
}

void LockRun::OnOpened(absl::StatusOr<Session> opened) {
  // Who has waited before waits on, however long the cluster is away.
  const bool waits = waits_since_.has_value() && interrupted_by_ == 0;
  if (waits && absl::IsUnavailable(opened.status()) && HasTimeLeft()) {
    OpenSession();
    return;
  }
  if (!opened.ok()) {
    Complain(absl::StrCat("cannot lock ", ShownNames(), ": ",
                          EscapeName(std::string(opened.status().message()))));
    Leave(absl::IsPermissionDenied(opened.status()) ? kExitRefused : kExitFailure);
    return;
  }
  session_ = *std::move(opened);
  if (!waits_since_.has_value()) waits_since_ = BootClock::now();
  Acquire();
}

void LockRun::Acquire() {
  LockRequest request{.claims = lock_arguments_.claims,
                      .options = acquire_,
                      .value = lock_arguments_.value,
                      .waited_for_by = HoldsAround()};
  request.on_deadlock = [this](const std::string& circle) {
    if (!wait_report_.is_locked_around()) {
      Complain(absl::StrCat(ShownNames(), " may never be free: ", circle));
    }
  };
  session_.Acquire(std::move(request), asio::bind_cancellation_slot(cancel_acquire_.slot(),
                                                                    [this](AcquireResult result) {
                                                                      OnAcquired(std::move(result));
                                                                    }));
  wait_report_.Begin(session_.id());
}

bool LockRun::HasTimeLeft() {
  if (lock_arguments_.acquire.wait == kWaitWithoutLimit) return true;
  const auto waited = std::chrono::ceil<milliseconds>(BootClock::now() - *waits_since_);
  acquire_.wait = lock_arguments_.acquire.wait - waited;
  return acquire_.wait > milliseconds(0);
}

// This machine slept, or was cut off, for longer than a session lives.
bool LockRun::WaitAgain() {
  if (!HasTimeLeft()) return false;
  Complain(absl::StrCat("lost the place in the queue for ", ShownNames(), ": waiting again"));
  session_ = {};
  OpenSession();
  return true;
}

void LockRun::OnAcquired(AcquireResult result) {
  wait_report_.End();
  if (interrupted_by_ != 0) {
    lock_ = std::move(result.lock);  // the grant may have come just before the signal
    Finish(kExitSignalBase + interrupted_by_);
    return;
  }
  if (result.status == AcquireStatus::kSessionLost && lock_arguments_.acquire.wait != kTry) {
    if (WaitAgain()) return;
    result.status = AcquireStatus::kTimedOut;
  }
  switch (result.status) {
    case AcquireStatus::kGranted:
      lock_ = std::move(result.lock);
      StartCommand();
      return;
    case AcquireStatus::kBusy:
    case AcquireStatus::kTimedOut:
      GiveUp(result.status);
      return;
    case AcquireStatus::kDeadlock:
      Complain(absl::StrCat("cannot lock ", ShownNames(), ": ", result.ToStatus().message()));
      Finish(kExitDeadlock);
      return;
    case AcquireStatus::kCancelled:
    case AcquireStatus::kUnavailable:
    case AcquireStatus::kSessionLost:
    case AcquireStatus::kLimit:
    case AcquireStatus::kInvalid:
    case AcquireStatus::kDenied:
      Complain(absl::StrCat("cannot lock ", ShownNames(), ": ",
                            EscapeName(std::string(result.ToStatus().message()))));
      Finish(result.status == AcquireStatus::kInvalid || result.status == AcquireStatus::kDenied
                 ? kExitRefused
                 : kExitFailure);
      return;
  }
}

void LockRun::GiveUp(AcquireStatus why) {
  // A signal does not wait for the answer.
  is_finishing_ = true;
  exit_status_ = kExitNotAcquired;
  wait_report_.Describe([this, why](const std::string& name, const std::string& holder) {
    const bool has_several = lock_arguments_.claims.size() > 1;
    const std::string reason = absl::StrCat(name, " is ", holder);
    if (why == AcquireStatus::kTimedOut) {
      Complain(absl::StrCat(ShownNames(), has_several ? " were" : " was", " not acquired within ",
                            FormatDurationMs(lock_arguments_.acquire.wait.count()), ": ",
                            has_several ? reason : holder));
    } else {
      Complain(has_several ? absl::StrCat("none of ", ShownNames(), " was acquired: ", reason)
                           : reason);
    }
    Finish(kExitNotAcquired);
  });
}

void LockRun::StartCommand() {
  starts_when_continued_ = is_suspended_;
  if (is_suspended_) return;
  if (!lock_.held()) {
    Complain(absl::StrCat("lost ", ShownNames(), " (token ", lock_.token(),
                          ") before the command was started"));
    was_lost_ = true;
    Finish(kExitLockLost);
    return;
  }
  const std::vector<std::string> names = EscapedNames(lock_arguments_.claims);
  if (arguments_.json) {
    const nlohmann::ordered_json granted = {{"lock_id", names.front()},
                                            {"token", absl::StrCat(lock_.token())},
                                            {"session_id", absl::StrCat(session_.id())},
                                            {"lock_ids", names}};
    std::cerr << granted.dump() << '\n';
  }
  absl::StatusOr<Child> child = Child::Start(
      lock_arguments_.command,
      {{"LOCKD_LOCK", names.front()},
       {"LOCKD_LOCKS", absl::StrJoin(names, "\n")},
       {"LOCKD_TOKEN", absl::StrCat(lock_.token())},
       {"LOCKD_FENCE_FLOOR", absl::StrCat(lock_.fence_floor())},
       {"LOCKD_ACTOR", ShowHolds(HoldsAround(), lock_.id())},
       {"LOCKD_PREVIOUS", std::string(ToString(lock_.previous()))},
       {"LOCKD_SESSION", absl::StrCat(session_.id())}},
      job_.has_value(), job_.has_value() ? job_->TerminalForCommand() : -1, command_mask_);
  if (!child.ok()) {
    Complain(std::string(child.status().message()));
    Finish(kExitFailure);
    return;
  }
  child_.emplace(*std::move(child));
  Watch();
  // An operator can take the lock away at any time. The next one gets it as soon as this client has
  // confirmed the loss, which it does after this call.
  on_lost_.emplace(lock_.lost(), [this] { Watch(); });
}

// ---- While the command runs

// Answers only postpone what is due, so that nothing is missed by looking again only then.
void LockRun::Watch() {
  if (!child_.has_value()) return;
  const BootClock::time_point now = BootClock::now();
  const BootClock::time_point deadline = lock_.safe_until();  // long ago when it is lost
  StopTimes times = ComputeStopTimes(session_.validity().last_answer, deadline);
  if (now >= times.term && !was_stopped_) {
    was_stopped_ = true;
    if (!first_term_.has_value()) first_term_ = now;
    SignalCommand(SIGTERM);
  }
  if (first_term_.has_value() && lock_arguments_.kill_after > milliseconds(0)) {
    times.kill = std::min(times.kill, *first_term_ + lock_arguments_.kill_after);
  }
  if (draining_.has_value() && was_stopped_) {
    // Even if the cluster recovers, leftover processes must not keep the lock for ever.
    times.kill = draining_->kill_at = std::min(draining_->kill_at, times.kill);
  }
  if (now >= times.kill) {
    if (draining_.has_value()) draining_->was_killed = true;
    SignalCommand(SIGKILL);  // its end is told by SIGCHLD
    return;
  }
  alarm_.Set(was_stopped_ ? times.kill : std::min(times.term, times.kill));
}

void LockRun::SignalCommand(int signal) {
  const int error = child_->Signal(signal);
  if (error == EPERM && !draining_.has_value()) {
    ComplainOfOtherUser(absl::StrCat("cannot send ", sigabbrev_np(signal), " to ",
                                     lock_arguments_.command.front()));
  }
}

void LockRun::ComplainOfOtherUser(const std::string& trouble) {
  if (std::exchange(is_other_user_told_, true)) return;
  Complain(absl::StrCat(trouble,
                        ", which runs as another user: it goes on, also without the lock. lockctl "
                        "can stop it when it runs as that user, too: sudo lockctl lock ",
                        absl::StrJoin(EscapedNames(lock_arguments_.claims), " "), " -- CMD"));
}

bool LockRun::OnJobSignal(int signal) {
  if (signal == SIGCONT) {
    job_->OnContinued(CommandGroup());
    is_suspended_ = false;
    if (starts_when_continued_) StartCommand();
    return true;
  }
  if (signal != SIGTSTP && signal != SIGTTIN) return false;
  if (job_->OnStopSignal(CommandGroup(), signal)) {
    ContinueAgain();
  } else {
    is_suspended_ = !child_.has_value();
  }
  return true;
}

void LockRun::ContinueAgain() {
  continue_again_.expires_after(milliseconds(100));
  continue_again_.async_wait([this](const boost::system::error_code& error) {
    if (!error) job_->ContinueAgain(CommandGroup());
  });
}

void LockRun::OnSignal(int signal) {
  interrupt_.OnSignal(signal, child_.has_value());
  if (job_.has_value() && OnJobSignal(signal)) return;
  if (signal == SIGCHLD) {
    OnChildChanged();
  } else if (child_.has_value()) {
    SignalCommand(signal);
    // Others, such as SIGHUP, make many programs read their settings.
    was_told_to_end_ =
        was_told_to_end_ || signal == SIGTERM || signal == SIGINT || signal == SIGQUIT;
    if (signal == SIGTERM && !first_term_.has_value()) first_term_ = BootClock::now();
    Watch();
  } else if (!EndsByDefault(signal)) {
    return;  // the terminal has another size, for example
  } else if (is_finishing_) {
    Leave(exit_status_);  // no more waiting for the cluster
  } else if (starts_when_continued_) {
    Finish(kExitSignalBase + signal);
  } else if (interrupted_by_ != 0 || !session_) {
    Leave(kExitSignalBase + signal);  // again, or nothing was asked for yet
  } else {
    interrupted_by_ = signal;
    cancel_acquire_.emit(asio::cancellation_type::all);
  }
}

void LockRun::OnChildChanged() {
  Child::ReapAll(child_);
  if (!child_.has_value()) return;
  const pid_t group = child_->group();
  const std::optional<Child::End> end = child_->end();
  const bool is_in_danger = was_stopped_ || !lock_.held();
  if (end.has_value() && !draining_.has_value() && (end->was_interrupted || is_in_danger)) {
    StartDraining();
  }
  if (!end.has_value() || MustWaitForGroup()) {
    const int stopped_by = job_.has_value() ? child_->TakeStop() : 0;
    if (stopped_by != 0 && job_->OnCommandStopped(group, stopped_by)) ContinueAgain();
    return;
  }
  child_.reset();
  draining_.reset();
  const bool had_terminal = job_.has_value() && job_->OnCommandEnded(group);
  interrupt_.OnCommandEnded(end->killed_by, had_terminal);
  alarm_.Stop();
  on_lost_.reset();
  Finish(ExitStatusOf(*end));
}

void LockRun::StartDraining() {
  const BootClock::time_point now = BootClock::now();
  draining_ = Draining{.notice_at = now + kGroupNoticeDelay};
  if (!first_term_.has_value()) first_term_ = now;  // --kill-after also follows other signals.
  SignalCommand(SIGCONT);  // A signal from the terminal is still pending in stopped processes.
  Watch();
  PollGroup();
}

void LockRun::PollGroup() {
  group_poll_.expires_after(kGroupPollInterval);
  group_poll_.async_wait([this](const boost::system::error_code& error) {
    if (error || !draining_.has_value()) return;
    PollGroup();
    OnChildChanged();
  });
}

bool LockRun::MustWaitForGroup() {
  if (!draining_.has_value()) return false;
  const GroupState state = StateOfGroup(child_->group());
  if (state == GroupState::kEmpty) return false;
  const std::string& command = lock_arguments_.command.front();
  if (state == GroupState::kOnlyOtherUsers && was_stopped_ && draining_->was_killed) {
    ComplainOfOtherUser(absl::StrCat("cannot kill what ", command, " has started"));
    return false;
  }
  if (BootClock::now() >= draining_->notice_at) {
    draining_->notice_at = BootClock::time_point::max();
    Complain(absl::StrCat(command, " has ended; keeping ", ShownNames(),
                          " until the rest of its process group has ended too (to force that: "
                          "kill -KILL -",
                          child_->group(), ")"));
  }
  return true;
}

int LockRun::ExitStatusOf(const Child::End& end) {
  was_lost_ = !lock_.held() || was_stopped_;
  was_used_ = end.exec_error == 0;
  if (!lock_.held()) {
    Complain(
        absl::StrCat("lost ", ShownNames(), " (token ", lock_.token(),
                     ") before the command had ended: ", std::string(lock_.ToStatus().message())));
    return kExitLockLost;
  }
  if (was_stopped_) {
    Complain(absl::StrCat(ShownNames(), " (token ", lock_.token(),
                          ") was in danger of being lost: the command has been stopped"));
    return kExitLockLost;
  }
  if (end.exec_error != 0) {
    Complain(absl::StrCat("cannot run ", lock_arguments_.command.front(), ": ",
                          std::strerror(end.exec_error)));
  }
  return end.exit_status;
}

// ---- The end

bool LockRun::RunsAgain() const {
  return lock_arguments_.again && was_lost_ && !was_told_to_end_ && interrupt_.signal() == 0;
}

void LockRun::RunAgain() {
  Complain(absl::StrCat("waiting for ", ShownNames(), " again"));
  lock_ = {};
  session_ = {};  // closed in the background
  was_stopped_ = false;
  was_lost_ = false;
  first_term_.reset();
  acquire_ = lock_arguments_.acquire;
  waits_since_ = BootClock::now();
  OpenSession();
}

void LockRun::Finish(int exit_status) {
  if (RunsAgain()) {
    RunAgain();
    return;
  }
  is_finishing_ = true;
  starts_when_continued_ = false;
  exit_status_ = exit_status;
  if (was_lost_ && lock_arguments_.acquire.lock_delay > milliseconds(0)) {
    // A close would release the lock, and the delay is for what the command has sent before.
    Leave(exit_status);
    return;
  }
  if (!was_used_ && lock_.held() && lock_arguments_.acquire.at_least > milliseconds(0)) {
    // Nobody is kept from a job that nobody has done.
    lock_.ReleaseUnused([this](ReleaseStatus) { CloseSession(); });
  } else {
    CloseSession();
  }
}

void LockRun::CloseSession() {
  session_.Close([this](const absl::Status& closed) {
    if (!closed.ok()) {
      Complain(absl::StrCat(
          "the cluster has not confirmed the release of ", ShownNames(), ": it is free after ",
          FormatDurationMs(lock_arguments_.session.ttl.count()), " at the latest"));
    }
    Leave(exit_status_);
  });
}

void LockRun::Leave(int exit_status) {
  exit_status_ = exit_status;
  context_.stop();
}

}  // namespace

int RunLock(const Arguments& arguments, const LockArguments& lock) {
  const TakenSignals signals = TakenSignals::Take();
  const absl::StatusOr<std::optional<Job>> job = Job::Enter(signals);
  const absl::Status ready = job.ok() ? CheckDescriptors() : job.status();
  if (!ready.ok()) {
    std::cerr << "lockctl: " << ready.message() << '\n';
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
