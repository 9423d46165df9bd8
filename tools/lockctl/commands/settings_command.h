// lockctl settings get, set: the limits that belong to the cluster.
//
// Threading: as command.h says.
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

  std::string name;              // get: only this one; empty: all
  std::vector<Setting> changes;  // set; else empty
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_SETTINGS_COMMAND_H_
