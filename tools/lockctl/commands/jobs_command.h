// lockctl jobs, which shows whether the scheduled jobs are done, have failed or are missing.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_JOBS_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_JOBS_COMMAND_H_

#include <chrono>
#include <string>

#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct JobsCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;  // A prefix if it is empty or ends with "/".
  std::chrono::milliseconds within{0};
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_JOBS_COMMAND_H_
