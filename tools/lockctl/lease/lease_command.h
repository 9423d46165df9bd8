// lockctl acquire, renew and release, which hold a lock without a running process.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_COMMAND_H_

#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/command.h"
#include "tools/lockctl/commands/lock_command.h"

namespace lockd::lockctl {

struct AcquireCommand : LockCommand {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  [[nodiscard]] bool runs_program() const override { return false; }
  std::string Complete(const std::optional<std::vector<std::string>>& program) override;
  int Run(const Arguments& arguments) const override;

  std::string lease_file;
};

struct RenewCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string lease_file;
};

struct ReleaseCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string lease_file;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_COMMAND_H_
