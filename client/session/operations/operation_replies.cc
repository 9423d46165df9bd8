// What the operations learn from the leader's replies and pushes.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/session/operations/operations.h"
#include "client/session/replies.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/base/text.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "protocol/parse_again.h"

namespace lockd::client {
namespace {

// "it waits for itself: ann waits for a, ben for b"; empty: it is not known any more.
std::string CircleOf(const google::protobuf::RepeatedPtrField<pb::CycleStep>& cycle) {
  std::string text;
  for (const pb::CycleStep& step : cycle) {
    text += text.empty() ? "it waits for itself: " : ", ";
    if (step.lock_id().empty()) {
      text += "over locks that you may not read";
      continue;
    }
    absl::StrAppend(&text,
                    step.owner_id().empty() ? absl::StrCat("session ", step.session_id())
                                            : EscapeName(step.owner_id()),
                    &step == &*cycle.begin() ? " waits for " : " for ", EscapeName(step.lock_id()));
  }
  return text;
}

constexpr size_t kAcknowledgementsKeptMax = 65'536;
constexpr char kTooNew[] =
    " (everything but plain exclusive locks needs a cluster at feature level 2)";

}  // namespace

// The marks first: a hold that has been revoked since its grant was never held here.
bool Operations::OnAttachReply(LocalTime now, const pb::AttachSessionReply& reply) {
  if (!OnMarks(reply.marks())) return false;
  for (const pb::AcquireOutcome& outcome : reply.outcomes()) {
    if (!OnOutcome(now, outcome)) return false;
  }
  Reconcile(now);
  return true;
}

Request* Operations::FindInFlight(uint32_t request_id) {
  Request* request = window_.FindByRequestId(request_id);
  return request != nullptr && request->in_flight ? request : nullptr;
}

bool Operations::OnReply(LocalTime now, Request& request, const FrameView& frame) {
  switch (request.kind) {
    case RequestKind::kAcquire: {
      pb::AcquireReply& reply = acquire_reply_;
      return frame.header.opcode == Opcode::kAcquire && ParseAgain(frame.payload, &reply) &&
             context_.AcceptStamp(reply.stamp()) && OnAcquireReply(now, request, reply);
    }
    case RequestKind::kRelease: {
      pb::ReleaseReply& reply = release_reply_;
      return frame.header.opcode == Opcode::kRelease && ParseAgain(frame.payload, &reply) &&
             context_.AcceptStamp(reply.stamp()) && OnReleaseReply(request, reply);
    }
    case RequestKind::kCancel: {
      pb::CancelReply reply;
      return frame.header.opcode == Opcode::kCancel && Parse(frame, &reply) &&
             context_.AcceptStamp(reply.stamp()) && OnCancelReply(now, request, reply);
    }
    case RequestKind::kSetValue: {
      pb::SetValueReply reply;
      return frame.header.opcode == Opcode::kSetValue && Parse(frame, &reply) &&
             context_.AcceptStamp(reply.stamp()) && OnSetValueReply(request, reply);
    }
    case RequestKind::kReconcile: {
      pb::ReconcileReply reply;
      if (frame.header.opcode != Opcode::kReconcile || !Parse(frame, &reply) ||
          !context_.AcceptStamp(reply.stamp())) {
        return false;
      }
      window_.Answered(request);
      if (--reconciles_unanswered_ == 0) reconciles_.clear();
      return true;
    }
  }
  LOCKD_UNREACHABLE("request kind");
}

bool Operations::OnError(LocalTime now, Request& request, const pb::Error& error) {
  switch (error.code()) {
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED: {
      // It was not executed; the same request goes out again, and others of its kind after it.
      window_.SetInFlight(request, false);
      LocalTime& from = request.kind == RequestKind::kAcquire ? acquires_from_ : others_from_;
      from = std::max(from, AddMs(now, RetryAfterMs(error.retry_after_ms())));
      if (request.kind == RequestKind::kAcquire) acquires_refused_ = error.message();
      return true;
    }
    case pb::ERROR_CODE_SESSION_ENDED:
      context_.OnEnded("the server says that the session is over");
      return true;
    case pb::ERROR_CODE_INVALID_ARGUMENT:
    case pb::ERROR_CODE_PERMISSION_DENIED:
      if (request.kind == RequestKind::kAcquire) {
        Operation* operation = Find(OperationId(request.subject));
        window_.Answered(request);
        if (operation == nullptr || operation->phase != Phase::kUnanswered) return true;
        if (error.code() == pb::ERROR_CODE_PERMISSION_DENIED) {
          EndWithoutHold(*operation, AcquireStatus::kDenied, error.message(), 0);
          return true;
        }
        const bool is_too_new = (operation->is_conversion || !operation->asked.is_plain()) &&
                                context_.feature_level < kModesFeatureLevel;
        EndWithoutHold(*operation, AcquireStatus::kInvalid,
                       absl::StrCat(error.message(), is_too_new ? kTooNew : ""), 0);
        return true;
      }
      [[fallthrough]];
    case pb::ERROR_CODE_BAD_SEQUENCE:
      // What became of the request cannot be found out any more. The session ends, and with it
      // whatever the request has left behind: by its TTL, since nothing renews it from here on.
      context_.Lose(absl::StrCat("the server refuses a request: ", error.message()));
      return true;
    default:
      return false;
  }
}

bool Operations::OnAcquireReply(LocalTime now, Request& request, const pb::AcquireReply& reply) {
  acquires_refused_.clear();
  Operation* operation = Find(OperationId(request.subject));
  if (operation == nullptr || operation->phase != Phase::kUnanswered) {
    window_.Answered(request);
    return true;
  }
  switch (reply.result()) {
    case pb::ACQUIRE_RESULT_GRANTED:
      if (!IsId(reply.grant().token())) return false;
      window_.Answered(request);
      OnGranted(now, *operation, reply.grant());
      return true;
    case pb::ACQUIRE_RESULT_QUEUED:
      window_.Answered(request);
      operation->phase = Phase::kQueued;
      if (reply.cycle_size() > 0) {
        context_.actions.deadlocks.push_back({operation->id, CircleOf(reply.cycle())});
      }
      return true;
    case pb::ACQUIRE_RESULT_BUSY:
    case pb::ACQUIRE_RESULT_TIMED_OUT:
    case pb::ACQUIRE_RESULT_CANCELLED:
    case pb::ACQUIRE_RESULT_LIMIT:
      window_.Answered(request);
      OnRefused(*operation, reply.result(), reply.limit_name(),
                RetryAfterMs(reply.retry_after_ms()));
      return true;
    case pb::ACQUIRE_RESULT_DEADLOCK:
      window_.Answered(request);
      OnRefused(*operation, reply.result(), CircleOf(reply.cycle()), 0);
      return true;
    case pb::ACQUIRE_RESULT_NO_HOLD:
      if (!operation->is_conversion) return false;
      window_.Answered(request);
      OnRefused(*operation, reply.result(), "", 0);
      return true;
    default:
      return false;
  }
}

bool Operations::OnReleaseReply(Request& request, const pb::ReleaseReply& reply) {
  if (reply.result() != pb::RELEASE_RESULT_RELEASED && reply.result() != pb::RELEASE_RESULT_STALE) {
    return false;
  }
  Operation* operation = Find(OperationId(request.subject));
  window_.Answered(request);
  if (operation == nullptr || operation->phase != Phase::kReleasing) return true;
  if (reply.result() == pb::RELEASE_RESULT_STALE && NamesAnew(*operation, *operation)) {
    urgent_.emplace_back(RequestKind::kRelease, operation->id);
    return true;
  }
  if (operation->caller_waits) {
    context_.actions.releases.push_back({.hold = operation->id,
                                         .status = reply.result() == pb::RELEASE_RESULT_RELEASED
                                                       ? ReleaseStatus::kReleased
                                                       : ReleaseStatus::kNotHeld});
  }
  Free(*operation);
  return true;
}

bool Operations::OnSetValueReply(Request& request, const pb::SetValueReply& reply) {
  SetValueStatus status = SetValueStatus::kDone;
  switch (reply.result()) {
    case pb::SET_VALUE_RESULT_DONE:
      break;
    case pb::SET_VALUE_RESULT_STALE:
      status = SetValueStatus::kNotHeld;
      break;
    case pb::SET_VALUE_RESULT_LIMIT:
      status = SetValueStatus::kLimit;
      break;
    default:
      return false;
  }
  Operation* const change = Find(OperationId(request.subject));
  window_.Answered(request);
  if (change == nullptr) return true;
  const Operation* const hold = Find(change->hold);
  if (status == SetValueStatus::kNotHeld && hold != nullptr && NamesAnew(*change, *hold)) {
    urgent_.emplace_back(RequestKind::kSetValue, change->id);
  } else {
    EndValueChange(*change, status);
  }
  return true;
}

bool Operations::OnCancelReply(LocalTime now, Request& request, const pb::CancelReply& reply) {
  Operation* operation = Find(OperationId(request.subject));
  if (operation == nullptr || !operation->is_open()) {
    window_.Answered(request);
    return true;
  }
  switch (reply.result()) {
    case pb::CANCEL_RESULT_CANCELLED:
    case pb::CANCEL_RESULT_ENDED:
      window_.Answered(request);
      Settle(*operation);
      EndWithoutHold(*operation, AcquireStatus::kCancelled, "", 0);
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

bool Operations::OnOutcome(LocalTime now, const pb::AcquireOutcome& outcome) {
  const Sequence acquire(outcome.acquire_id());
  if (acquire.is_zero() || acquire > window_.last()) return false;
  if (outcome.result() == pb::ACQUIRE_RESULT_GRANTED && !IsId(outcome.grant().token())) {
    return false;
  }
  const auto found = by_sequence_.find(acquire);
  Operation* operation = found == by_sequence_.end() ? nullptr : Find(found->second);
  if (operation == nullptr || !operation->is_open()) {
    LOCKD_REACH(kOutcomeRepeated);
    // A repeat: the acknowledgement was lost, or is still on its way.
    AcknowledgeOutcome(acquire);
    return true;
  }
  switch (outcome.result()) {
    case pb::ACQUIRE_RESULT_GRANTED:
      Settle(*operation);
      OnGranted(now, *operation, outcome.grant());
      return true;
    case pb::ACQUIRE_RESULT_BUSY:
    case pb::ACQUIRE_RESULT_TIMED_OUT:
    case pb::ACQUIRE_RESULT_CANCELLED:
    case pb::ACQUIRE_RESULT_LIMIT:
      Settle(*operation);
      OnRefused(*operation, outcome.result(), outcome.limit_name(), 0);
      return true;
    case pb::ACQUIRE_RESULT_DEADLOCK:
      Settle(*operation);
      OnRefused(*operation, outcome.result(), CircleOf(outcome.cycle()), 0);
      return true;
    case pb::ACQUIRE_RESULT_NO_HOLD:
      if (!operation->is_conversion) return false;
      Settle(*operation);
      OnRefused(*operation, outcome.result(), "", 0);
      return true;
    default:
      return false;
  }
}

// The final outcome of an acquire came by another way than the reply to its request: that request
// needs no answer any more, and the server may forget the outcome.
void Operations::Settle(Operation& operation) {
  AcknowledgeOutcome(operation.sequence);
  Request* request = window_.Find(operation.sequence);
  if (request == nullptr) return;
  LOCKD_REACH(kOutcomeOvertakesAcquireReply);
  window_.Answered(*request);
}

// Bounded: what is dropped here, the next attach reports again.
void Operations::AcknowledgeOutcome(Sequence acquire) {
  if (context_.acknowledgements.size() < kAcknowledgementsKeptMax)
    context_.acknowledgements.push_back(acquire);
}

void Operations::OnRefused(Operation& operation, int result, absl::string_view detail,
                           int64_t retry_after_ms) {
  switch (result) {
    case pb::ACQUIRE_RESULT_BUSY:
      // A wait that was used up before the request could leave is sent as a try.
      EndWithoutHold(
          operation,
          operation.asked.options.wait == kTry ? AcquireStatus::kBusy : AcquireStatus::kTimedOut,
          "", 0);
      return;
    case pb::ACQUIRE_RESULT_TIMED_OUT:
      EndWithoutHold(operation, AcquireStatus::kTimedOut, "", 0);
      return;
    case pb::ACQUIRE_RESULT_LIMIT:
      EndWithoutHold(operation, AcquireStatus::kLimit,
                     absl::StrCat("the limit ", detail, " is reached"), retry_after_ms);
      return;
    case pb::ACQUIRE_RESULT_DEADLOCK:
      EndWithoutHold(operation, AcquireStatus::kDeadlock, detail, 0);
      return;
    case pb::ACQUIRE_RESULT_NO_HOLD:
      EndConversion(operation, ConvertStatus::kNoHold, "", 0);
      return;
    default:
      // Its caller gets no answer any more if it was cancelled from here.
      EndWithoutHold(operation, AcquireStatus::kCancelled, kUnlockedByOperator, 0);
      return;
  }
}

}  // namespace lockd::client
