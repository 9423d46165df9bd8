#include "server/node/replication/setting_changes.h"

#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/state/command.h"
#include "server/state/settings.h"

namespace lockd::node {
namespace {

// Returns, for example, "sessions_max=5 locks_max=7".
std::string ToText(const google::protobuf::RepeatedPtrField<pb::Setting>& settings) {
  return absl::StrJoin(settings, " ", [](std::string* out, const pb::Setting& setting) {
    absl::StrAppend(out, setting.name(), "=", setting.value());
  });
}

}  // namespace

void SettingChanges::On(const RequestRef& request, const pb::ChangeSettingsRequest& wire) {
  if (!context_.is_serving) {
    links_.ReplyNotServing(request);
  } else if (waiting_.size() >= kWaitingMax) {
    links_.ReplyError(
        request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
        absl::StrCat(kWaitingMax, " changes of settings are already waiting; retry later"),
        context_.options.retry_after_ms);
  } else {
    waiting_.push_back({.request = request, .wire = wire});
  }
}

std::optional<SettingChanges::Change> SettingChanges::Next() {
  if (context_.raft->applied_index() < proposed_) return std::nullopt;
  while (!waiting_.empty()) {
    const Waiting front = std::move(waiting_.front());
    waiting_.pop_front();
    const absl::StatusOr<state::SetSettings> command = CommandOf(front.wire);
    if (command.ok()) {
      context_.outbox.Note(
          absl::StrCat("an operator changes settings: ", ToText(front.wire.settings())));
      return Change{*command, front.request};
    }
    links_.ReplyError(front.request, pb::ERROR_CODE_INVALID_ARGUMENT, command.status().message());
  }
  return std::nullopt;
}

absl::StatusOr<state::SetSettings> SettingChanges::CommandOf(
    const pb::ChangeSettingsRequest& wire) const {
  if (wire.settings().empty()) return absl::InvalidArgumentError("the request names no setting");
  state::SetSettings command{context_.database->settings()};
  std::set<std::string> names;
  for (const pb::Setting& setting : wire.settings()) {
    const absl::Status known =
        state::ChangeSetting(setting.name(), setting.value(), &command.settings);
    if (!known.ok()) return known;
    if (!names.insert(setting.name()).second) {
      return absl::InvalidArgumentError(absl::StrCat(setting.name(), " is named twice"));
    }
  }
  // `cleanup_holds_max` limits the cleanup work in one entry. With a large value, applying an entry
  // could stall the leader until the followers elect another one. New requests therefore have a
  // lower limit than ValidateCommand(), which must keep accepting what stored logs contain.
  constexpr uint64_t kCleanupHoldsMax = 16'384;
  if (names.contains("cleanup_holds_max") &&
      command.settings.cleanup_holds_max > kCleanupHoldsMax) {
    return absl::InvalidArgumentError(absl::StrCat("cleanup_holds_max is ",
                                                   command.settings.cleanup_holds_max,
                                                   ", must be in 1..", kCleanupHoldsMax));
  }
  const absl::Status valid = state::ValidateCommand(command, context_.database->settings(),
                                                    context_.database->feature_level());
  if (!valid.ok()) return valid;
  return command;
}

void SettingChanges::FailAll() {
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    links_.ReplyOutcomeUnknown(waiting.request);
  }
  proposed_ = {};  // the entry may be lost, and the log may become shorter
}

}  // namespace lockd::node
