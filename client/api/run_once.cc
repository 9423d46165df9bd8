#include <lockd/run_once.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <lockd/boot_clock.h>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/api/blocking_call.h"
#include "client/api/period.h"
#include "client/calls/session_source.h"
#include "client/net/pause.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd {
namespace {

using std::chrono::milliseconds;
using Job = std::function<bool(const DistributedLock& lock)>;

// Returns the options for a run without `until_done`. With `at_least`, the lock cannot be granted
// again for the whole period, no matter how the job ends.
AcquireOptions RunAtMostOnce(milliseconds period) {
  return {.wait = kTry, .at_least = period};
}

// With `until_done`, the job holds one permit of one, which becomes free no matter how the job
// ends. After a success, the run takes a second permit with `at_least`. That permit counts as
// used for the rest of the period, so later runs, which ask for the only permit, find the semaphore
// full.
constexpr AcquireOptions kRunUntilDone{.wait = kTry, .permits = 1, .of = 1};

AcquireOptions MarkAsDone(milliseconds rest) {
  return {.wait = kTry, .permits = 1, .of = 2, .at_least = rest};
}

void WarnOfRetry(const DistributedLock& lock, absl::string_view action, const std::string& marker,
                 const AcquireResult& failed) {
  internal::StateOf(lock)->session->core()->loop().warnings->WarnUnlessQuiet(
      absl::StrCat("cannot ", action, " the marker ", QuoteForLog(marker), ": ",
                   failed.ToStatus().message(), "; trying again"));
}

// Tries the marker, and keeps trying during an outage for as long as `lock` is held.
absl::Status WriteMarker(const BlockingSession& session, const DistributedLock& lock,
                         const std::string& marker, AcquireOptions options) {
  while (lock.held()) {
    const AcquireResult result = session.Acquire(marker, options);
    if (result.status != AcquireStatus::kUnavailable) return result.ToStatus();
    WarnOfRetry(lock, "write", marker, result);
    // The next request must wait, because this one may still be granted and then given back.
    const SessionValidity validity = session.validity();
    options.wait = std::chrono::ceil<milliseconds>(validity.safe_until - validity.last_answer);
  }
  return absl::AbortedError("the lock was lost");
}

RunOnceResult Unavailable(const absl::Status& why) {
  return {.status = RunOnceStatus::kUnavailable, .message = std::string(why.message())};
}

// Returns the result for a caller that found the lock busy, or nullopt if the lock is free by now.
std::optional<RunOnceResult> WhoCameFirst(BlockingClient& client, const std::string& name,
                                          const std::stop_token& stop) {
  const absl::StatusOr<LockRecord> lock = client.GetLockOrStop(name, {}, stop);
  if (!lock.ok()) return Unavailable(lock.status());
  if (lock->holders.empty()) return std::nullopt;
  const auto running = std::find_if(lock->holders.begin(), lock->holders.end(),
                                    [](const HoldRecord& hold) { return !hold.is_closed; });
  if (running == lock->holders.end()) {
    return RunOnceResult{.status = RunOnceStatus::kAlreadyDone, .message = "already done"};
  }
  return RunOnceResult{.status = RunOnceStatus::kRunsElsewhere,
                       .owner_id = running->owner_id,
                       .message = "already running at " + running->owner_id};
}

RunOnceResult RunIn(const BlockingSession& session, BlockingClient& client, const std::string& name,
                    milliseconds period, const Job& job, bool until_done,
                    const std::stop_token& stop) {
  const AcquireOptions options = until_done ? kRunUntilDone : RunAtMostOnce(period);
  const BootClock::time_point begin = BootClock::now();
  AcquireResult turn = session.Acquire(name, options, stop);
  while (turn.status == AcquireStatus::kBusy) {
    std::optional<RunOnceResult> first = WhoCameFirst(client, name, stop);
    if (first.has_value()) return *std::move(first);
    turn = session.Acquire(name, options, stop);
  }
  if (!turn.granted()) return Unavailable(turn.ToStatus());

  if (!job(turn.lock)) return {.status = RunOnceStatus::kFailed, .message = "the job failed"};
  const auto taken = std::chrono::duration_cast<milliseconds>(BootClock::now() - begin);
  // After a loss, another process may already be running the job, so it is not marked as done.
  const bool is_marked = !until_done || taken >= period ||
                         WriteMarker(session, turn.lock, name, MarkAsDone(period - taken)).ok();
  if (!is_marked || !turn.lock.held()) {
    return {.status = RunOnceStatus::kCutOff,
            .message = "the lock was lost before the end of the job"};
  }
  return {.status = RunOnceStatus::kDone, .message = "done"};
}

PeriodResult PeriodNotStarted(const absl::Status& why) {
  const bool is_final = absl::IsInvalidArgument(why) || absl::IsPermissionDenied(why);
  return {is_final ? PeriodStatus::kRefused : PeriodStatus::kUnavailable,
          std::string(why.message())};
}

// Only operators read this marker, so errors are ignored.
void MarkFailure(const BlockingSession& session, const internal::Period& period) {
  const AcquireResult reserve = session.Acquire(period.failure_reserve, internal::Period::kProbe);
  if (reserve.granted()) (void)session.Acquire(period.failure_marker, period.FailureOptions());
}

// Tries the marker, and keeps trying during an outage for as long as the caller may wait.
AcquireResult Probe(const BlockingSession& session, const DistributedLock& lock,
                    const std::string& marker, const std::function<bool()>& may_wait) {
  AcquireResult probe = session.Acquire(marker, internal::Period::kProbe);
  while (probe.status == AcquireStatus::kUnavailable && lock.held() && may_wait()) {
    WarnOfRetry(lock, "check", marker, probe);
    probe = session.Acquire(marker, internal::Period::kProbe);
  }
  return probe;
}

PeriodResult RunIfDue(const BlockingSession& session, const AcquireResult& turn,
                      const internal::Period& period, const PeriodJob& job,
                      const std::function<bool()>& may_wait) {
  if (turn.status == AcquireStatus::kBusy) {
    return {PeriodStatus::kRunsElsewhere, "the job is still running elsewhere"};
  }
  if (!turn.granted()) return PeriodNotStarted(turn.ToStatus());
  AcquireResult probe = Probe(session, turn.lock, period.marker, may_wait);
  if (probe.status == AcquireStatus::kBusy) return {PeriodStatus::kAlreadyDone, "already done"};
  if (!probe.granted()) return PeriodNotStarted(probe.ToStatus());
  const std::vector<internal::Period::RecentMarker> markers = period.RecentMarkers(probe.lock);
  session.Release(std::move(probe.lock));
  if (std::string why = period.WhyTooLate(); !why.empty())
    return {PeriodStatus::kTooLate, std::move(why)};
  for (const internal::Period::RecentMarker& recent : markers) {
    probe = Probe(session, turn.lock, recent.name, may_wait);
    if (probe.status == AcquireStatus::kBusy) return {PeriodStatus::kTooLate, recent.why_too_late};
    if (!probe.granted()) return PeriodNotStarted(probe.ToStatus());
    session.Release(std::move(probe.lock));
  }
  if (!turn.lock.held()) return {PeriodStatus::kUnavailable, "the lock was lost before the job"};

  absl::Cleanup mark_failure = [&] { MarkFailure(session, period); };  // The job may also throw.
  if (!job(turn.lock, period.key)) return {PeriodStatus::kFailed, "the job failed"};
  if (turn.lock.held()) std::move(mark_failure).Cancel();
  const absl::Status marked = WriteMarker(session, turn.lock, period.marker, period.MarkOptions());
  if (marked.ok()) return {PeriodStatus::kRan, "done"};
  return {
      PeriodStatus::kUnmarked,
      absl::StrCat("the job ran, but is not marked as done and may run again: ", marked.message())};
}

}  // namespace

PeriodResult RunOncePerPeriod(BlockingClient& client, const std::string& name,
                              const PeriodOptions& options, const PeriodJob& job,
                              const std::stop_token& stop) {
  const absl::StatusOr<internal::Period> period =
      internal::Period::Make(name, options.every, options.period, options.keep);
  if (!period.ok()) return PeriodNotStarted(period.status());
  if (period->starts_in.count() > 0) client::PauseFor(period->starts_in, stop);
  const AcquireOptions acquire{.wait = std::max(options.wait.value_or(period->keep), kTry),
                               .max_hold = options.max_hold,
                               .lock_delay = options.lock_delay};
  const auto may_wait = [&, start = BootClock::now()] {
    return !stop.stop_requested() &&
           std::chrono::ceil<milliseconds>(BootClock::now() - start) < acquire.wait;
  };
  internal::WaitResult turn =
      internal::WaitForLock(internal::SourceFor(client.async(), options.session),
                            LockRequest::For(name, acquire), {.trusts_endpoints = true}, stop);
  if (!turn.session) return PeriodNotStarted(turn.ToStatus());
  if (const std::string doubt = period->DoubtOfKey(); !doubt.empty()) {
    internal::Internals::OwnerOf(turn.session)->core()->loop().warnings->WarnUnlessQuiet(doubt);
  }
  const BlockingSession session = internal::Internals::Blocking(turn.session);
  // A queued request also times out if the cluster has died, and the other run with it.
  if (turn.acquired.status == AcquireStatus::kTimedOut) {
    LockRequest again = LockRequest::For(name, acquire);
    again.options.wait = kTry;
    turn.acquired = session.Acquire(std::move(again), stop);
    if (turn.acquired.status != AcquireStatus::kBusy && !turn.acquired.granted())
      return {PeriodStatus::kUnavailable, internal::Period::kSilentCluster};
  }
  PeriodResult result = RunIfDue(session, turn.acquired, *period, job, may_wait);
  const bool has_run = result.status == PeriodStatus::kRan ||
                       result.status == PeriodStatus::kFailed ||
                       result.status == PeriodStatus::kUnmarked;
  const DistributedLock& lock = turn.acquired.lock;
  // If the job has not run, the caller that runs it must still learn of a crash.
  internal::ReleaseAndWait(*internal::Internals::LoopOf(client), internal::StateOf(lock), {},
                           /*is_unused=*/!has_run && lock.previous() != HoldEnd::kReleased);
  return result;
}

RunOnceResult RunOnce(BlockingClient& client, const std::string& name, milliseconds period,
                      const Job& job, const RunOnceOptions& options) {
  return RunOnceOrStop(client, name, period, job, options, {});
}

RunOnceResult RunOnceOrStop(BlockingClient& client, const std::string& name, milliseconds period,
                            const Job& job, const RunOnceOptions& options,
                            const std::stop_token& stop) {
  if (period < milliseconds(1) || period > milliseconds(kAtLeastMsMax)) {
    return Unavailable(absl::InvalidArgumentError("period must be between 1 ms and 31 days"));
  }
  // The open shows that the cluster replies. In the client's own session, the try could reach a stalled
  // node, which might grant it for the whole period after this process has given up and exited.
  SessionOptions of_job = internal::Inherit(
      options.session, internal::Internals::SharedOf(client.async())->options.session);
  const absl::StatusOr<BlockingSession> session = client.OpenSessionOrStop(std::move(of_job), stop);
  if (!session.ok()) return Unavailable(session.status());
  RunOnceResult result = RunIn(*session, client, name, period, job, options.until_done, stop);
  session->Close().IgnoreError();  // if this fails, the session expires after its TTL
  return result;
}

}  // namespace lockd
