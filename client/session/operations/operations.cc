#include "client/session/operations/operations.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/view/from_wire.h"

namespace lockd::client {
namespace {

constexpr int kSlotBits = 24;
constexpr uint64_t kSlotMask = (uint64_t{1} << kSlotBits) - 1;
// The longest that a server takes. Above that a duration is as good as for ever.
constexpr std::chrono::milliseconds kDurationMax{kDurationMsMax};

ConvertStatus ConvertStatusOf(AcquireStatus status) {
  switch (status) {
    case AcquireStatus::kGranted:
      return ConvertStatus::kConverted;
    case AcquireStatus::kBusy:
      return ConvertStatus::kBusy;
    case AcquireStatus::kTimedOut:
      return ConvertStatus::kTimedOut;
    case AcquireStatus::kCancelled:
      return ConvertStatus::kCancelled;
    case AcquireStatus::kUnavailable:
      return ConvertStatus::kUnavailable;
    case AcquireStatus::kSessionLost:
      return ConvertStatus::kSessionLost;
    case AcquireStatus::kLimit:
      return ConvertStatus::kLimit;
    case AcquireStatus::kDenied:
      return ConvertStatus::kDenied;
    case AcquireStatus::kInvalid:
      return ConvertStatus::kInvalid;
    case AcquireStatus::kDeadlock:
      return ConvertStatus::kDeadlock;
  }
  LOCKD_UNREACHABLE("acquire status");
}

// From the wire; no honest one is out of this range.
ClusterTime ToClusterTime(int64_t ms) {
  return ClusterTime(std::clamp<int64_t>(ms, 0, int64_t{1} << 62));
}

}  // namespace

// ---- The slab

Operations::Operation* Operations::Find(OperationId id) {
  const uint64_t slot = id.value() & kSlotMask;
  if (id.is_zero() || slot >= operations_.size() || operations_[slot].id != id) return nullptr;
  return &operations_[slot];
}

const Operations::Operation* Operations::Find(OperationId id) const {
  return const_cast<Operations*>(this)->Find(id);
}

Operations::Operation& Operations::NewOperation(LocalTime now) {
  uint64_t slot = 0;
  if (free_operations_.empty()) {
    slot = operations_.size();
    LOCKD_CHECK(slot <= kSlotMask, "too many operations");
    operations_.emplace_back();
  } else {
    slot = free_operations_.back();
    free_operations_.pop_back();
  }
  Operation& operation = operations_[slot];
  operation.id = OperationId(next_operation_++ << kSlotBits | slot);
  operation.called_at = now;
  ++operation_count_;
  return operation;
}

void Operations::Free(Operation& operation) {
  SetTimer(operation, kNeverLocal);
  if (!operation.sequence.is_zero()) by_sequence_.erase(operation.sequence);
  if (operation.phase == Phase::kLocal) --waiting_count_;
  if (operation.phase == Phase::kHeld) --hold_count_;
  if (operation.phase == Phase::kSettingValue) --value_change_count_;
  free_operations_.push_back(static_cast<uint32_t>(operation.id.value() & kSlotMask));
  operation = Operation{};
  --operation_count_;
}

void Operations::SetTimer(Operation& operation, LocalTime at) {
  if (operation.timer == at) return;
  if (operation.timer != kNeverLocal) timers_.erase({operation.timer, operation.id});
  operation.timer = at;
  if (at != kNeverLocal) timers_.insert({at, operation.id});
}

Stake Operations::stake() const {
  const Operation* const next = waiting_.empty() ? nullptr : Find(waiting_.front());
  const bool needs_level =
      !early_value_changes_.empty() || (next != nullptr && next->asked.may_deadlock);
  Stake stake{.can_be_lost = operation_count_ > waiting_count_,
              .unanswered_since = window_.in_flight_since(),
              .needs_feature_level = needs_level && context_.feature_level == 0};
  const Request* oldest = window_.Oldest();
  if (oldest != nullptr && oldest->in_flight) stake.oldest_sent_at = oldest->sent_at;
  return stake;
}

// ---- What callers ask for

OperationId Operations::Acquire(LocalTime now, const Asked& asked) {
  const AcquireOptions& options = asked.options;
  Operation& operation = NewOperation(now);
  const OperationId id = operation.id;
  if (context_.life != Life::kOpening && context_.life != Life::kLive) {
    EndWithoutHold(operation, AcquireStatus::kSessionLost, context_.end_message, 0);
  } else if (const std::string why = WhyInvalid(asked); !why.empty()) {
    EndWithoutHold(operation, AcquireStatus::kInvalid, why, 0);
  } else if (waiting_count_ >= context_.config.pending_operations_max) {
    EndWithoutHold(operation, AcquireStatus::kLimit,
                   absl::StrCat("the limit pending_operations_max (",
                                context_.config.pending_operations_max, ") is reached"),
                   context_.config.operation_timeout_ms);
  } else {
    operation.asked = asked;
    operation.asked.options.max_hold = std::min(options.max_hold, kDurationMax);
    QueueAcquire(now, operation);
  }
  return id;
}

void Operations::QueueAcquire(LocalTime now, Operation& operation) {
  std::chrono::milliseconds& wait = operation.asked.options.wait;
  operation.phase = Phase::kLocal;
  if (wait == kTry) {
    SetTimer(operation, AddMs(now, context_.config.operation_timeout_ms));
  } else if (wait != kWaitWithoutLimit) {
    wait = std::min(wait, kDurationMax);
    SetTimer(operation, AddMs(now, wait.count() + context_.config.answer_slack_ms));
  }
  waiting_.push_back(operation.id);
  ++waiting_count_;
  ForgetEndedWaiting();
}

// Acquires that ended while they waited here leave their place in the queue behind.
void Operations::ForgetEndedWaiting() {
  if (waiting_.size() <= 2 * waiting_count_ + 64) return;
  std::erase_if(waiting_, [this](OperationId id) { return Find(id) == nullptr; });
}

void Operations::Cancel(OperationId acquire) {
  Operation* operation = Find(acquire);
  if (operation == nullptr || operation->abandoned) return;
  switch (operation->phase) {
    case Phase::kLocal:
    case Phase::kUnanswered:
    case Phase::kQueued:
      Abandon(*operation, AcquireStatus::kCancelled, "");
      return;
    case Phase::kFree:
    case Phase::kHeld:
    case Phase::kReleasing:
    case Phase::kSettingValue:
      return;
  }
}

bool Operations::Release(LocalTime now, OperationId hold, bool is_unused) {
  Operation* operation = Find(hold);
  if (operation == nullptr || operation->phase != Phase::kHeld) return false;
  --hold_count_;
  operation->caller_waits = true;
  operation->is_unused = is_unused;
  SetTimer(*operation, AddMs(now, context_.config.operation_timeout_ms));
  StartRelease(*operation, operation->sequence);
  return true;
}

OperationId Operations::SetValue(LocalTime now, OperationId hold, std::string value) {
  Operation& change = NewOperation(now);
  const OperationId id = change.id;
  change.phase = Phase::kSettingValue;
  change.caller_waits = true;
  ++value_change_count_;
  Operation* const held = Find(hold);
  if (context_.life != Life::kLive) {
    EndValueChange(change, SetValueStatus::kSessionLost);
  } else if (held == nullptr || held->phase != Phase::kHeld) {
    EndValueChange(change, SetValueStatus::kNotHeld);
  } else if (value.size() > kValueBytesMax ||
             value_change_count_ > context_.config.pending_operations_max) {
    EndValueChange(change, SetValueStatus::kLimit);
  } else {
    change.asked.value = std::move(value);
    change.hold = hold;
    change.target = held->sequence;
    SetTimer(change, AddMs(now, context_.config.operation_timeout_ms));
    Operation* const last = Find(std::exchange(held->value_change, id));
    if (last == nullptr) {
      SendValueChange(id);
    } else {
      last->value_change = id;
    }
  }
  return id;
}

bool Operations::IsHeld(OperationId hold, LocalTime now) const {
  return now < SafeUntil(hold);
}

LocalTime Operations::SafeUntil(OperationId hold) const {
  const Operation* operation = Find(hold);
  if (context_.life != Life::kLive || operation == nullptr || operation->phase != Phase::kHeld) {
    return LocalTime(0);
  }
  return std::min(context_.lease.deadline(), operation->hold_deadline);
}

// ---- What becomes of them

void Operations::OnTime(LocalTime now) {
  while (!timers_.empty() && timers_.begin()->first <= now) {
    Operation* operation = Find(timers_.begin()->second);
    LOCKD_CHECK(operation != nullptr, "a timer of no operation");
    SetTimer(*operation, kNeverLocal);
    OnTimer(*operation);
  }
}

void Operations::OnTimer(Operation& operation) {
  switch (operation.phase) {
    case Phase::kLocal:
    case Phase::kUnanswered:
      Abandon(operation, AcquireStatus::kUnavailable,
              acquires_refused_.empty() ? context_.troubles.Because("no leader answered in time")
                                        : acquires_refused_);
      return;
    case Phase::kQueued:
      Abandon(operation, AcquireStatus::kTimedOut, "");
      return;
    case Phase::kHeld:
      LOCKD_REACH(kClientMaxHoldOver);
      // Its maximum. The server ends the hold by itself, a little later.
      context_.actions.lost.push_back({operation.id});
      EndConversionOf(operation);
      LeaveToServer(operation);
      Free(operation);
      return;
    case Phase::kReleasing:
      context_.actions.releases.push_back(
          {.hold = operation.id, .status = ReleaseStatus::kUnavailable});
      operation.caller_waits = false;
      return;
    case Phase::kSettingValue:
      context_.actions.values.push_back(
          {.change = operation.id, .status = SetValueStatus::kUnavailable});
      operation.caller_waits = false;
      return;
    case Phase::kFree:
      break;
  }
  LOCKD_UNREACHABLE("a timer of a free operation");
}

// What the next attach does not list is given back as unused, and such a hold is to leave its names
// closed for a time. Listing what is over already does no harm.
void Operations::LeaveToServer(const Operation& operation) {
  constexpr size_t kLeftToServerMax = 1'024;
  const AcquireOptions& options = operation.asked.options;
  if (options.at_least.count() == 0 && options.lock_delay.count() == 0) return;
  if (left_to_server_.size() >= kLeftToServerMax) left_to_server_.pop_front();
  left_to_server_.push_back(operation.sequence);
}

void Operations::Complete(Operation& operation, AcquireStatus status, absl::string_view message,
                          int64_t retry_after_ms) {
  AcquireDone& done = context_.actions.acquires.emplace_back();
  done.operation = operation.id;
  done.status = status;
  done.message = std::string(message);
  done.retry_after_ms = retry_after_ms;
  if (status == AcquireStatus::kGranted) {
    done.grant = operation.grant;
    done.hold_deadline = operation.hold_deadline;
    done.is_wanted = operation.is_wanted;
  }
}

void Operations::EndWithoutHold(Operation& operation, AcquireStatus status,
                                absl::string_view message, int64_t retry_after_ms) {
  if (operation.is_conversion) {
    EndConversion(operation, ConvertStatusOf(status), message, retry_after_ms);
    return;
  }
  if (!operation.abandoned) Complete(operation, status, message, retry_after_ms);
  Free(operation);
}

// The caller gets its answer now. What the server may have made of the request, or may still make
// of it, stays in the care of the machine: the cancel goes out, and what was granted is released.
//
// The caller of a conversion has to know how it holds the lock. So that one waits for what the
// cancel finds, or for the end of the session.
void Operations::Abandon(Operation& operation, AcquireStatus status, absl::string_view message) {
  if (operation.phase == Phase::kLocal) {
    EndWithoutHold(operation, status, message, 0);
    return;
  }
  SetTimer(operation, kNeverLocal);
  if (operation.if_cancelled.has_value()) return;
  if (operation.is_conversion) {
    operation.if_cancelled = ConvertStatusOf(status);
  } else {
    Complete(operation, status, message, 0);
    operation.abandoned = true;
  }
  urgent_.emplace_back(RequestKind::kCancel, operation.id);
}

void Operations::SetGrant(Operation& operation, const pb::Grant& grant) {
  operation.grant = {.token = FencingToken(grant.token()),
                     .fence_floor = FencingToken(grant.fence_floor()),
                     .previous = FromWire(grant.previous()),
                     .acquire = operation.sequence};
  operation.is_wanted |= grant.is_wanted();
  operation.granted_at = ToClusterTime(grant.granted_time_ms());
  operation.ends_at = ToClusterTime(grant.hold_deadline_ms());
}

void Operations::OnGranted(LocalTime now, Operation& operation, const pb::Grant& grant) {
  if (operation.is_conversion) {
    OnConverted(operation, grant);
    return;
  }
  SetGrant(operation, grant);
  if (!operation.asked.is_plain()) {
    context_.feature_level = std::max(context_.feature_level, kModesFeatureLevel);
  }
  if (operation.abandoned) {
    LOCKD_REACH(kClientReleasesGrantAfterCancel);
    StartRelease(operation, operation.sequence);
    return;
  }
  if (operation.is_revoked) {
    Complete(operation, AcquireStatus::kCancelled, kUnlockedByOperator, 0);
    operation.abandoned = true;
    SetTimer(operation, kNeverLocal);
    StartRelease(operation, operation.sequence);
    return;
  }
  if (!operation.ends_at.is_zero()) {
    operation.hold_deadline = context_.lease.HoldDeadline(operation.first_sent_at,
                                                          operation.granted_at, operation.ends_at);
  }
  const std::chrono::milliseconds max_hold = operation.asked.options.max_hold;
  if (max_hold.count() > 0) {
    // It was granted before now, whatever the server says.
    operation.hold_deadline = std::min(operation.hold_deadline, AddMs(now, max_hold.count()));
  }
  operation.phase = Phase::kHeld;
  ++hold_count_;
  SetTimer(operation, operation.hold_deadline);
  Complete(operation, AcquireStatus::kGranted, "", 0);
}

// A plain hold is released by its name and token instead.
void Operations::StartRelease(Operation& operation, Sequence by) {
  operation.phase = Phase::kReleasing;
  operation.target = by;
  EndConversionOf(operation);
  urgent_.emplace_back(RequestKind::kRelease, operation.id);
}

void Operations::SendValueChange(OperationId change) {
  if (context_.feature_level >= kModesFeatureLevel) {
    urgent_.emplace_back(RequestKind::kSetValue, change);
  } else {
    early_value_changes_.push_back(change);
  }
}

void Operations::EndValueChange(Operation& change, SetValueStatus status) {
  if (change.caller_waits)
    context_.actions.values.push_back({.change = change.id, .status = status});
  const OperationId next = change.value_change;
  Free(change);
  if (Find(next) != nullptr) SendValueChange(next);
}

void Operations::SendEarlyValueChanges() {
  if (context_.feature_level == 0) return;
  // The end of one may add the one after it.
  for (size_t i = 0; i < early_value_changes_.size(); ++i) {
    const OperationId id = early_value_changes_[i];
    if (context_.feature_level >= kModesFeatureLevel) {
      urgent_.emplace_back(RequestKind::kSetValue, id);
    } else {
      EndValueChange(*Find(id), SetValueStatus::kUnavailable);
    }
  }
  early_value_changes_.clear();
}

void Operations::End(Operation& operation) {
  switch (operation.phase) {
    case Phase::kFree:
      return;
    case Phase::kLocal:
    case Phase::kUnanswered:
    case Phase::kQueued:
      EndWithoutHold(operation, AcquireStatus::kSessionLost, context_.end_message, 0);
      return;
    case Phase::kHeld:
      context_.actions.lost.push_back({operation.id});
      break;
    case Phase::kReleasing:
      if (!operation.caller_waits) break;
      context_.actions.releases.push_back(
          {.hold = operation.id, .status = ReleaseStatus::kSessionLost});
      break;
    case Phase::kSettingValue:
      if (!operation.caller_waits) break;
      context_.actions.values.push_back(
          {.change = operation.id, .status = SetValueStatus::kSessionLost});
      break;
  }
  Free(operation);
}

void Operations::EndAllButGrantsOnTheWay() {
  for (Operation& operation : operations_) {
    const bool may_close_names = operation.asked.options.at_least.count() > 0;
    const bool is_given_back = operation.phase == Phase::kReleasing && operation.abandoned;
    if (!may_close_names || !(operation.is_open() || is_given_back)) {
      End(operation);
    } else if (!operation.abandoned) {
      Abandon(operation, AcquireStatus::kSessionLost, context_.end_message);
    }
  }
  early_value_changes_.clear();
}

void Operations::EndAll() {
  for (Operation& operation : operations_) End(operation);
  waiting_.clear();
  urgent_.clear();
  early_value_changes_.clear();
  context_.acknowledgements.clear();
  reconciles_.clear();
  reconciles_unanswered_ = 0;
  left_to_server_.clear();
  window_ = RequestWindow();
  resume_at_ = kNeverLocal;
}

}  // namespace lockd::client
