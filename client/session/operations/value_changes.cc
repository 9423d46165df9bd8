#include "client/session/operations/value_changes.h"

#include <cstddef>
#include <utility>
#include <variant>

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
  } else if (setting.value.size() > kValueBytesMax ||
             table_.count<SettingValue>() > context_.config.pending_operations_max) {
    Finish(change, SetValueStatus::kLimit);
  } else {
    setting.target = held->acquire_id;
    table_.SetTimer(change, AddMs(now, context_.config.operation_timeout_ms));
    if (Operation* const previous = table_.Find(std::exchange(holding->last_value_change, id))) {
      std::get<SettingValue>(previous->state).next = id;
    } else {
      Queue(id);
    }
  }
  return id;
}

void ValueChanges::OnReply(Operation& change, SetValueStatus status) {
  auto& setting = std::get<SettingValue>(change.state);
  Operation* const held = table_.Find(setting.hold);
  if (status == SetValueStatus::kNotHeld && held != nullptr &&
      conversions_.Retarget(*held, &setting.target)) {
    sender_.QueueUrgent(RequestKind::kSetValue, change.id);
  } else {
    Finish(change, status);
  }
}

void ValueChanges::OnTimeout(Operation& change) {
  Report(change, SetValueStatus::kUnavailable);
}

void ValueChanges::OnSessionEnded(Operation& change) {
  Report(change, SetValueStatus::kSessionLost);
  table_.Remove(change);
}

void ValueChanges::ResolveDeferred() {
  if (context_.feature_level == 0) return;
  // Finish() may append the next change of the same hold.
  for (size_t i = 0; i < deferred_.size(); ++i) {
    const OperationId id = deferred_[i];
    if (context_.feature_level >= kModesFeatureLevel) {
      sender_.QueueUrgent(RequestKind::kSetValue, id);
    } else {
      Finish(*table_.Find(id), SetValueStatus::kUnavailable);
    }
  }
  deferred_.clear();
}

void ValueChanges::Queue(OperationId change) {
  if (context_.feature_level >= kModesFeatureLevel) {
    sender_.QueueUrgent(RequestKind::kSetValue, change);
  } else {
    deferred_.push_back(change);
  }
}

// The caller receives only the first result.
void ValueChanges::Report(Operation& change, SetValueStatus status) {
  if (std::exchange(std::get<SettingValue>(change.state).caller_waits, false)) {
    context_.actions.values.push_back({.change = change.id, .status = status});
  }
}

void ValueChanges::Finish(Operation& change, SetValueStatus status) {
  Report(change, status);
  const OperationId next = std::get<SettingValue>(change.state).next;
  table_.Remove(change);
  if (table_.Find(next) != nullptr) Queue(next);
}

}  // namespace lockd::client
