// A hold gets another mode. To the server that is an acquire; when it is granted, the hold goes by
// the acquire id of the conversion, and the old one means nothing any more:
//
//     known here   old id ───────────────────────────► new id
//                     └─ convert ──►          ┌─ granted ─►
//   at the server  old id ──────────► new id ─┘
//
// In between nobody here can know by which of the two the hold goes. So a Reconcile lists both, and
// a request that names the old one in vain names the new one next.
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/session/operations/operations.h"
#include "protocol/lock.pb.h"

namespace lockd::client {

OperationId Operations::Convert(LocalTime now, OperationId hold, LockMode mode,
                                std::chrono::milliseconds wait) {
  Operation& conversion = NewOperation(now);
  const OperationId id = conversion.id;
  conversion.is_conversion = true;
  Operation* const held = Find(hold);
  if (context_.life != Life::kLive) {
    EndConversion(conversion, ConvertStatus::kSessionLost, context_.end_message, 0);
  } else if (held == nullptr || held->phase != Phase::kHeld) {
    EndConversion(conversion, ConvertStatus::kNoHold, "", 0);
  } else if (const std::string why = WhyNotConvertible(held->asked, mode); !why.empty()) {
    EndConversion(conversion, ConvertStatus::kInvalid, why, 0);
  } else if (wait.count() < 0) {
    EndConversion(conversion, ConvertStatus::kInvalid, "a negative duration", 0);
  } else if (!held->conversion.is_zero()) {
    EndConversion(conversion, ConvertStatus::kInvalid, "the last conversion is still under way", 0);
  } else if (held->asked.options.mode == mode) {
    EndConversion(conversion, ConvertStatus::kConverted, "", 0);
  } else if (waiting_count_ >= context_.config.pending_operations_max) {
    EndConversion(conversion, ConvertStatus::kLimit,
                  absl::StrCat("the limit pending_operations_max (",
                               context_.config.pending_operations_max, ") is reached"),
                  context_.config.operation_timeout_ms);
  } else {
    held->conversion = id;
    conversion.hold = hold;
    conversion.asked = {.name = held->asked.name, .options = {.wait = wait, .mode = mode}};
    QueueAcquire(now, conversion);
  }
  return id;
}

// As soon as the server has it, others may hold the lock in modes that the old one kept out.
void Operations::OnConversionSent(Operation& conversion) {
  const Operation* const hold = Find(conversion.hold);
  if (hold == nullptr) return;
  conversion.target = hold->sequence;
  const LockMode now = hold->asked.options.mode;
  const LockMode mode = ModeBetween(now, conversion.asked.options.mode);
  if (mode == now) return;
  context_.actions.changed.push_back({.hold = hold->id, .mode = mode, .grant = hold->grant});
}

void Operations::OnConverted(Operation& conversion, const pb::Grant& grant) {
  Operation* const hold = Find(conversion.hold);
  if (hold != nullptr) {
    by_sequence_.erase(hold->sequence);
    hold->sequence = std::exchange(conversion.sequence, Sequence(0));
    by_sequence_[hold->sequence] = hold->id;
    hold->asked.options.mode = conversion.asked.options.mode;
    hold->grant.acquire = hold->sequence;
    hold->grant.token = FencingToken(grant.token());
    hold->grant.fence_floor = FencingToken(grant.fence_floor());
    if (grant.is_wanted()) OnWanted(hold->sequence);
  }
  context_.feature_level = std::max(context_.feature_level, kModesFeatureLevel);
  EndConversion(conversion, ConvertStatus::kConverted, "", 0);
}

void Operations::EndConversion(Operation& conversion, ConvertStatus status,
                               absl::string_view message, int64_t retry_after_ms) {
  Operation* const hold = Find(conversion.hold);
  if (hold != nullptr) {
    hold->conversion = OperationId(0);
    // Whatever was shown since it was sent.
    if (hold->phase == Phase::kHeld) {
      context_.actions.changed.push_back(
          {.hold = hold->id, .mode = hold->asked.options.mode, .grant = hold->grant});
    }
  }
  if (status == ConvertStatus::kCancelled && conversion.if_cancelled.has_value()) {
    status = *conversion.if_cancelled;
    message = "";
  }
  if (!conversion.abandoned) {
    context_.actions.conversions.push_back({.conversion = conversion.id,
                                            .status = status,
                                            .message = std::string(message),
                                            .retry_after_ms = retry_after_ms});
  }
  Free(conversion);
}

// The hold is over here. What the server makes of its conversion is of interest only to the release
// of the hold.
void Operations::EndConversionOf(Operation& hold) {
  Operation* const conversion = Find(hold.conversion);
  if (conversion == nullptr || conversion->abandoned) return;
  if (conversion->phase == Phase::kLocal) {
    EndConversion(*conversion, ConvertStatus::kNoHold, "", 0);
    return;
  }
  context_.actions.conversions.push_back(
      {.conversion = conversion->id, .status = ConvertStatus::kNoHold, .message = {}});
  Abandon(*conversion, AcquireStatus::kCancelled, "");
  conversion->abandoned = true;
}

// After a request was told that there is no such hold: whether it may have another name by now,
// which the request is to use next.
bool Operations::NamesAnew(Operation& request, const Operation& hold) const {
  const Operation* const conversion = Find(hold.conversion);
  const bool may_be_converted = conversion != nullptr && !conversion->sequence.is_zero();
  const Sequence name = may_be_converted ? conversion->sequence : hold.sequence;
  if (request.target == name) return false;
  request.target = name;
  return true;
}

}  // namespace lockd::client
