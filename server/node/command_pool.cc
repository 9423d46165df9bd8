#include "server/node/command_pool.h"

#include <utility>
#include <variant>

namespace lockd::node {
namespace {

template <typename Kind>
std::unique_ptr<state::Command> CopyToSpare(const Kind& command, state::KnownCommands* spares) {
  if (command.mutation.acknowledged_acquires.size() > CommandPool::kAcknowledgedMax) return nullptr;
  if (spares->empty()) {
    Kind fresh;
    fresh.mutation.acknowledged_acquires.reserve(CommandPool::kAcknowledgedMax);
    spares->push_back(std::make_unique<state::Command>(std::move(fresh)));
  }
  std::unique_ptr<state::Command> copy = std::move(spares->back());
  spares->pop_back();
  std::get<Kind>(*copy) = command;
  return copy;
}

}  // namespace

std::unique_ptr<state::Command> CommandPool::Copy(const state::Command& command) {
  if (const auto* release = std::get_if<state::Release>(&command)) {
    return CopyToSpare(*release, &releases_);
  }
  const auto* acquire = std::get_if<state::Acquire>(&command);
  if (acquire == nullptr || acquire->spec.more) return nullptr;
  return CopyToSpare(*acquire, &acquires_);
}

void CommandPool::GiveBack(state::KnownCommands commands) {
  for (std::unique_ptr<state::Command>& command : commands) {
    state::KnownCommands* spares = nullptr;
    if (std::get_if<state::Acquire>(command.get()) != nullptr) spares = &acquires_;
    if (std::get_if<state::Release>(command.get()) != nullptr) spares = &releases_;
    if (spares != nullptr && spares->size() < kSparesMax) spares->push_back(std::move(command));
  }
}

}  // namespace lockd::node
