// What `lock` and `elect` have in common: they run a program while they hold locks.
//
// Threading: as command.h says.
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
  int Run(const Arguments& arguments) const override { return RunLock(arguments, lock); }

  LockArguments lock;
  std::vector<std::string> names;  // as typed

 protected:
  // NAME, the flags of the wait, the session and the hold, and the common ones.
  void AddHeldFlags(CLI::App& app, Arguments* arguments, const std::string& name_help);
  void AddValue(CLI::App& app, const std::string& help);
  // What to run. Returns what is wrong with it, or nothing.
  std::string TakeProgram(const std::optional<std::vector<std::string>>& program);

 private:
  void AddWaitFlags(CLI::App& app);
  void AddHoldFlags(CLI::App& app);

  std::optional<std::string> shell_line_;  // -c
};

// The exit statuses of both, for their help.
extern const char kHeldStatuses[];

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMANDS_HELD_COMMAND_H_
