// lockctl elect. An election is an exclusive lock whose value observers can read.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_ELECTION_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_ELECTION_COMMAND_H_

#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/commands/held_command.h"

namespace lockd::lockctl {

struct ElectCommand : HeldCommand {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_ELECTION_COMMAND_H_
