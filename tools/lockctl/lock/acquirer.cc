#include "tools/lockctl/lock/acquirer.h"

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls/open_call.h"
#include "client/session/link/endpoint_errors.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/stop_times.h"

namespace lockd::lockctl {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kRetryPauseMin{100};
constexpr milliseconds kRetryPauseMax{2'000};
constexpr milliseconds kHealthPollInterval{20};
// No further open is started if less than this remains of --timeout.
constexpr milliseconds kOpenTimeMin{250};
// Until `lockctl acquire` has written its file, its death blocks the lock for only this long.
constexpr milliseconds kConfirmWithin{10'000};

int OpenFailureExitStatus(const absl::Status& status, const LockArguments& lock) {
  if (absl::IsPermissionDenied(status)) return kExitRefused;
  // Scripts retry a lease after kExitFailure. `lock` keeps that status for compatibility.
  const bool is_lease = lock.command.empty();
  return is_lease && absl::IsInvalidArgument(status) ? kExitUsage : kExitFailure;
}

}  // namespace

Acquirer::Acquirer(boost::asio::io_context& context, Client& client, const Arguments& arguments,
                   const LockArguments& lock, Done done)
    : client_(client),
      arguments_(arguments),
      lock_(lock),
      done_(std::move(done)),
      wait_report_(context, client, lock.claims, ReportsProgress(arguments, lock)),
      pause_(context),
      connect_deadline_(context) {
  if (lock.command.empty() && lock.session.ttl > kConfirmWithin) confirm_within_ = kConfirmWithin;
}

void Acquirer::Start() {
  const bool wait_covers_connecting =
      !arguments_.has_timeout && (lock_.again || lock_.acquire.wait != kWaitWithoutLimit);
  if (waits_since_.has_value() || wait_covers_connecting) waits_since_ = BootClock::now();
  timeout_at_ = BootClock::now() + arguments_.read.timeout;
  OpenSession();
}

std::optional<int> Acquirer::Cancel(int signal) {
  if (is_giving_up_) return lock_.conflict_exit_status;
  if (!hold_.session) return kExitSignalBase + signal;
  cancelled_by_ = signal;
  pause_.cancel();
  if (is_request_pending_) cancel_acquire_.emit(boost::asio::cancellation_type::all);
  return std::nullopt;
}

void Acquirer::OpenSession() {
  SessionOptions options = lock_.session;
  options.keep_alive_interval = KeepAliveInterval(options.ttl);
  options.operation_timeout = arguments_.read.timeout;
  options.cluster_id = cluster_id_;
  hold_.nonce = sys::RandomBytes(kNonceBytes);
  hold_.linger = lock_.pause;
  const internal::OpenTerms terms{.confirm_within = confirm_within_,
                                  .nonce = hold_.nonce,
                                  .linger = hold_.linger,
                                  .confirms_revocation_at_release = !lock_.command.empty()};
  client_.InitiateCall<internal::OpenWithTermsCall, absl::StatusOr<Session>>(
      [this](absl::StatusOr<Session> opened) { OnOpened(std::move(opened)); }, options, terms);
}

void Acquirer::OnOpened(absl::StatusOr<Session> opened) {
  if (has_connect_timed_out_) return;
  // The cluster may be below feature level 4, or have a higher minimum TTL.
  if (absl::IsInvalidArgument(opened.status()) && confirm_within_ != milliseconds(0)) {
    confirm_within_ = milliseconds(0);
    OpenSession();
    return;
  }
  connect_deadline_.cancel();
  const bool may_pass = client::IsTransient(opened.status());
  if (may_pass && waits_since_.has_value() && TimeLeft() != kTry) {
    ReportRetry(opened.status());
    Reconnect(opened.status());
    return;
  }
  // An open fails before its timeout if it meets a quota or a limit, which may pass soon.
  if (may_pass && !waits_since_.has_value() && lock_.acquire.wait != kTry &&
      BootClock::now() + kOpenTimeMin < timeout_at_) {
    ReportRetry(opened.status());
    connect_error_ = opened.status();
    OpenSession();
    return;
  }
  connect_error_ = absl::OkStatus();
  if (!opened.ok()) {
    Fail(opened.status(), OpenFailureExitStatus(opened.status(), lock_));
    return;
  }
  hold_.session = *std::move(opened);
  // Later sessions must be in the same cluster, because in another one the lock would be free while
  // its holder still runs. With --again, lockctl accepts whichever cluster the endpoints reach, as
  // LeaderElection does, so that an election survives a restore from a backup.
  if (!lock_.again) cluster_id_ = hold_.session.cluster_id();
  if (!waits_since_.has_value()) waits_since_ = BootClock::now();
  Acquire();
}

void Acquirer::ReportRetry(const absl::Status& status) const {
  if (!lock_.quiet && !IsSameFailure(status, connect_error_)) {
    PrintMessage(absl::StrCat(EscapeName(status.message()), "; trying again"));
  }
}

void Acquirer::Reconnect(const absl::Status& cause) {
  connect_error_ = cause;
  OpenSession();
  if (lock_.acquire.wait == kWaitWithoutLimit) return;
  // The new attempt must not outlast the wait.
  connect_deadline_.expires_after(TimeLeft());
  connect_deadline_.async_wait([this](const boost::system::error_code& error) {
    if (error || connect_error_.ok()) return;
    has_connect_timed_out_ = true;
    PrintMessage(absl::StrCat("cannot lock ", ShownNames(lock_.claims), " within ",
                              FormatDurationMs(lock_.acquire.wait.count()), ": ",
                              EscapeName(connect_error_.message())));
    Finish(kExitFailure);
  });
}

milliseconds Acquirer::TimeLeft() const {
  if (lock_.acquire.wait == kWaitWithoutLimit) return kWaitWithoutLimit;
  const auto waited = std::chrono::floor<milliseconds>(BootClock::now() - *waits_since_);
  return std::max(lock_.acquire.wait - waited, kTry);
}

void Acquirer::Acquire() {
  LockRequest request{.claims = lock_.claims,
                      .options = lock_.acquire,
                      .value = lock_.value,
                      .waited_for_by = HoldsAround()};
  // A request in the queue would prevent the holder from marking the job as done (releaser.cc), so
  // --until-done polls instead of queueing.
  request.options.wait = lock_.until_done ? kTry : TimeLeft();
  if (lock_.until_done) request.options.at_least = milliseconds(0);
  request.on_deadlock = [this](const std::string& cycle) {
    PrintMessage(absl::StrCat(ShownNames(lock_.claims), " may never be free: ", cycle));
  };
  is_request_pending_ = true;
  const auto on_acquired = [this](AcquireResult result) { OnAcquired(std::move(result)); };
  hold_.session.Acquire(std::move(request),
                        boost::asio::bind_cancellation_slot(cancel_acquire_.slot(), on_acquired));
  wait_report_.Begin(hold_.session.id());
}

void Acquirer::OnAcquired(AcquireResult result) {
  is_request_pending_ = false;
  hold_.lock = std::move(result.lock);
  hold_.granted_at = BootClock::now();
  if (cancelled_by_ != 0) {
    Finish(kExitSignalBase + cancelled_by_);  // The grant may have arrived just before the signal.
    return;
  }
  const bool is_busy = result.status == AcquireStatus::kBusy;
  if (is_busy && TimeLeft() != kTry) {
    TryAgainLater();
    return;
  }
  wait_report_.End();
  const bool is_cut_off = result.status == AcquireStatus::kSessionLost ||
                          (result.status == AcquireStatus::kUnavailable && TimeLeft() != kTry);
  if (is_cut_off && lock_.acquire.wait != kTry) {
    OnSessionLost();
    return;
  }
  switch (result.status) {
    case AcquireStatus::kGranted:
      FinishWhenHealthy();
      return;
    case AcquireStatus::kBusy:
    case AcquireStatus::kTimedOut:
      GiveUp();
      return;
    case AcquireStatus::kDeadlock:
      // The description of the cycle contains names that are already escaped.
      PrintMessage(absl::StrCat("cannot lock ", ShownNames(lock_.claims), ": ",
                                result.ToStatus().message()));
      Finish(kExitDeadlock);
      return;
    case AcquireStatus::kInvalid:
    case AcquireStatus::kDenied:
      Fail(result.ToStatus(), kExitRefused);
      return;
    case AcquireStatus::kCancelled:
    case AcquireStatus::kUnavailable:
    case AcquireStatus::kSessionLost:
    case AcquireStatus::kLimit:
      Fail(result.ToStatus(), kExitFailure);
      return;
  }
}

void Acquirer::TryAgainLater() {
  retry_pause_ = std::clamp(2 * retry_pause_, kRetryPauseMin, kRetryPauseMax);
  After(std::min(retry_pause_, TimeLeft()), &Acquirer::Acquire);
}

// A grant can arrive after a long silence, for example when this process has been paused. If the
// command started before the next reply has renewed the session, it would get TERM at once.
void Acquirer::FinishWhenHealthy() {
  const SessionValidity session = hold_.validity();
  const bool is_lost = hold_.session.state() == SessionState::kLost;
  if (!is_lost &&
      BootClock::now() >= ComputeStopTimes(session.last_answer, session.safe_until).term) {
    After(kHealthPollInterval, &Acquirer::FinishWhenHealthy);
  } else if (is_lost && TimeLeft() != kTry) {
    OnSessionLost();
  } else {
    Finish(std::nullopt);
  }
}

// Queues again in a new session, unless --wait is over. A session is usually lost because this
// machine was asleep or cut off from the cluster for too long.
void Acquirer::OnSessionLost() {
  if (TimeLeft() == kTry) {
    GiveUp();
    return;
  }
  if (!lock_.quiet) {
    PrintMessage(absl::StrCat("lost the place in the queue for ", ShownNames(lock_.claims),
                              ": waiting again"));
  }
  hold_ = {};
  Reconnect(absl::UnavailableError("the session was lost, and the cluster has not replied since"));
}

void Acquirer::GiveUp() {
  if (lock_.quiet) {
    Finish(lock_.conflict_exit_status);
    return;
  }
  is_giving_up_ = true;
  wait_report_.Describe([this](const std::string& name, const std::string& holder) {
    const bool has_several = lock_.claims.size() > 1;
    const std::string names = ShownNames(lock_.claims);
    const std::string reason = absl::StrCat(name, " is ", holder);
    if (lock_.acquire.wait != kTry) {
      PrintMessage(absl::StrCat(names, has_several ? " were" : " was", " not acquired within ",
                                FormatDurationMs(lock_.acquire.wait.count()), ": ",
                                has_several ? reason : holder));
    } else {
      PrintMessage(has_several ? absl::StrCat("none of ", names, " was acquired: ", reason)
                               : reason);
    }
    Finish(lock_.conflict_exit_status);
  });
}

void Acquirer::Fail(const absl::Status& status, int exit_status) {
  PrintMessage(
      absl::StrCat("cannot lock ", ShownNames(lock_.claims), ": ", EscapeName(status.message())));
  Finish(exit_status);
}

void Acquirer::Finish(std::optional<int> failure) {
  wait_report_.End();
  done_(std::exchange(hold_, {}), failure);
}

void Acquirer::After(milliseconds delay, void (Acquirer::*step)()) {
  pause_.expires_after(delay);
  pause_.async_wait([this, step](const boost::system::error_code& /*error*/) {
    if (cancelled_by_ != 0) {
      Finish(kExitSignalBase + cancelled_by_);
    } else {
      (this->*step)();
    }
  });
}

}  // namespace lockd::lockctl
