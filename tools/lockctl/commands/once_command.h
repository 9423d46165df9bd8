// lockctl once: runs a program under a lock, unless another host has done so in this period.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_ONCE_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_ONCE_COMMAND_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/commands/held_command.h"

namespace lockd::lockctl {

struct OnceCommand : HeldCommand {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;

  std::chrono::milliseconds every{0};
  std::string key;
  std::chrono::milliseconds keep{0};
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_ONCE_COMMAND_H_
