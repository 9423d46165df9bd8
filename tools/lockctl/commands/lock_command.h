// lockctl lock: acquires a lock, or several at once, runs a program under it, releases it.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_LOCK_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_LOCK_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/lock_mode.h"
#include "tools/lockctl/commands/held_command.h"

namespace lockd::lockctl {

struct LockCommand : HeldCommand {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;

  // As typed; Complete() makes the claims of `lock` of them.
  std::optional<LockMode> mode;
  std::optional<LockMode> mode_flag;  // the last of --shared and --exclusive
  std::vector<std::string> also;      // MODE:NAME
  uint64_t permits = 0;
  uint64_t of = 0;

 protected:
  // Adds the NAME argument and the flags, which `acquire` shares.
  void AddLockFlags(CLI::App& app, Arguments* arguments);
  // Sets `lock.claims`. Returns a usage error, or an empty string.
  std::string CompleteClaims();

 private:
  // How each NAME is to be held. Returns what is wrong with the flags, or nothing.
  std::string CompleteMode(Claim* pattern) const;
  // Checks the flags that go with --until-done, and changes the claim to the one that it needs.
  std::string CompleteUntilDone(Claim* pattern) const;
  std::string AddClaims(const Claim& pattern);
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_LOCK_COMMAND_H_
