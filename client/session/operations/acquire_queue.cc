#include "client/session/operations/acquire_queue.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"

namespace lockd::client {

void AcquireQueue::Push(LocalTime now, Operation& operation) {
  operation.progress()->called_at = now;
  std::chrono::milliseconds& wait = operation.spec.options.wait;
  if (wait == kTry) {
    table_.SetTimer(operation, AddMs(now, context_.config.operation_timeout_ms));
  } else if (wait != kWaitWithoutLimit) {
    wait = std::min(wait, std::chrono::milliseconds(kDurationMsMax));
    table_.SetTimer(operation, AddMs(now + context_.round_trip_ns,
                                     wait.count() + context_.config.answer_slack_ms));
  }
  entries_.push_back(operation.id);
  ++size_;
  // Without this, the entries of removed operations would pile up while nothing can be sent.
  if (entries_.size() > 2 * size_ + 64) {
    std::erase_if(entries_, [this](OperationId id) { return table_.Find(id) == nullptr; });
  }
}

void AcquireQueue::Remove(Operation& operation) {
  if (operation.is_at(AcquireProgress::Stage::kUnsent)) --size_;
  table_.Remove(operation);
}

void AcquireQueue::PopToSend(LocalTime now) {
  Operation& operation = *front();
  entries_.pop_front();
  --size_;
  AcquireProgress& progress = *operation.progress();
  progress.stage = AcquireProgress::Stage::kUnanswered;
  progress.first_sent_at = now;
  // From here on, the server counts the wait.
  progress.server_wait = operation.spec.options.wait;
  if (progress.server_wait != kWaitWithoutLimit) {
    const std::chrono::milliseconds waited((now - progress.called_at) / kNanosPerMilli);
    progress.server_wait = std::max(progress.server_wait - waited, kTry);
  }
}

std::string AcquireQueue::FullMessage() const {
  return absl::StrCat("the session has reached its limit pending_operations_max (",
                      context_.config.pending_operations_max, ")");
}

}  // namespace lockd::client
