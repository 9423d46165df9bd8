// lockctl health: whether the cluster, or one node, serves: one line, and an exit status.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_HEALTH_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_HEALTH_COMMAND_H_

#include <string>

#include "tools/cli/cluster_health.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct HealthCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string endpoint;  // of the one node that is asked about; empty: the cluster
};

[[nodiscard]] int HealthExitStatus(const cli::Health& health);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_HEALTH_COMMAND_H_
