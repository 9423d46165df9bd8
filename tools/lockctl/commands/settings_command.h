// lockctl settings get and set, which show and change the limits of the cluster.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_SETTINGS_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_SETTINGS_COMMAND_H_

#include <string>
#include <vector>

#include "protocol/view/records.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct SettingsCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;              // The setting that `get` prints, or empty for all.
  std::vector<Setting> changes;  // Empty unless the subcommand is `set`.
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_SETTINGS_COMMAND_H_
