#include <lockd/distributed_lock.h>

#include <algorithm>

#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/driver/session_core.h"
#include "client/driver/validity.h"

namespace lockd {

bool DistributedLock::held() const {
  return hold_ != nullptr && hold_->IsHeld(BootClock::Read());
}

BootClock::time_point DistributedLock::safe_until() const {
  if (!held()) return BootClock::time_point();
  // Either may have been lost since; the earlier one, zero, says so.
  return BootClock::ToTimePoint(
      std::min(hold_->validity->deadline.Get(), hold_->hold_deadline.Get()));
}

std::stop_token DistributedLock::lost() const {
  return internal::TokenOf(hold_ == nullptr ? std::stop_source() : hold_->lost.Get(), !held());
}

std::stop_token DistributedLock::jeopardy() const {
  return hold_ == nullptr ? lost() : hold_->validity->JeopardyToken(BootClock::Read());
}

SessionState DistributedLock::state() const {
  const LocalTime now = BootClock::Read();
  return hold_ != nullptr && hold_->IsHeld(now) ? hold_->validity->StateAt(now)
                                                : SessionState::kLost;
}

absl::Status DistributedLock::ToStatus() const {
  if (hold_ == nullptr) return absl::FailedPreconditionError("no lock is held");
  return held() ? absl::OkStatus() : absl::AbortedError(hold_->WhyLost());
}

std::stop_token DistributedLock::wanted() const {
  return hold_ == nullptr ? std::stop_token() : internal::TokenOf(hold_->wanted, is_wanted());
}

bool DistributedLock::is_wanted() const {
  return hold_ != nullptr && hold_->is_wanted.load(std::memory_order_acquire);
}

std::string DistributedLock::value_error() const {
  if (hold_ == nullptr) return "";
  const MutexLock lock(&hold_->value_mutex);
  return hold_->value_error;
}

HoldEnd DistributedLock::previous() const {
  return hold_ == nullptr ? HoldEnd::kReleased : hold_->previous;
}

FencingToken DistributedLock::token() const {
  return FencingToken(hold_ == nullptr ? 0 : hold_->token.load(std::memory_order_acquire));
}

FencingToken DistributedLock::fence_floor() const {
  return FencingToken(hold_ == nullptr ? 0 : hold_->fence_floor.load(std::memory_order_relaxed));
}

HoldId DistributedLock::id() const {
  if (hold_ == nullptr) return {};
  return {.session_id = hold_->validity->session_id.load(std::memory_order_relaxed),
          .acquire_id = hold_->acquire.load(std::memory_order_relaxed)};
}

const std::string& DistributedLock::name() const {
  static const std::string none;
  return hold_ == nullptr ? none : hold_->asked.name;
}

std::vector<std::string> DistributedLock::names() const {
  std::vector<std::string> names;
  if (hold_ == nullptr) return names;
  names.reserve(1 + hold_->asked.also.size());
  names.push_back(hold_->asked.name);
  for (const Claim& claim : hold_->asked.also) names.push_back(claim.name);
  return names;
}

LockMode DistributedLock::mode() const {
  return hold_ == nullptr ? LockMode::kExclusive : hold_->mode.load(std::memory_order_acquire);
}

ReleaseStatus DistributedLock::Release() {
  DistributedLock lock = std::move(*this);
  if (lock.context_.background == nullptr) {
    return lock.held() ? ReleaseStatus::kReleased : ReleaseStatus::kNotHeld;
  }
  return internal::ReleaseAndWait(*lock.context_.background, std::exchange(lock.hold_, nullptr),
                                  {});
}

void DistributedLock::Reset() noexcept {
  if (hold_ == nullptr) return;
  const std::shared_ptr<internal::HoldState> hold = std::exchange(hold_, nullptr);
  internal::ReleaseHold(hold, false, nullptr);
  if (hold->is_blocking || internal::IsRunningExit()) {
    internal::AwaitSent(hold->session->core()->loop());
  }
}

internal::PendingRelease::PendingRelease(const PendingRelease& other)
    : hold_(other.hold_), is_unused_(other.is_unused_) {
  if (hold_ != nullptr) ++hold_->pending_releases;
}

const std::shared_ptr<internal::HoldState>& internal::StateOf(const DistributedLock& lock) {
  return lock.hold_;
}

void internal::PendingRelease::Drop() {
  if (--hold_->pending_releases == 0) ReleaseHold(hold_, is_unused_, nullptr);
}

absl::Status ConvertResult::ToStatus() const {
  const absl::string_view text = message.empty() ? ToString(status) : absl::string_view(message);
  switch (status) {
    case ConvertStatus::kConverted:
      return absl::OkStatus();
    case ConvertStatus::kBusy:
      return absl::AlreadyExistsError(text);
    case ConvertStatus::kTimedOut:
      return absl::DeadlineExceededError(text);
    case ConvertStatus::kCancelled:
      return absl::CancelledError(text);
    case ConvertStatus::kDeadlock:
    case ConvertStatus::kSessionLost:
      return absl::AbortedError(text);
    case ConvertStatus::kNoHold:
      return absl::FailedPreconditionError(text);
    case ConvertStatus::kUnavailable:
      return absl::UnavailableError(text);
    case ConvertStatus::kLimit:
      return absl::ResourceExhaustedError(text);
    case ConvertStatus::kDenied:
      return absl::PermissionDeniedError(text);
    case ConvertStatus::kInvalid:
      return absl::InvalidArgumentError(text);
  }
  return absl::InternalError("unknown status");
}

absl::Status AcquireResult::ToStatus() const {
  std::string text = message.empty() ? std::string(ToString(status)) : message;
  if (message.empty() && (status == AcquireStatus::kBusy || status == AcquireStatus::kTimedOut)) {
    text += ": it is held or delayed, or an earlier request waits for it; see lockctl explain";
  }
  switch (status) {
    case AcquireStatus::kGranted:
      return absl::OkStatus();
    case AcquireStatus::kBusy:
      return absl::AlreadyExistsError(text);
    case AcquireStatus::kTimedOut:
      return absl::DeadlineExceededError(text);
    case AcquireStatus::kCancelled:
      return absl::CancelledError(text);
    case AcquireStatus::kUnavailable:
      return absl::UnavailableError(text);
    case AcquireStatus::kSessionLost:
    case AcquireStatus::kDeadlock:
      return absl::AbortedError(text);
    case AcquireStatus::kLimit:
      return absl::ResourceExhaustedError(text);
    case AcquireStatus::kDenied:
      return absl::PermissionDeniedError(text);
    case AcquireStatus::kInvalid:
      return absl::InvalidArgumentError(text);
  }
  return absl::InternalError("unknown status");
}

}  // namespace lockd
