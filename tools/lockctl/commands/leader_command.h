// lockctl transfer-leadership, raise-feature-level: what the leader is told to do.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_

#include <cstdint>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct TransferCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  uint64_t to_node_id = 0;  // 0: the node that has most of the log
};

struct RaiseCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_LEADER_COMMAND_H_
