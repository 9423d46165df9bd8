#include "client/api/session_source.h"

#include <chrono>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/api/blocking_call.h"
#include "client/api/locking_thread.h"
#include "client/api/process_exit.h"
#include "client/calls/client_shared.h"
#include "client/calls/open_call.h"
#include "client/net/background_loop.h"
#include "client/session/link/endpoint_errors.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"

namespace lockd::internal {
namespace {

AcquireStatus StatusOfFailedOpen(const absl::Status& status) {
  if (absl::IsCancelled(status)) return AcquireStatus::kCancelled;
  if (absl::IsAborted(status)) return AcquireStatus::kSessionLost;
  if (absl::IsUnavailable(status)) return AcquireStatus::kUnavailable;
  if (absl::IsPermissionDenied(status)) return AcquireStatus::kDenied;
  return AcquireStatus::kInvalid;
}

bool HasExitEndedClient(const SessionOwner& session) {
  const BackgroundLoop* const loop = session.core()->loop().background;
  return ExitToken().stop_requested() && loop != nullptr && loop->is_stopping();
}

}  // namespace

std::shared_ptr<SessionSource> SessionSource::Of(BlockingSession session) {
  LOCKD_CHECK(static_cast<bool>(session.async()),
              "a mutex was made from a session that is empty or was moved from");
  auto source = std::make_shared<SessionSource>();
  source->given_ = std::move(session);
  return source;
}

std::shared_ptr<SessionSource> SessionSource::Of(BlockingClient& client, SessionOptions options) {
  auto source = std::make_shared<SessionSource>();
  source->loop_ = client.loop_;
  source->shared_ = client.shared_;
  source->options_ = std::move(options);
  return source;
}

bool SessionSource::is_quiet() const {
  return reopens() ? shared_->options.quiet : given_.async().owner()->core()->validity()->is_quiet;
}

ThreadHolds& SessionSource::thread_holds() const {
  return reopens() ? shared_->thread_holds : given_.async().owner()->thread_holds();
}

const Claim* SessionSource::FindOwnHold(const std::vector<Claim>& wanted,
                                        const HoldState* ignored) const {
  return thread_holds().FindConflict(LockingThread::Current().id(), wanted, ignored);
}

AcquireResult SessionSource::Acquire(const LockRequest& request, const LockDeadline& deadline,
                                     ClusterId* cluster) {
  // The error is not immediate, because programs may pass a hold to another thread without hand_on().
  const bool may_deadlock =
      reopens() && !deadline.has_limit() && FindOwnHold(request.claims) != nullptr;
  AcquireResult result =
      AcquireInAnySession(request, may_deadlock ? deadline.AtMost(kLongWait) : deadline, cluster);
  if (may_deadlock &&
      (result.status == AcquireStatus::kTimedOut || result.status == AcquireStatus::kUnavailable)) {
    if (const Claim* const own = FindOwnHold(request.claims)) {
      return ResultOf(
          AcquireStatus::kDeadlock,
          absl::StrCat("this thread has locked ", EscapeName(own->name),
                       " through another mutex object, which was not unlocked within 10 s; unlock "
                       "that first, or call its hand_on() if another thread will"));
    }
    result = AcquireInAnySession(request, deadline, cluster);
  }
  if (result.granted()) {
    StateOf(result.lock)->thread = LockingThread::Current().id();
    thread_holds().Add(StateOf(result.lock));
  } else if (result.status == AcquireStatus::kBusy && FindOwnHold(request.claims) != nullptr) {
    LockingThread::Current().OnBlockedByOwnMutex();
  }
  return result;
}

void SessionSource::LogAttempt(const std::vector<Claim>& claims, const AcquireResult& result) {
  const auto bit = [](AcquireStatus status) { return 1U << static_cast<uint32_t>(status); };
  const uint32_t ordinary = bit(AcquireStatus::kGranted) | bit(AcquireStatus::kBusy) |
                            bit(AcquireStatus::kTimedOut) | bit(AcquireStatus::kCancelled) |
                            bit(AcquireStatus::kDeadlock);
  if (result.granted()) logged_statuses_ &= ~bit(AcquireStatus::kUnavailable);
  const uint32_t status = bit(result.status);
  if ((status & (ordinary | logged_statuses_.fetch_or(status))) != 0 || is_quiet()) return;
  PrintWarning(absl::StrCat("cannot lock ", QuoteForLog(claims.empty() ? "" : claims.front().name),
                            ": ", result.ToStatus().message()));
}

AcquireResult SessionSource::Open(const LockDeadline& deadline) {
  const absl::Status status = GetSession(deadline, ClusterId()).status();
  return ResultOf(status.ok() ? AcquireStatus::kGranted : StatusOfFailedOpen(status),
                  std::string(status.message()));
}

const absl::Status& SessionSource::client_options_status() const {
  return shared_->options_status;
}

BlockingSession SessionSource::LastSession() {
  const MutexLock lock(&mutex_);
  return BlockingSession(session_);
}

AcquireResult SessionSource::AcquireInAnySession(LockRequest request, const LockDeadline& deadline,
                                                 ClusterId* cluster) {
  // If the session is lost, the request is repeated in a new one until the deadline. Even a try is
  // repeated once, because its session may have been lost before the call.
  for (bool is_retry = false;; is_retry = true) {
    const absl::StatusOr<BlockingSession> session = GetSession(deadline, *cluster);
    if (!session.ok()) {
      return ResultOf(StatusOfFailedOpen(session.status()),
                      std::string(session.status().message()));
    }
    if (cluster->is_zero()) *cluster = session->cluster_id();
    if (*cluster != session->cluster_id()) {  // a later call has opened this session
      return ResultOf(
          AcquireStatus::kSessionLost,
          absl::StrCat("the wait began in cluster ", *cluster,
                       ", but the endpoints now lead to cluster ", session->cluster_id()));
    }
    request.options.wait = deadline.left();
    AcquireResult result = session->Acquire(request, deadline.stop());
    if ((result.status == AcquireStatus::kCancelled ||
         result.status == AcquireStatus::kSessionLost) &&
        HasExitEndedClient(*session->async().owner())) {
      return ResultOf(result.status, kClientEnded);  // GrantedOrThrow recognizes this message.
    }
    if (result.status != AcquireStatus::kSessionLost || !reopens()) return result;
    if (deadline.has_passed() && (is_retry || !deadline.is_try())) {
      return ResultOf(deadline.is_try() ? AcquireStatus::kUnavailable : deadline.missed_status(),
                      std::move(result.message));
    }
  }
}

absl::StatusOr<BlockingSession> SessionSource::GetSession(const LockDeadline& deadline,
                                                          ClusterId cluster) {
  if (!reopens()) return given_;
  if (loop_->IsInherited()) return absl::AbortedError(kClientEnded);
  const LockDeadline limit = deadline.WithTimeForReply();
  const LockDeadline first_open(options_.operation_timeout);
  const std::stop_callback when_ended(loop_->ended(), [this] {
    const MutexLock lock(&mutex_);
    opened_.NotifyAll();
  });
  for (bool has_waited = false;; has_waited = true) {
    bool must_open = false;
    uint64_t attempts = 0;
    {
      const MutexLock lock(&mutex_);
      if (loop_->is_stopping()) return absl::AbortedError(kClientEnded);
      if (HasLiveSession()) return BlockingSession(session_);
      if (limit.is_cancelled()) return absl::CancelledError("a stop was requested");
      if (limit.has_passed()) {
        const bool has_cause = has_waited && !last_open_.ok();
        return absl::UnavailableError(absl::StrCat("no session could be opened in time",
                                                   has_cause ? ": " : "",
                                                   has_cause ? last_open_.message() : ""));
      }
      if (has_waited && !last_open_.ok() && !IsWorthRetrying(deadline, first_open)) {
        return client::WithoutPermanence(last_open_);
      }
      must_open = !std::exchange(is_opening_, true);
      if (must_open) open_timeout_ = LockDeadline(options_.operation_timeout);
      attempts = attempts_;
    }
    loop_->CheckMayBlock("a blocking call");
    if (must_open) {
      WatchForExit();
      SessionOptions options = options_;
      if (!cluster.is_zero()) options.cluster_id = cluster;
      OpenStarter::Start(shared_, std::move(options), {},
                         [weak = weak_from_this()](absl::StatusOr<Session> opened) {
                           if (const auto self = weak.lock()) self->OnOpened(std::move(opened));
                         });
    }
    limit.Await(&mutex_, &opened_, [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return attempts_ != attempts || loop_->is_stopping();
    });
  }
}

bool SessionSource::HasLiveSession() const {
  if (!session_) return false;
  const SessionState state = session_.state();
  return state == SessionState::kHealthy || state == SessionState::kJeopardy;
}

// Returns whether to repeat a failed open. Until a session has been opened, the endpoints may be
// wrong, and lock() would wait for ever. So a call without a limit then repeats only an open that
// has ended before its timeout, as it does at a quota or a limit, and only until `first_open`.
bool SessionSource::IsWorthRetrying(const LockDeadline& deadline,
                                    const LockDeadline& first_open) const {
  if (!client::IsTransient(last_open_) || deadline.is_try()) return false;
  if (deadline.has_limit() || static_cast<bool>(session_)) return true;
  return !open_timeout_.has_passed() && !first_open.has_passed();
}

void SessionSource::OnOpened(absl::StatusOr<Session> opened) {
  const MutexLock lock(&mutex_);
  last_open_ = opened.status();
  if (opened.ok()) std::swap(session_, *opened);
  is_opening_ = false;
  ++attempts_;
  opened_.NotifyAll();
}

}  // namespace lockd::internal
