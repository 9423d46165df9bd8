// lockctl unlock and lockctl session end, which revoke the lock or the session of another client.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <lockd/options.h>
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct UnlockCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;
  int Run(const Arguments& arguments) const override;

  std::string name;
  uint64_t token = 0;          // If 0, the lock must have exactly one hold.
  uint64_t through_token = 0;  // If not 0, it replaces `name` and `token`.
  UnlockOptions unlock;
};

struct SessionCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;
  int Run(const Arguments& arguments) const override;

  // Exactly one of these two is set.
  uint64_t session_id = 0;
  std::string principal;
  EndSessionOptions end;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_UNLOCK_COMMAND_H_
