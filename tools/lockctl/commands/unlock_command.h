// lockctl unlock, session end: an operator ends what is somebody else's.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_

#include <cstdint>
#include <string>

#include <lockd/options.h>
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct UnlockCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string name;
  uint64_t token = 0;  // 0: the only hold that there is
  UnlockOptions unlock;
};

struct SessionCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  uint64_t session_id = 0;
  EndSessionOptions end;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_
