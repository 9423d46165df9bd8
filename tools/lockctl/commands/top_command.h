// lockctl top shows the nodes and the most contended locks, and refreshes them periodically.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_TOP_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_TOP_COMMAND_H_

#include <chrono>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct TopCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::chrono::milliseconds every{2'000};
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_TOP_COMMAND_H_
