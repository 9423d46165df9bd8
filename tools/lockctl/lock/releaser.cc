#include "tools/lockctl/lock/releaser.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls/client_shared.h"
#include "client/calls/principal_calls.h"
#include "client/driver/session_core.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/base/time.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

constexpr std::chrono::milliseconds kExpiryPollInterval{100};
constexpr std::chrono::milliseconds kExpiryNoticeMin{5'000};

client::HoldUse HoldUseOf(Releaser::Mode mode) {
  using enum Releaser::Mode;
  if (mode == kUnused) return client::HoldUse::kUnused;
  return mode == kCutOff ? client::HoldUse::kCutOff : client::HoldUse::kUsed;
}

}  // namespace

Releaser::Releaser(boost::asio::io_context& context, Client& client, const Arguments& arguments,
                   const LockArguments& lock, Done done)
    : client_(client),
      arguments_(arguments),
      lock_(lock),
      done_(std::move(done)),
      timer_(context) {}

void Releaser::Start(Hold hold, Mode mode, bool has_failed) {
  hold_ = std::move(hold);
  failure_.reset();
  if (!hold_.session) {
    done_();
  } else if (has_failed && lock_.period.has_value()) {
    MarkFailure(mode);
  } else {
    End(mode);
  }
}

// The close comes first, because the destructor of the lock would be a regular release.
void Releaser::Drop(Hold hold, Mode mode) {  // NOLINT(performance-unnecessary-value-param)
  internal::SetHoldUse(hold.lock, HoldUseOf(mode));
  internal::FinishHolds(hold.session);
  hold.session.Close([](const absl::Status& /*closed*/) {});
}

// Only operators read this marker, so errors are ignored.
void Releaser::MarkFailure(Mode mode) {
  const auto on_reserved = [this, mode](AcquireResult reserve) {
    if (!reserve.granted()) return End(mode);
    mark_ = std::move(reserve.lock);
    hold_.session.Acquire(lock_.period->failure_marker, lock_.period->FailureOptions(),
                          [this, mode](AcquireResult result) {
                            mark_ = std::move(result.lock);
                            End(mode);
                          });
  };
  hold_.session.Acquire(lock_.period->failure_reserve, internal::Period::kProbe, on_reserved);
}

void Releaser::End(Mode mode) {
  // A marker needs its at-least, even if the command could not start.
  if (mode != Mode::kUnused || !mark_.held()) internal::SetHoldUse(hold_.lock, HoldUseOf(mode));
  if (mode == Mode::kMarkDone && lock_.period.has_value()) {
    Mark({.claims = {{.name = lock_.period->marker}}, .options = lock_.period->MarkOptions()},
         "another client holds its marker");
  } else if (mode == Mode::kMarkDone) {
    MarkDone();
  } else if (mode == Mode::kExpire) {
    AwaitExpiry();
  } else if (mode == Mode::kUnused && hold_.lock.held() &&
             (lock_.acquire.at_least.count() > 0 || hold_.lock.previous() != HoldEnd::kReleased)) {
    hold_.lock.ReleaseUnused([this](ReleaseStatus) { CloseSession(); });
  } else {
    CloseSession();
  }
}

// Under --until-done, the lock is a semaphore. While the command runs, lockctl holds 1 of 1
// permits, which is free again however the command ends. To mark the job as done, lockctl takes a
// second permit, as 1 of 2, with the rest of --at-least. That permit stays in use after the session
// is closed, and blocks all requests for 1 of 1. RunOnce (run_once.h) does the same, so programs
// and scripts can share a job.
void Releaser::MarkDone() {
  const auto elapsed =
      std::chrono::floor<std::chrono::milliseconds>(BootClock::now() - hold_.granted_at);
  if (elapsed >= lock_.acquire.at_least) {
    CloseSession();
    return;
  }
  LockRequest request{.claims = lock_.claims,
                      .options = {.wait = kTry, .at_least = lock_.acquire.at_least - elapsed}};
  for (Claim& claim : request.claims) claim.of = 2;
  Mark(request, "another client uses the lock without --until-done; add the flag there");
}

void Releaser::Mark(const LockRequest& request, const char* why_busy) {
  failure_ = kExitFailure;
  hold_.session.Acquire(request, [this, request, why_busy](AcquireResult result) {
    if (result.status == AcquireStatus::kUnavailable && hold_.lock.held()) {
      // This request must wait, because the last one may still be granted and then given back.
      LockRequest again = request;
      again.options.wait = lock_.session.ttl + lock_.pause;
      Mark(again, why_busy);
      return;
    }
    mark_ = std::move(result.lock);
    if (!result.granted()) {
      const bool is_busy =
          result.status == AcquireStatus::kBusy || result.status == AcquireStatus::kTimedOut;
      PrintUnmarked(lock_, is_busy ? why_busy : EscapeName(result.ToStatus().message()));
    }
    if (!hold_.lock.held()) failure_ = kExitLockLost;
    if (result.granted()) failure_.reset();
    CloseSession();
  });
}

void Releaser::AwaitExpiry() {
  const std::chrono::milliseconds max_hold(ServerDurationMs(lock_.acquire.max_hold.count()));
  const BootClock::duration remaining = hold_.granted_at + max_hold - BootClock::now();
  if (remaining >= kExpiryNoticeMin && !lock_.quiet) {
    PrintMessage(absl::StrCat("waiting ",
                              std::chrono::ceil<std::chrono::seconds>(remaining).count(),
                              "s for the cluster to end the hold, so that the next holder sees "
                              "LOCKD_PREVIOUS=max_hold"));
  }
  CheckExpiryIn(std::max<BootClock::duration>(remaining, kExpiryPollInterval));
}

void Releaser::CheckExpiryIn(BootClock::duration delay) {
  timer_.expires_after(delay);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    PeekLock(client_, lock_.claims.front().name, {.timeout = arguments_.read.timeout},
             [this](const absl::StatusOr<LockRecord>& lock) { OnLockRead(lock); });
  });
}

// The cluster's clock stands still during an election, so the hold may end later than AwaitExpiry
// has calculated. The session therefore stays open while the lock still lists the hold. If the lock
// cannot be read, the session itself decides whether a close is safe.
void Releaser::OnLockRead(const absl::StatusOr<LockRecord>& lock) {
  const auto is_ours = [this](const HoldRecord& hold) {
    return hold.token == hold_.lock.token() && !hold.is_closed;
  };
  if (lock.ok() && std::any_of(lock->holders.begin(), lock->holders.end(), is_ours)) {
    CheckExpiryIn(kExpiryPollInterval);
  } else {
    if (lock.ok()) internal::SetHoldUse(hold_.lock, client::HoldUse::kCutOff);
    CloseSession();
  }
}

void Releaser::CloseSession() {
  internal::FinishHolds(hold_.session);
  hold_.session.Close([this](const absl::Status& closed) {
    if (!closed.ok()) PrintUnconfirmedRelease(lock_);
    hold_ = {};  // With --again, the client can then give a lost session back.
    done_();
  });
}

}  // namespace lockd::lockctl
