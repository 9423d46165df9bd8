#include "client/session/operations/conversions.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/client_messages.h"

namespace lockd::client {

OperationId Conversions::Start(LocalTime now, OperationId hold, LockMode mode,
                               ConvertOptions options) {
  Operation& conversion = table_.Add();
  const OperationId id = conversion.id;
  const auto complete = [&](ConvertStatus status, std::string message, int64_t retry_after_ms = 0) {
    context_.actions.conversions.push_back({.conversion = id,
                                            .status = status,
                                            .message = std::move(message),
                                            .retry_after_ms = retry_after_ms});
    table_.Remove(conversion);
  };
  Operation* const held = table_.Find(hold);
  Holding* const holding = held == nullptr ? nullptr : held->as<Holding>();
  std::vector<HoldId> waited_for_by = SortedHolds(std::move(options.waited_for_by));
  if (context_.life != Life::kLive) {
    complete(ConvertStatus::kSessionLost, context_.end_message);
  } else if (holding == nullptr) {
    complete(ConvertStatus::kNoHold, "");
  } else if (const std::string why = WhyNotConvertible(held->spec, mode); !why.empty()) {
    complete(ConvertStatus::kInvalid, why);
  } else if (options.wait.count() < 0) {
    complete(ConvertStatus::kInvalid, "wait must not be negative");
  } else if (const std::string fault = WhyInvalidHolds(waited_for_by); !fault.empty()) {
    complete(ConvertStatus::kInvalid, fault);
  } else if (!holding->conversion.is_zero()) {
    complete(ConvertStatus::kInvalid, "another conversion of this lock is still in progress");
  } else if (held->spec.options.mode == mode) {
    complete(ConvertStatus::kConverted, "");
  } else if (queue_.is_full()) {
    complete(ConvertStatus::kLimit, queue_.FullMessage(), context_.config.operation_timeout_ms);
  } else {
    holding->conversion = id;
    table_.SetState(conversion, Converting{.hold = hold});
    conversion.spec = {.name = held->spec.name,
                       .options = {.wait = options.wait, .mode = mode},
                       .waited_for_by = std::move(waited_for_by)};
    queue_.Push(now, conversion);
  }
  return id;
}

void Conversions::OnSending(Operation& conversion) {
  auto& converting = std::get<Converting>(conversion.state);
  Operation* const held = table_.Find(converting.hold);
  if (held == nullptr) return;
  converting.target = held->acquire_id;
  const LockMode old_mode = held->spec.options.mode;
  const LockMode mode = ModeBetween(old_mode, conversion.spec.options.mode);
  if (mode == old_mode) return;
  context_.actions.changed.push_back(
      {.hold = held->id, .mode = mode, .grant = held->hold()->grant});
}

void Conversions::OnGranted(Operation& conversion, const pb::Grant& grant) {
  if (Operation* const held = table_.Find(std::get<Converting>(conversion.state).hold)) {
    const Sequence acquire_id = conversion.acquire_id;
    table_.SetAcquireId(conversion, Sequence(0));
    table_.SetAcquireId(*held, acquire_id);
    held->spec.options.mode = conversion.spec.options.mode;
    Holding& hold = *held->hold();
    hold.grant.acquire = acquire_id;
    hold.grant.token = FencingToken(grant.token());
    hold.grant.fence_floor = FencingToken(grant.fence_floor());
    if (grant.is_wanted()) MarkWanted(*held, context_.actions);
  }
  Finish(conversion, ConvertStatus::kConverted);
}

void Conversions::Finish(Operation& conversion, ConvertStatus status, absl::string_view message,
                         int64_t retry_after_ms) {
  const auto& converting = std::get<Converting>(conversion.state);
  if (Operation* const held = table_.Find(converting.hold)) {
    held->hold()->conversion = OperationId(0);
    // This replaces the intermediate mode that OnSending() may have reported.
    if (const auto* const hold = held->as<Holding>()) {
      context_.actions.changed.push_back(
          {.hold = held->id, .mode = held->spec.options.mode, .grant = hold->grant});
    }
  }
  if (status == ConvertStatus::kCancelled && converting.if_cancelled.has_value()) {
    status = *converting.if_cancelled;
    message = "";
  }
  if (!converting.progress.is_abandoned) {
    context_.actions.conversions.push_back({.conversion = conversion.id,
                                            .status = status,
                                            .message = std::string(message),
                                            .retry_after_ms = retry_after_ms});
  }
  queue_.Remove(conversion);
}

void Conversions::Cancel(Operation& conversion, ConvertStatus status) {
  table_.SetTimer(conversion, kNeverLocal);
  auto& converting = std::get<Converting>(conversion.state);
  if (converting.if_cancelled.has_value()) return;
  converting.if_cancelled = status;
  sender_.QueueUrgent(RequestKind::kCancel, conversion.id);
}

void Conversions::OnHoldEnded(const Holding& hold) {
  Operation* const conversion = table_.Find(hold.conversion);
  if (conversion == nullptr || conversion->progress()->is_abandoned) return;
  if (!conversion->awaits_outcome()) {
    Finish(*conversion, ConvertStatus::kNoHold);
    return;
  }
  // The caller gets its result now. The operation remains until the server's outcome arrives,
  // because the release of the hold must know whether its acquire id has changed.
  context_.actions.conversions.push_back(
      {.conversion = conversion->id, .status = ConvertStatus::kNoHold, .message = {}});
  Cancel(*conversion, ConvertStatus::kCancelled);
  conversion->progress()->is_abandoned = true;
}

bool Conversions::Retarget(Operation& hold, Sequence* target) const {
  const Operation* const conversion = table_.Find(hold.hold()->conversion);
  const bool may_be_converted = conversion != nullptr && conversion->awaits_outcome();
  const Sequence latest = may_be_converted ? conversion->acquire_id : hold.acquire_id;
  return std::exchange(*target, latest) != latest;
}

}  // namespace lockd::client
