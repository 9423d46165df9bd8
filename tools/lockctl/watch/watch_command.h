// lockctl watch and lockctl observe, which print lock events until they are stopped.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_WATCH_WATCH_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_WATCH_WATCH_COMMAND_H_

#include <optional>
#include <string>
#include <vector>

#include <lockd/watch.h>
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct WatchCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  WatchOptions watch;
};

struct ObserveCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_WATCH_WATCH_COMMAND_H_
