#include "client/session/operations/value_changes.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"

namespace lockd::client {

OperationId ValueChanges::Start(LocalTime now, OperationId hold, std::string value) {
  Operation& change = table_.Add();
  const OperationId id = change.id;
  SettingValue& setting =
      table_.SetState(change, SettingValue{.value = std::move(value), .hold = hold});
  Operation* const held = table_.Find(hold);
  Holding* const holding = held == nullptr ? nullptr : held->as<Holding>();
  if (context_.life != Life::kLive) {
    Finish(change, SetValueStatus::kSessionLost);
  } else if (holding == nullptr) {
    Finish(change, SetValueStatus::kNotHeld);
  } else if (setting.value.size() > kValueBytesMax) {
    Finish(
        change, SetValueStatus::kLimit,
        absl::StrCat("the value has ", setting.value.size(), " bytes; allowed: ", kValueBytesMax));
  } else if (table_.count<SettingValue>() > context_.config.pending_operations_max) {
    Finish(change, SetValueStatus::kLimit,
           "too many changes of values are pending in this session");
  } else {
    setting.target = held->acquire_id;
    table_.SetTimer(change, AddMs(now, context_.config.operation_timeout_ms));
    if (Operation* const previous = table_.Find(std::exchange(holding->last_value_change, id))) {
      std::get<SettingValue>(previous->state).next = id;
    } else {
      sender_.QueueUrgent(RequestKind::kSetValue, id);
    }
  }
  return id;
}

void ValueChanges::OnReply(Operation& change, SetValueStatus status,
                           absl::string_view limit_message) {
  auto& setting = std::get<SettingValue>(change.state);
  Operation* const held = table_.Find(setting.hold);
  if (status == SetValueStatus::kNotHeld && held != nullptr &&
      conversions_.Retarget(*held, &setting.target)) {
    sender_.QueueUrgent(RequestKind::kSetValue, change.id);
  } else {
    Finish(change, status, limit_message);
  }
}

void ValueChanges::OnTimeout(Operation& change) {
  Report(change, SetValueStatus::kUnavailable);
}

void ValueChanges::OnSessionEnded(Operation& change) {
  Report(change, SetValueStatus::kSessionLost);
  table_.Remove(change);
}

// The caller receives only the first result.
void ValueChanges::Report(Operation& change, SetValueStatus status, absl::string_view message) {
  auto& setting = std::get<SettingValue>(change.state);
  if (std::exchange(setting.caller_waits, false)) {
    context_.actions.values.push_back({.change = change.id,
                                       .status = status,
                                       .hold = setting.hold,
                                       .message = std::string(message)});
  }
}

void ValueChanges::Finish(Operation& change, SetValueStatus status, absl::string_view message) {
  Report(change, status, message);
  const OperationId next = std::get<SettingValue>(change.state).next;
  table_.Remove(change);
  if (table_.Find(next) != nullptr) sender_.QueueUrgent(RequestKind::kSetValue, next);
}

}  // namespace lockd::client
