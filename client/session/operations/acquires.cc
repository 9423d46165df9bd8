#include "client/session/operations/acquires.h"

#include <algorithm>
#include <cstddef>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/session/replies.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

constexpr size_t kAcknowledgementsKeptMax = 65'536;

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

// Returns a text such as "wait cycle: ann waits for a, ben for b". The text is empty if
// the server no longer knows the cycle.
std::string DescribeCycle(const google::protobuf::RepeatedPtrField<pb::CycleStep>& cycle) {
  std::string text;
  for (const pb::CycleStep& step : cycle) {
    text += text.empty() ? "wait cycle: " : ", ";
    if (step.lock_id().empty()) {
      text += "through locks that you may not read";
      continue;
    }
    absl::StrAppend(&text,
                    step.owner_id().empty() ? absl::StrCat("session ", step.session_id())
                                            : EscapeName(step.owner_id()),
                    &step == &*cycle.begin() ? " waits for " : " for ", EscapeName(step.lock_id()));
  }
  return text;
}

// Returns true if `result` is a final result that a correct server can give to this operation.
template <typename Result>
bool IsValidFinalResult(const Operation& operation, const Result& result) {
  switch (result.result()) {
    case pb::ACQUIRE_RESULT_GRANTED:
      return IsId(result.grant().token());
    case pb::ACQUIRE_RESULT_BUSY:
    case pb::ACQUIRE_RESULT_TIMED_OUT:
    case pb::ACQUIRE_RESULT_CANCELLED:
    case pb::ACQUIRE_RESULT_LIMIT:
    case pb::ACQUIRE_RESULT_DEADLOCK:
      return true;
    case pb::ACQUIRE_RESULT_NO_HOLD:
      return operation.as<Converting>() != nullptr;
    default:
      return false;
  }
}

}  // namespace

// ---- Starting and sending

OperationId Acquires::Start(LocalTime now, const AcquireSpec& spec) {
  Operation& operation = table_.Add();
  const OperationId id = operation.id;
  if (context_.life != Life::kOpening && context_.life != Life::kLive) {
    Report(id, AcquireStatus::kSessionLost, context_.end_message);
  } else if (const std::string why = WhyInvalid(spec); !why.empty()) {
    Report(id, AcquireStatus::kInvalid, why);
  } else if (queue_.is_full()) {
    Report(id, AcquireStatus::kLimit, queue_.FullMessage(), context_.config.operation_timeout_ms);
  } else {
    table_.SetState(operation, Acquiring());
    operation.spec = spec;
    std::chrono::milliseconds& max_hold = operation.spec.options.max_hold;
    max_hold = std::min(max_hold, std::chrono::milliseconds(kDurationMsMax));
    queue_.Push(now, operation);
    return id;
  }
  table_.Remove(operation);
  return id;
}

void Acquires::SendQueued(LocalTime now) {
  while (queue_.has_entries() && sender_.HasRoomForAcquire()) {
    Operation* const operation = queue_.front();
    if (operation == nullptr) {
      queue_.PopRemoved();
      continue;
    }
    if (!sender_.MaySendAcquire(now)) return;
    sender_.Send(now, TakeQueued(now));
  }
}

Request& Acquires::TakeQueued(LocalTime now) {
  Operation& operation = *queue_.front();
  queue_.PopToSend(now);
  Request& request = window_.Add(RequestKind::kAcquire, operation.id);
  table_.SetAcquireId(operation, request.sequence);
  if (operation.as<Converting>() != nullptr) conversions_.OnSending(operation);
  return request;
}

// ---- Ending without a grant

void Acquires::Abandon(Operation& operation, AcquireStatus status, absl::string_view message) {
  AcquireProgress& progress = *operation.progress();
  if (progress.is_abandoned) return;
  if (progress.stage == AcquireProgress::Stage::kUnsent) {
    Fail(operation, status, message);
  } else if (operation.as<Converting>() != nullptr) {
    conversions_.Cancel(operation, ConvertStatusOf(status));
  } else {
    table_.SetTimer(operation, kNeverLocal);
    Report(operation.id, status, message);
    progress.is_abandoned = true;
    sender_.QueueUrgent(RequestKind::kCancel, operation.id);
  }
}

void Acquires::OnTimeout(Operation& operation) {
  if (operation.is_at(AcquireProgress::Stage::kQueued)) {
    Abandon(operation, AcquireStatus::kTimedOut, "");
    return;
  }
  Abandon(operation, AcquireStatus::kUnavailable,
          overload_message_.empty() ? context_.endpoint_errors.Because("no leader answered in time")
                                    : overload_message_);
}

void Acquires::OnSessionEnded(Operation& operation) {
  Fail(operation, AcquireStatus::kSessionLost, context_.end_message);
}

void Acquires::Report(OperationId acquire, AcquireStatus status, absl::string_view message,
                      int64_t retry_after_ms) {
  AcquireDone& done = context_.actions.acquires.emplace_back();
  done.operation = acquire;
  done.status = status;
  done.message = std::string(message);
  done.retry_after_ms = retry_after_ms;
}

void Acquires::Fail(Operation& operation, AcquireStatus status, absl::string_view message,
                    int64_t retry_after_ms) {
  if (operation.as<Converting>() != nullptr) {
    conversions_.Finish(operation, ConvertStatusOf(status), message, retry_after_ms);
    return;
  }
  if (!operation.progress()->is_abandoned) Report(operation.id, status, message, retry_after_ms);
  queue_.Remove(operation);
}

// ---- Results from the server

template <typename Result>
void Acquires::OnFinalResult(LocalTime now, Operation& operation, const Result& result,
                             int64_t retry_after_ms) {
  switch (result.result()) {
    case pb::ACQUIRE_RESULT_GRANTED:
      OnGranted(now, operation, result.grant());
      return;
    case pb::ACQUIRE_RESULT_BUSY: {
      // If the wait was used up before the request could be sent, it was sent as a try.
      const bool is_try = operation.spec.options.wait == kTry;
      Fail(operation, is_try ? AcquireStatus::kBusy : AcquireStatus::kTimedOut, "");
      return;
    }
    case pb::ACQUIRE_RESULT_TIMED_OUT:
      Fail(operation, AcquireStatus::kTimedOut, "");
      return;
    case pb::ACQUIRE_RESULT_CANCELLED:
      // The message blames an operator. If this client cancelled the request itself, the caller
      // gets the status of that cancellation instead.
      Fail(operation, AcquireStatus::kCancelled, kUnlockedByOperator);
      return;
    case pb::ACQUIRE_RESULT_LIMIT:
      Fail(operation, AcquireStatus::kLimit,
           result.limit_message().empty()
               ? absl::StrCat("the cluster has reached its limit ", result.limit_name())
               : result.limit_message(),
           retry_after_ms);
      return;
    case pb::ACQUIRE_RESULT_DEADLOCK:
      Fail(operation, AcquireStatus::kDeadlock, DescribeCycle(result.cycle()));
      return;
    case pb::ACQUIRE_RESULT_NO_HOLD:
      conversions_.Finish(operation, ConvertStatus::kNoHold);
      return;
    default:
      LOCKD_UNREACHABLE("acquire result ", static_cast<int>(result.result()));
  }
}

void Acquires::OnGranted(LocalTime now, Operation& operation, const pb::Grant& grant) {
  const auto* const acquiring = operation.as<Acquiring>();
  if (acquiring == nullptr) {
    conversions_.OnGranted(operation, grant);
    return;
  }
  if (acquiring->progress.is_abandoned) {
    LOCKD_REACH(kClientReleasesGrantAfterCancel);
    holds_.ReleaseUndelivered(operation, grant);
  } else if (acquiring->is_revoked) {
    Report(operation.id, AcquireStatus::kCancelled, kUnlockedByOperator);
    holds_.ReleaseUndelivered(operation, grant);
  } else {
    holds_.Begin(now, operation, grant);
  }
}

bool Acquires::OnReply(LocalTime now, Request& request, const pb::AcquireReply& reply) {
  overload_message_.clear();
  Operation* const operation = table_.Find(request.operation);
  if (operation == nullptr || !operation->is_at(AcquireProgress::Stage::kUnanswered)) {
    window_.Answered(request);
    return true;
  }
  if (reply.result() == pb::ACQUIRE_RESULT_QUEUED) {
    window_.Answered(request);
    operation->progress()->stage = AcquireProgress::Stage::kQueued;
    if (reply.cycle_size() > 0) {
      context_.actions.deadlocks.push_back({operation->id, DescribeCycle(reply.cycle())});
    }
    return true;
  }
  if (!IsValidFinalResult(*operation, reply)) return false;
  window_.Answered(request);
  OnFinalResult(now, *operation, reply, RetryAfterMs(reply.retry_after_ms()));
  return true;
}

bool Acquires::OnCancelReply(LocalTime now, Request& request, const pb::CancelReply& reply) {
  Operation* const operation = table_.Find(request.operation);
  if (operation == nullptr || !operation->awaits_outcome()) {
    window_.Answered(request);
    return true;
  }
  switch (reply.result()) {
    case pb::CANCEL_RESULT_CANCELLED:
    case pb::CANCEL_RESULT_ENDED:
      window_.Answered(request);
      Settle(*operation);
      Fail(*operation, AcquireStatus::kCancelled, "");
      return true;
    case pb::CANCEL_RESULT_TOO_LATE:
      if (reply.outcome().result() != pb::ACQUIRE_RESULT_GRANTED ||
          !IsId(reply.outcome().grant().token())) {
        return false;
      }
      window_.Answered(request);
      Settle(*operation);
      OnGranted(now, *operation, reply.outcome().grant());
      return true;
    default:
      return false;
  }
}

bool Acquires::OnOutcome(LocalTime now, const pb::AcquireOutcome& outcome) {
  const Sequence acquire_id(outcome.acquire_id());
  if (!window_.WasUsed(acquire_id)) return false;
  if (outcome.result() == pb::ACQUIRE_RESULT_GRANTED && !IsId(outcome.grant().token())) {
    return false;
  }
  Operation* const operation = table_.FindByAcquireId(acquire_id);
  if (operation == nullptr || !operation->awaits_outcome()) {
    LOCKD_REACH(kOutcomeRepeated);
    // The server repeats an outcome until its acknowledgement arrives.
    Acknowledge(acquire_id);
    return true;
  }
  if (!IsValidFinalResult(*operation, outcome)) return false;
  Settle(*operation);
  OnFinalResult(now, *operation, outcome, 0);
  return true;
}

void Acquires::OnRejected(Request& request, const pb::Error& error) {
  Operation* const operation = table_.Find(request.operation);
  window_.Answered(request);
  if (operation == nullptr || !operation->is_at(AcquireProgress::Stage::kUnanswered)) return;
  const bool is_denied = error.code() == pb::ERROR_CODE_PERMISSION_DENIED;
  Fail(*operation, is_denied ? AcquireStatus::kDenied : AcquireStatus::kInvalid, error.message());
}

// Called when the final outcome arrives in another frame than the reply to the acquire request.
// That request then no longer needs a reply, and the server may forget the outcome.
void Acquires::Settle(const Operation& operation) {
  Acknowledge(operation.acquire_id);
  Request* const request = window_.Find(operation.acquire_id);
  if (request == nullptr) return;
  LOCKD_REACH(kOutcomeOvertakesAcquireReply);
  window_.Answered(*request);
}

// The list is bounded. If an acknowledgement is dropped, the next attach reports the outcome again.
void Acquires::Acknowledge(Sequence acquire_id) {
  if (context_.acknowledgements.size() < kAcknowledgementsKeptMax) {
    context_.acknowledgements.push_back(acquire_id);
  }
}

}  // namespace lockd::client
