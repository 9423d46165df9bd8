#include "tools/lockctl/lease/acquire_run.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <iostream>
#include <optional>
#include <utility>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/client_shared.h"
#include "client/calls/lease_calls.h"
#include "client/calls/principal_calls.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/text.h"
#include "protocol/lease.h"
#include "tools/lockctl/lease/lease_file.h"
#include "tools/lockctl/lease/lease_view.h"
#include "tools/lockctl/lock/acquirer.h"
#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/interrupt.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/lock/releaser.h"
#include "tools/lockctl/lock/signals.h"

namespace lockd::lockctl {
namespace {

// AcquireRun moves through the phases of `lockctl acquire`, and routes each signal to the current
// phase.
//
//   checking ─► acquiring ─► publishing ─► exit with the lock
//                   │            │
//                   ├────────────┴─► releasing ───► exit without it
//                   └──────────────► withdrawing ─► exit without it
//
// Publishing detaches the session, writes the file, renews the lease and prints the token. The
// renewal comes late, so that neither the wait nor a slow disk shortens the TTL. It also confirms
// the lease, so a process that dies earlier blocks the lock only briefly.
class AcquireRun {
 public:
  AcquireRun(const Arguments& arguments, const LockArguments& lock, const std::string& path,
             const TakenSignals& signals);

  // Returns the exit status.
  int Run();
  [[nodiscard]] const Interrupt& interrupt() const { return interrupt_; }

 private:
  enum class Phase : uint8_t { kChecking, kAcquiring, kWithdrawing, kPublishing, kReleasing };

  void OnSignal(int signal);
  void CheckOldLease(const LeaseRecord& old);
  // A revoked lease is lost, but blocks its lock until it is released or expires.
  void CheckOldHold(const LeaseRecord& old, const absl::StatusOr<LockRecord>& lock);
  void FailCheck(const absl::Status& status);
  void Acquire();
  void OnAcquired(Hold hold, std::optional<int> failure);
  // Closes a session whose request was not granted, and then exits.
  void Withdraw(Hold hold);
  void OnTicket(const absl::StatusOr<std::string>& ticket);
  void OnRenewed(const absl::StatusOr<BootClock::time_point>& valid_until);
  void PrintLease(BootClock::time_point valid_until);
  // Releases `lease_`, and then exits.
  void Undo(int exit_status);
  void ExitSoon(int exit_status);
  // Warns that the cluster has not confirmed the withdrawal or release, and exits.
  void ExitUnconfirmed(int exit_status);
  void Fail(const absl::Status& status, int exit_status);
  void Exit(int exit_status);

  const Arguments& arguments_;
  const LockArguments& lock_;
  const std::string& path_;
  NewLeaseFile file_;
  boost::asio::cancellation_signal cancel_renewal_;
  boost::asio::io_context context_{1};
  Client client_;
  SignalReader signals_;
  Acquirer acquirer_;
  Releaser releaser_;
  Hold hold_;
  LeaseRecord lease_;
  Interrupt interrupt_;
  std::optional<boost::asio::steady_timer> exit_timer_;
  Phase phase_ = Phase::kChecking;
  int cancelled_by_ = 0;  // a signal that arrived while publishing
  int exit_status_ = kExitFailure;
};

AcquireRun::AcquireRun(const Arguments& arguments, const LockArguments& lock,
                       const std::string& path, const TakenSignals& signals)
    : arguments_(arguments),
      lock_(lock),
      path_(path),
      file_(path),
      client_(context_, arguments.client),
      signals_(context_, signals, [this](int signal) { OnSignal(signal); }),
      acquirer_(
          context_, client_, arguments, lock,
          [this](Hold hold, std::optional<int> failure) { OnAcquired(std::move(hold), failure); }),
      releaser_(context_, client_, arguments, lock, [this] { Exit(exit_status_); }) {}

int AcquireRun::Run() {
  const absl::StatusOr<std::optional<LeaseRecord>> old = file_.Reserve();
  if (!old.ok()) {
    Fail(old.status(), kExitUsage);
  } else if (const std::optional<LeaseRecord>& lease = *old; lease.has_value()) {
    CheckOldLease(*lease);
  } else {
    Acquire();
  }
  context_.run();
  return exit_status_;
}

void AcquireRun::OnSignal(int signal) {
  if (!EndsByDefault(signal)) return;
  interrupt_.OnSignal(signal, /*has_command=*/false);
  switch (phase_) {
    case Phase::kChecking:
      Exit(kExitSignalBase + signal);
      return;
    case Phase::kAcquiring:
      if (acquirer_.is_cancelling()) {
        ExitSoon(kExitSignalBase + signal);
      } else if (const std::optional<int> exit_status = acquirer_.Cancel(signal)) {
        // "Busy" is reported only after the cluster has confirmed the withdrawal.
        if (*exit_status == lock_.conflict_exit_status) return ExitSoon(*exit_status);
        Exit(*exit_status);
      }
      return;
    case Phase::kPublishing:
      cancelled_by_ = signal;
      cancel_renewal_.emit(boost::asio::cancellation_type::all);
      return;
    case Phase::kWithdrawing:
    case Phase::kReleasing:
      ExitSoon(exit_status_);
      return;
  }
}

void AcquireRun::CheckOldLease(const LeaseRecord& old) {
  ReadOptions options = arguments_.read;
  if (!arguments_.has_timeout() && lock_.acquire.wait != kWaitWithoutLimit) {
    options.timeout = std::max(kDefaultTimeout, lock_.acquire.wait);  // as in Acquirer
  }
  const auto on_checked = [this, old, options](const absl::StatusOr<bool>& may_be_held) {
    if (!may_be_held.ok()) {
      FailCheck(may_be_held.status());
    } else if (*may_be_held) {
      PrintMessage(absl::StrCat(
          EscapeName(path_), " still has a live lease on ", ShownLease(old),
          "; give each job its own --lease-file, or run lockctl release if that job has ended"));
      Exit(kExitUsage);
    } else if (old.claims.empty()) {
      Acquire();
    } else {
      PeekLock(client_, old.claims.front().name, options,
               [this, old](const absl::StatusOr<LockRecord>& lock) { CheckOldHold(old, lock); });
    }
  };
  MayLeaseBeHeld(client_, old, options, on_checked);
}

void AcquireRun::CheckOldHold(const LeaseRecord& old, const absl::StatusOr<LockRecord>& lock) {
  if (absl::IsPermissionDenied(lock.status())) return Acquire();
  if (!lock.ok()) return FailCheck(lock.status());
  for (const HoldRecord& hold : lock->holders) {
    if (hold.session_id != old.session_id || hold.is_closed) continue;
    // After `session end`, unlike after `unlock`, the owner cannot confirm the loss.
    PrintMessage(absl::StrCat(
        EscapeName(path_), " has a revoked lease that still blocks ", ShownLease(old),
        "; stop its work, and then run lockctl release",
        hold.is_revoked
            ? ""
            : absl::StrCat(". Its session was ended, so the lock is free only after the "
                           "TTL, or after lockctl session end ",
                           old.session_id.value(), " --now")));
    return Exit(kExitUsage);
  }
  Acquire();
}

void AcquireRun::FailCheck(const absl::Status& status) {
  PrintMessage(absl::StrCat("cannot check the old lease in ", EscapeName(path_), ": ",
                            EscapeName(status.message())));
  Exit(kExitFailure);
}

void AcquireRun::Acquire() {
  const absl::Status removed = file_.RemoveOld();
  if (!removed.ok()) {
    Fail(removed, kExitUsage);
    return;
  }
  phase_ = Phase::kAcquiring;
  acquirer_.Start();
}

void AcquireRun::OnAcquired(Hold hold, std::optional<int> failure) {
  if (failure.has_value()) {
    phase_ = Phase::kReleasing;
    exit_status_ = *failure;
    if (hold.session && !hold.lock.held()) return Withdraw(std::move(hold));
    releaser_.Start(std::move(hold), Releaser::Mode::kUnused);
    return;
  }
  phase_ = Phase::kPublishing;
  hold_ = std::move(hold);
  hold_.session.WriteTicket(
      [this](const absl::StatusOr<std::string>& ticket) { OnTicket(ticket); });
}

void AcquireRun::Withdraw(Hold hold) {
  phase_ = Phase::kWithdrawing;
  hold_ = std::move(hold);
  if (exit_status_ == lock_.conflict_exit_status && hold_.session.state() == SessionState::kLost) {
    return ExitUnconfirmed(exit_status_);
  }
  internal::FinishHolds(hold_.session);
  hold_.session.Close([this](const absl::Status& closed) {
    if (!closed.ok()) return ExitUnconfirmed(exit_status_);
    Exit(exit_status_);
  });
}

void AcquireRun::OnTicket(const absl::StatusOr<std::string>& ticket) {
  std::optional<LeaseRecord> lease = LeaseOfText(kLeasePrefix + ticket.value_or(""));
  if (!lease.has_value()) {
    PrintMessage(absl::StrCat("lost ", ShownNames(lock_.claims), " (token ", hold_.lock.token(),
                              ") before the lease file was written"));
    Exit(kExitLockLost);
    return;
  }
  lease_ = *std::move(lease);
  if (cancelled_by_ != 0) {
    Undo(kExitSignalBase + cancelled_by_);
    return;
  }
  const absl::Status published = file_.Publish(lease_);
  if (!published.ok()) {
    PrintMessage(EscapeName(published.message()));
    Undo(kExitFailure);
    return;
  }
  const auto on_renewed = [this](const absl::StatusOr<BootClock::time_point>& valid_until) {
    OnRenewed(valid_until);
  };
  RenewLease(client_, lease_, LeaseCallOptions(arguments_, lease_.ttl),
             boost::asio::bind_cancellation_slot(cancel_renewal_.slot(), on_renewed));
}

void AcquireRun::OnRenewed(const absl::StatusOr<BootClock::time_point>& valid_until) {
  if (cancelled_by_ != 0) {
    Undo(kExitSignalBase + cancelled_by_);
  } else if (!valid_until.ok()) {
    Undo(ReportLeaseFailure("renew", lease_, valid_until.status()));
  } else {
    PrintLease(*valid_until);
  }
}

void AcquireRun::PrintLease(BootClock::time_point valid_until) {
  std::cout << (arguments_.json ? LeaseJson(lease_, valid_until) : absl::StrCat(lease_.token))
            << '\n'
            << std::flush;
  if (!std::cout) {
    Undo(kExitNotWritten);  // main reports it.
    return;
  }
  WarnIfLeaseIsExposed(path_);
  if (!lock_.has_ttl && !lock_.quiet && !arguments_.json) {
    PrintMessage(absl::StrCat("the lease ends in ", FormatDurationMs(lease_.ttl.count()),
                              " unless it is renewed; choose the time with --ttl"));
  }
  Exit(kExitOk);
}

void AcquireRun::Undo(int exit_status) {
  phase_ = Phase::kReleasing;
  exit_status_ = exit_status;
  const auto on_released = [this](const absl::Status& status) {
    if (status.ok() || absl::IsNotFound(status)) {
      RemoveLeaseFile(path_, lease_).IgnoreError();  // The next acquire replaces it.
    } else {
      PrintUnconfirmedRelease(lock_);  // The file stays, so that `lockctl release` can try again.
    }
    Exit(exit_status_);
  };
  ReleaseLease(client_, lease_, LeaseUse::kUnused, arguments_.read, on_released);
}

void AcquireRun::ExitSoon(int exit_status) {
  if (exit_timer_.has_value()) return;
  exit_timer_.emplace(context_, kLastWait);
  exit_timer_->async_wait([this, exit_status](const boost::system::error_code& /*error*/) {
    ExitUnconfirmed(exit_status);
  });
}

void AcquireRun::ExitUnconfirmed(int exit_status) {
  if (phase_ == Phase::kReleasing) {
    PrintUnconfirmedRelease(lock_);
    return Exit(exit_status);
  }
  PrintUnconfirmedWithdrawal(lock_, acquirer_.unconfirmed_ttl());
  Exit(exit_status == lock_.conflict_exit_status ? kExitFailure : exit_status);
}

void AcquireRun::Fail(const absl::Status& status, int exit_status) {
  PrintMessage(EscapeName(status.message()));
  Exit(exit_status);
}

void AcquireRun::Exit(int exit_status) {
  exit_status_ = exit_status;
  context_.stop();
}

// If a standard stream is closed, the lease file or a socket would get its descriptor, and then the
// output. Returns false if stdout is closed.
bool OccupyStandardStreams() {
  if (fcntl(STDOUT_FILENO, F_GETFD) < 0) return false;
  for (const int stream : {STDIN_FILENO, STDERR_FILENO}) {
    if (fcntl(stream, F_GETFD) < 0) open("/dev/null", O_RDWR);
  }
  return true;
}

}  // namespace

int RunAcquire(const Arguments& arguments, const LockArguments& lock, const std::string& path) {
  if (!OccupyStandardStreams()) {
    PrintMessage("cannot print the token, because stdout is closed; redirect it to /dev/null");
    return kExitNotWritten;
  }
  std::optional<AcquireRun> run(std::in_place, arguments, lock, path, TakenSignals::Take());
  const int exit_status = run->Run();
  const int signal = run->interrupt().signal();
  run.reset();  // Removes the temporary file.
  if (signal != 0 && exit_status == kExitSignalBase + signal && isatty(STDIN_FILENO) == 1) {
    DieBy(signal);
  }
  return exit_status;
}

}  // namespace lockd::lockctl
