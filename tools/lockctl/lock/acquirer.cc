#include "tools/lockctl/lock/acquirer.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {

using std::chrono::milliseconds;

Acquirer::Acquirer(boost::asio::io_context& context, Client& client, const Arguments& arguments,
                   const LockArguments& lock, Done done)
    : client_(client),
      arguments_(arguments),
      lock_(lock),
      done_(std::move(done)),
      wait_report_(context, client, lock.claims,
                   lock.verbose || (isatty(STDERR_FILENO) == 1 && !arguments.json)) {}

void Acquirer::Start() {
  if (waits_since_.has_value()) waits_since_ = BootClock::now();
  OpenSession();
}

std::optional<int> Acquirer::Cancel(int signal) {
  if (is_giving_up_) return kExitNotAcquired;
  if (cancelled_by_ != 0 || !hold_.session) return kExitSignalBase + signal;
  cancelled_by_ = signal;
  cancel_acquire_.emit(boost::asio::cancellation_type::all);
  return std::nullopt;
}

void Acquirer::OpenSession() {
  SessionOptions options = lock_.session;
  options.operation_timeout = arguments_.read.timeout;
  client_.OpenSession(options,
                      [this](absl::StatusOr<Session> opened) { OnOpened(std::move(opened)); });
}

void Acquirer::OnOpened(absl::StatusOr<Session> opened) {
  if (waits_since_.has_value() && absl::IsUnavailable(opened.status()) && TimeLeft() != kTry) {
    OpenSession();
    return;
  }
  if (!opened.ok()) {
    Fail(opened.status(), absl::IsPermissionDenied(opened.status()) ? kExitRefused : kExitFailure);
    return;
  }
  hold_.session = *std::move(opened);
  if (!waits_since_.has_value()) waits_since_ = BootClock::now();
  Acquire();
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
  request.options.wait = TimeLeft();
  request.on_deadlock = [this](const std::string& cycle) {
    if (wait_report_.is_locked_around()) return;
    PrintMessage(absl::StrCat(ShownNames(lock_.claims), " may never be free: ", cycle));
  };
  const auto on_acquired = [this](AcquireResult result) { OnAcquired(std::move(result)); };
  hold_.session.Acquire(std::move(request),
                        boost::asio::bind_cancellation_slot(cancel_acquire_.slot(), on_acquired));
  wait_report_.Begin(hold_.session.id());
}

void Acquirer::OnAcquired(AcquireResult result) {
  wait_report_.End();
  hold_.lock = std::move(result.lock);
  if (cancelled_by_ != 0) {
    Finish(kExitSignalBase + cancelled_by_);  // The grant may have arrived just before the signal.
    return;
  }
  if (result.status == AcquireStatus::kSessionLost && lock_.acquire.wait != kTry) {
    OnSessionLost();
    return;
  }
  switch (result.status) {
    case AcquireStatus::kGranted:
      Finish(std::nullopt);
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

// This machine was asleep or cut off for longer than a session lives.
void Acquirer::OnSessionLost() {
  if (TimeLeft() == kTry) {
    GiveUp();
    return;
  }
  PrintMessage(absl::StrCat("lost the place in the queue for ", ShownNames(lock_.claims),
                            ": waiting again"));
  hold_ = {};
  OpenSession();
}

void Acquirer::GiveUp() {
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
    Finish(kExitNotAcquired);
  });
}

void Acquirer::Fail(const absl::Status& status, int exit_status) {
  PrintMessage(
      absl::StrCat("cannot lock ", ShownNames(lock_.claims), ": ", EscapeName(status.message())));
  Finish(exit_status);
}

void Acquirer::Finish(std::optional<int> failure) {
  done_(std::exchange(hold_, {}), failure);
}

}  // namespace lockd::lockctl
