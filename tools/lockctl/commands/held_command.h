// HeldCommand is the base of `lock`, `elect` and `acquire`, which all wait for locks. The first two
// then run a program.
//
// Threading: see command.h.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMANDS_HELD_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMANDS_HELD_COMMAND_H_

#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/lock_run.h"

namespace lockd::lockctl {

inline constexpr int64_t kYearMs = 365 * kDayMs;

struct HeldCommand : Command {
  [[nodiscard]] bool runs_program() const override { return true; }
  int Run(const Arguments& arguments) const override;

  LockArguments lock;
  std::vector<std::string> names;  // The NAME arguments, still escaped.

 protected:
  // Adds the NAME argument and the shared flags. Some depend on runs_program().
  void AddHeldFlags(CLI::App& app, Arguments* arguments, const std::string& name_help);
  void AddValue(CLI::App& app, const std::string& help);
  // Sets `lock.command` from `program` or from -c. Returns an error message, or an empty string on
  // success.
  std::string TakeProgram(const std::optional<std::vector<std::string>>& program);

 private:
  void AddWaitFlags(CLI::App& app);
  void AddHoldFlags(CLI::App& app);
  void AddLeaseFlags(CLI::App& app);
  void AddLockDelay(CLI::App& app);

  std::optional<std::string> shell_line_;  // -c
};

// The part of the help that lists the exit statuses of `lock` and `elect`.
extern const char kHeldStatuses[];

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_HELD_COMMAND_H_
