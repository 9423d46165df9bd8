#include "client/session/operations/operations.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/client_messages.h"

namespace lockd::client {

Operations::Operations(SessionContext& context, Sequence used)
    : context_(context),
      window_(used),
      queue_(context, table_),
      sender_(context, table_, window_, reconciler_),
      conversions_(context, table_, queue_, sender_),
      holds_(context, table_, sender_, reconciler_, conversions_),
      value_changes_(context, table_, sender_, conversions_),
      acquires_(context, table_, window_, queue_, sender_, conversions_, holds_) {}

// ---- Calls and tickets

void Operations::Cancel(OperationId acquire) {
  Operation* const operation = table_.Find(acquire);
  if (operation == nullptr || operation->progress() == nullptr) return;
  acquires_.Abandon(*operation, AcquireStatus::kCancelled, "");
}

const AcquireSpec* Operations::FindSpec(OperationId hold) const {
  const Operation* const operation = table_.Find(hold);
  return operation == nullptr ? nullptr : &operation->spec;
}

bool Operations::WriteTo(pb::SessionTicket* ticket) const {
  if (!holds_.WriteTo(ticket)) return false;
  ticket->set_sequence(window_.last().value());
  return true;
}

void Operations::ReadFrom(const pb::SessionTicket& ticket) {
  window_ = RequestWindow(Sequence(ticket.sequence()));
  holds_.ReadFrom(ticket);
}

// ---- Time and the end of the session

void Operations::OnTime(LocalTime now) {
  while (Operation* const operation = table_.TakeDueTimer(now)) {
    if (operation->progress() != nullptr) {
      acquires_.OnTimeout(*operation);
    } else if (operation->hold() != nullptr) {
      holds_.OnTimeout(*operation);
    } else {
      value_changes_.OnTimeout(*operation);
    }
  }
}

// Does nothing for a free slot.
void Operations::End(Operation& operation) {
  if (operation.progress() != nullptr) {
    acquires_.OnSessionEnded(operation);
  } else if (operation.hold() != nullptr) {
    holds_.OnSessionEnded(operation);
  } else if (operation.as<SettingValue>() != nullptr) {
    value_changes_.OnSessionEnded(operation);
  }
}

void Operations::EndAll() {
  for (Operation& operation : table_.slots()) End(operation);
  queue_.Clear();
  sender_.Clear();
  reconciler_.Clear();
  context_.acknowledgements.clear();
  window_ = RequestWindow();
}

// The close follows the reconcile at once, because a destructor cannot wait long for a reply. The
// reconcile covers only the range of the waits, so that it need not list every hold.
void Operations::WithdrawWaits() {
  Sequence first = window_.last();
  Sequence last(0);
  for (Operation& operation : table_.slots()) {
    if (operation.as<Acquiring>() == nullptr || !operation.awaits_outcome() ||
        operation.spec.options.at_least.count() > 0) {
      continue;
    }
    first = std::min(first, operation.acquire_id);
    last = std::max(last, operation.acquire_id);
    End(operation);
  }
  if (!last.is_zero()) reconciler_.Prepare(table_, window_, first - 1, last);
}

void Operations::EndAllButGrantsOnTheWay() {
  const bool stays_open = context_.must_stay_open();
  if (!stays_open && context_.close_use != HoldUse::kUnused) WithdrawWaits();
  for (Operation& operation : table_.slots()) {
    const bool delays_names = operation.spec.options.at_least.count() > 0;
    const auto* const release = operation.as<Releasing>();
    if (release != nullptr && release->is_unused &&
        (delays_names || release->hold.grant.previous != HoldEnd::kReleased)) {
      continue;
    }
    if (stays_open && operation.hold() != nullptr) {
      holds_.ReleaseAtClose(operation);
    } else if ((stays_open || delays_names) && operation.awaits_outcome()) {
      acquires_.Abandon(operation, AcquireStatus::kSessionLost, context_.end_message);
    } else {
      End(operation);
    }
  }
}

// ---- Sending

void Operations::OnNewLink(size_t in_flight_max) {
  sender_.OnNewLink(in_flight_max);
  acquires_.set_overload_message("");
}

void Operations::SendDue(LocalTime now) {
  sender_.Resend(now);
  sender_.SendUrgent(now);
  acquires_.SendQueued(now);
}

FirstAcquire Operations::TakeFirstAcquire(LocalTime now) {
  const Operation* const first = queue_.front();
  if (first == nullptr || !window_.last().is_zero()) return {};
  acquires_.TakeQueued(now);
  return {.spec = &first->spec, .wait = first->progress()->server_wait};
}

Stake Operations::stake() const {
  Stake stake{.can_be_lost = table_.size() > queue_.size(),
              .has_holds = hold_count() > 0,
              .unanswered_since = window_.in_flight_since()};
  const Request* const oldest = window_.Oldest();
  if (oldest != nullptr && oldest->in_flight) stake.oldest_sent_at = oldest->sent_at;
  return stake;
}

// ---- Frames

bool Operations::OnAttachReply(LocalTime now, const pb::AttachSessionReply& reply) {
  // The marks come first, so that a grant that has been revoked since is never delivered.
  if (!OnMarks(reply.marks())) return false;
  for (const pb::AcquireOutcome& outcome : reply.outcomes()) {
    if (!OnOutcome(now, outcome)) return false;
  }
  reconciler_.Prepare(table_, window_, Sequence(0), window_.last());
  for (const Reconciler::Batch& batch : reconciler_.batches()) {
    if (Request* const request = window_.Find(batch.sequence)) sender_.Send(now, *request);
  }
  return true;
}

bool Operations::OnMarks(const pb::HoldMarks& marks) {
  for (const uint64_t id : marks.revoked_acquire_ids()) {
    if (!window_.WasUsed(Sequence(id))) return false;
    holds_.OnRevoked(Sequence(id));
  }
  for (const uint64_t id : marks.wanted_acquire_ids()) {
    if (!window_.WasUsed(Sequence(id))) return false;
    holds_.OnWanted(Sequence(id));
  }
  return true;
}

Request* Operations::FindInFlight(uint32_t request_id) {
  Request* const request = window_.FindByRequestId(request_id);
  return request != nullptr && request->in_flight ? request : nullptr;
}

bool Operations::OnReply(LocalTime now, Request& request, const FrameView& frame) {
  switch (request.kind) {
    case RequestKind::kAcquire: {
      pb::AcquireReply& reply = acquire_reply_;
      return frame.header.opcode == Opcode::kAcquire && Parse(frame, &reply) &&
             context_.AcceptStamp(reply.stamp()) && acquires_.OnReply(now, request, reply);
    }
    case RequestKind::kRelease: {
      pb::ReleaseReply& reply = release_reply_;
      return frame.header.opcode == Opcode::kRelease && Parse(frame, &reply) &&
             context_.AcceptStamp(reply.stamp()) && OnReleaseReply(request, reply);
    }
    case RequestKind::kCancel: {
      pb::CancelReply reply;
      return frame.header.opcode == Opcode::kCancel && Parse(frame, &reply) &&
             context_.AcceptStamp(reply.stamp()) && acquires_.OnCancelReply(now, request, reply);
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
      reconciler_.OnBatchAnswered();
      return true;
    }
  }
  LOCKD_UNREACHABLE("request kind");
}

bool Operations::OnFirstReply(LocalTime now, const pb::AcquireReply& reply) {
  Request* const request = window_.Find(Sequence(1));
  return request != nullptr && acquires_.OnReply(now, *request, reply);
}

bool Operations::OnReleaseReply(Request& request, const pb::ReleaseReply& reply) {
  const bool is_released = reply.result() == pb::RELEASE_RESULT_RELEASED;
  if (!is_released && reply.result() != pb::RELEASE_RESULT_STALE) return false;
  Operation* const release = table_.Find(request.operation);
  window_.Answered(request);
  if (release == nullptr) return true;
  holds_.OnReleaseReply(*release, is_released ? ReleaseStatus::kReleased : ReleaseStatus::kNotHeld);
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
  Operation* const change = table_.Find(request.operation);
  window_.Answered(request);
  if (change != nullptr) value_changes_.OnReply(*change, status, reply.limit_message());
  return true;
}

bool Operations::OnError(LocalTime now, Request& request, const pb::Error& error) {
  const bool is_acquire = request.kind == RequestKind::kAcquire;
  switch (error.code()) {
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED:
      sender_.OnOverloaded(now, request, RetryAfterMs(error.retry_after_ms()));
      if (is_acquire) acquires_.set_overload_message(error.message());
      return true;
    case pb::ERROR_CODE_SESSION_ENDED:
      context_.OnEnded("the cluster reports that the session has ended");
      return true;
    case pb::ERROR_CODE_INVALID_ARGUMENT:
    case pb::ERROR_CODE_PERMISSION_DENIED:
      if (is_acquire) {
        acquires_.OnRejected(request, error);
        return true;
      }
      [[fallthrough]];
    case pb::ERROR_CODE_BAD_SEQUENCE:
      // The effect of the request can no longer be determined. The client stops renewing the
      // session, so the session expires, which frees any lock that the request has left behind.
      context_.Lose(absl::StrCat("the cluster refused a request: ", error.message()));
      return true;
    default:
      return false;
  }
}

}  // namespace lockd::client
