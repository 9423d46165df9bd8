#include "tools/lockctl/lock/acquirer.h"

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/session/types.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/open_with_acquire.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/stop_advice.h"
#include "tools/lockctl/lock/stop_times.h"

namespace lockd::lockctl {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kRetryPauseMin{100};
constexpr milliseconds kRetryPauseMax{2'000};
constexpr milliseconds kHealthPollInterval{20};
// Until `lockctl acquire` has written its file, its death blocks the lock for only this long.
constexpr milliseconds kConfirmWithin{kUnheardHoldMsMax};

int OpenFailureExitStatus(const absl::Status& status, const LockArguments& lock) {
  if (absl::IsPermissionDenied(status)) return kExitRefused;
  // Scripts retry a lease after kExitFailure. `lock` keeps that status for compatibility.
  const bool is_lease = lock.command.empty();
  return is_lease && absl::IsInvalidArgument(status) ? kExitUsage : kExitFailure;
}

// Returns for how long the session tries to renew itself after its deadline. A short --grace stops
// a running job, but the marker of a finished one is still worth trying for the rest of the TTL.
milliseconds Linger(const LockArguments& lock) {
  if (!lock.marks_success()) return lock.pause;
  return std::max(lock.pause, lock.session.ttl - OutageWindow(lock.session));
}

}  // namespace

Acquirer::Acquirer(boost::asio::io_context& context, Client& client, const Arguments& arguments,
                   const LockArguments& lock, Done done)
    : client_(client),
      arguments_(arguments),
      lock_(lock),
      done_(std::move(done)),
      wait_report_(context, client, lock.claims, ReportsProgress(arguments, lock)),
      pause_(context) {
  if (lock.command.empty() && lock.session.ttl > kConfirmWithin) confirm_within_ = kConfirmWithin;
}

void Acquirer::Start() {
  const bool wait_covers_connecting =
      !arguments_.has_timeout() && (lock_.again || lock_.acquire.wait != kWaitWithoutLimit);
  if (waits_since_.has_value() || wait_covers_connecting) waits_since_ = BootClock::now();
  MakeSource();
  Wait();
}

void Acquirer::Resume(Hold hold) {
  hold_ = std::move(hold);
  MakeSource();
  After(kRetryPauseMin, &Acquirer::FinishWhenHealthy);
}

std::optional<int> Acquirer::Cancel(int signal) {
  if (is_giving_up_) return lock_.conflict_exit_status;
  if (!hold_.session && !has_requested_early_) return kExitSignalBase + signal;
  cancelled_by_ = signal;
  pause_.cancel();
  if (is_request_pending_) cancel_acquire_.emit(boost::asio::cancellation_type::all);
  return std::nullopt;
}

void Acquirer::MakeSource() {
  SessionOptions options{.owner_id = lock_.session.owner_id,
                         .ttl = lock_.session.ttl,
                         .grace = lock_.session.grace,
                         .operation_timeout = arguments_.read.timeout,
                         .keep_alive_interval = KeepAliveInterval(lock_.session.ttl)};
  source_ = std::make_shared<internal::SessionSource>(
      internal::Internals::SharedOf(client_), std::move(options),
      internal::OpenTerms{.confirm_within = confirm_within_, .linger = Linger(lock_)});
}

milliseconds Acquirer::TimeLeft() const {
  if (lock_.acquire.wait == kWaitWithoutLimit) return kWaitWithoutLimit;
  const auto waited = std::chrono::floor<milliseconds>(BootClock::now() - *waits_since_);
  return std::max(lock_.acquire.wait - waited, kTry);
}

void Acquirer::Wait() {
  // With --json, scripts parse stderr.
  if (lock_.verbose || (!lock_.quiet && !arguments_.json)) {
    internal::Internals::SharedOf(client_)->waits->set_on_outage(PrintMessage);
  }
  LockRequest request{.claims = lock_.claims,
                      .options = lock_.acquire,
                      .value = lock_.value,
                      .waited_for_by = HoldsAround()};
  if (waits_since_.has_value()) request.options.wait = TimeLeft();
  if (lock_.until_done) request.options.at_least = milliseconds(0);
  request.on_deadlock = [this](const std::string& cycle) {
    PrintMessage(absl::StrCat(ShownNames(lock_.claims), " may never be free: ", cycle));
  };
  internal::WaitTerms terms{
      .cluster = cluster_id_,
      .may_change_cluster = lock_.again,  // so that an election survives a restore from a backup
      .trusts_endpoints = true,
      .starts_when_open = !waits_since_.has_value(),
      // A request in the queue would prevent the holder from marking the job as done (releaser.cc).
      .is_poll = lock_.until_done,
      .on_setback = [this](const absl::Status& why) { return OnSetback(why); },
      .on_request = [this](const Session& session) { OnRequest(session); }};
  // An unanswered open may still be granted, and the wait must not continue behind it in a new
  // session.
  const bool expires_soon =
      MayOpenCarryAcquire({.ttl_ms = unconfirmed_ttl().count(),
                           .at_least_ms = lock_.acquire.at_least.count(),
                           .lock_delay_ms = lock_.acquire.lock_delay.count()});
  if (expires_soon && (!waits_since_.has_value() || lock_.acquire.wait == kTry)) {
    terms.on_early_request = [this] { has_requested_early_ = true; };
  }
  is_request_pending_ = true;
  const auto start = [&](const auto& /*shared*/, boost::asio::cancellation_slot slot, auto done) {
    internal::StartWait(source_, std::move(request), std::move(terms), slot, std::move(done));
  };
  const auto on_waited = [this](internal::WaitResult result) { OnWaited(std::move(result)); };
  client_.Initiate<internal::WaitResult>(
      start, boost::asio::bind_cancellation_slot(cancel_acquire_.slot(), on_waited));
}

// A session is usually lost because this machine was asleep or cut off for too long.
bool Acquirer::OnSetback(const absl::Status& why) {
  if (waits_since_.has_value() && TimeLeft() == kTry) return false;
  if (why.message() == client::kEndedByOperator && !lock_.is_election) return false;
  if (!absl::IsAborted(why)) {
    if (!lock_.quiet && !IsSameFailure(why, connect_error_)) {
      PrintMessage(absl::StrCat(EscapeName(why.message()), "; trying again"));
    }
    connect_error_ = why;
    return true;
  }
  if (!lock_.quiet) {
    PrintMessage(absl::StrCat("lost the place in the queue for ", ShownNames(lock_.claims),
                              ": waiting again"));
  }
  wait_report_.End();
  hold_ = {};
  connect_error_ =
      absl::UnavailableError("the session was lost, and the cluster has not replied since");
  return true;
}

void Acquirer::OnRequest(const Session& session) {
  connect_error_ = absl::OkStatus();
  if (!waits_since_.has_value()) waits_since_ = BootClock::now();
  hold_.session = session;
  hold_.linger = Linger(lock_);
  if (lock_.acquire.wait != kTry) wait_report_.Begin(session.id());
}

void Acquirer::OnWaited(internal::WaitResult result) {
  is_request_pending_ = has_requested_early_ = false;
  if (result.may_be_granted) PrintUnconfirmedWithdrawal(lock_, unconfirmed_ttl());
  cluster_id_ = result.cluster;
  hold_.lock = std::move(result.acquired.lock);
  hold_.granted_at = BootClock::now();
  if (cancelled_by_ != 0) {
    Finish(kExitSignalBase + cancelled_by_);  // The grant may have arrived just before the signal.
  } else if (!result.open_error.ok()) {
    OnUnopened(result);
  } else {
    if (!waits_since_.has_value()) waits_since_ = BootClock::now();  // A refusal needs no session.
    OnAcquired(result.acquired);
  }
}

void Acquirer::OnUnopened(const internal::WaitResult& result) {
  // The cluster may have a higher minimum TTL.
  if (absl::IsInvalidArgument(result.open_error) && confirm_within_ != milliseconds(0)) {
    confirm_within_ = milliseconds(0);
    MakeSource();
    Wait();
  } else if (result.is_final || connect_error_.ok() || !waits_since_.has_value()) {
    Fail(result.open_error, OpenFailureExitStatus(result.open_error, lock_));
  } else {
    PrintMessage(absl::StrCat("cannot lock ", ShownNames(lock_.claims), " within ",
                              FormatDurationMs(lock_.acquire.wait.count()), ": ",
                              EscapeName(connect_error_.message())));
    Finish(kExitFailure);
  }
}

void Acquirer::OnAcquired(const AcquireResult& result) {
  const bool may_pass =
      result.status == AcquireStatus::kBusy || result.status == AcquireStatus::kUnavailable;
  if (may_pass && TimeLeft() != kTry) {
    TryAgainLater();
    return;
  }
  wait_report_.End();
  switch (result.status) {
    case AcquireStatus::kGranted:
      FinishWhenHealthy();
      return;
    case AcquireStatus::kBusy:
      GiveUp();
      return;
    case AcquireStatus::kTimedOut:
      OnTimedOut();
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
  After(std::min(retry_pause_, TimeLeft()), &Acquirer::Wait);
}

// A grant can arrive after a long silence, for example when this process has been paused. If the
// command started before the next reply has renewed the session, it would get TERM at once.
void Acquirer::FinishWhenHealthy() {
  const bool is_lost = hold_.is_session_lost();
  if (is_lost) internal::SetHoldUse(hold_.lock, client::HoldUse::kUnused);
  if (!is_lost && hold_.is_term_due()) {
    After(kHealthPollInterval, &Acquirer::FinishWhenHealthy);
  } else if (is_lost && OnSetback(absl::AbortedError("the session was lost"))) {
    Wait();
  } else {
    Finish(std::nullopt);
  }
}

// A queued request also times out if the cluster has died. For `once`, the conflict status claims
// that the job runs elsewhere, so the cluster must first confirm the close of the session.
void Acquirer::OnTimedOut() {
  if (!lock_.period.has_value()) return GiveUp();
  const auto on_closed = [this](const absl::Status& closed) {
    if (closed.ok()) return GiveUp();
    PrintMessage(internal::Period::kSilentCluster);
    Finish(kExitFailure);
  };
  if (!hold_.session || hold_.session.state() == SessionState::kLost) {
    return on_closed(absl::AbortedError("the session was lost"));
  }
  std::exchange(hold_, {}).session.Close(on_closed);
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
  internal::Internals::SharedOf(client_)->waits->set_on_outage(nullptr);
  source_ = nullptr;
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
