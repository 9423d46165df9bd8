// lockctl unlock and lockctl session end, which revoke the lock or the session of another client.
//
// Threading: see command.h.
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
  uint64_t token = 0;  // If 0, the lock must have exactly one hold.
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
