// lockctl transfer-leadership and lockctl raise-feature-level, which send a command to the leader.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_

#include <cstdint>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct TransferCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  uint64_t to_node_id = 0;  // If 0, the leader chooses the node with the most up-to-date log.
};

struct RaiseCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_
