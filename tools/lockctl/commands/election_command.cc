#include "tools/lockctl/commands/election_command.h"

#include <CLI/CLI.hpp>

#include "absl/strings/str_cat.h"

namespace lockd::lockctl {
namespace {

constexpr char kElectAbout[] =
    "Runs the command while this process is the leader. All that ask for the same name are "
    "candidates, and one of them leads at a time.\n\n"
    "  lockctl elect db/primary --value 10.0.0.1:5432 -- ./primary.sh\n"
    "  lockctl elect db/primary --again -- ./primary.sh    a candidate again after a loss\n"
    "  lockctl observe db/primary                          who leads, on any machine\n\n"
    "The command is run and stopped as `lockctl lock` does it, with the same variables in its "
    "environment (lockctl help lock). When it ends by itself, lockctl ends, and the next candidate "
    "leads.";

}  // namespace

CLI::App& ElectCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("elect", kElectAbout);
  AddValue(app, "what all who observe the election see, such as the leader's address");
  app.add_flag(
      "--again", lock.again,
      "after losing the leadership, become a candidate again and rerun the command when elected. "
      "Unless --timeout is given, lockctl also waits for the cluster at the start; default: exit "
      "with status 122");
  AddHeldFlags(app, arguments, "the election: a lock's name");
  return app;
}

std::string ElectCommand::Complete(const std::optional<std::vector<std::string>>& program) {
  if (names.size() > 1) {
    return absl::StrCat("NAME: ", names.size(),
                        " names were given; allowed: 1; run an elect for each");
  }
  if (lock.again && lock.acquire.lock_delay.count() > 0) {
    // To be a candidate again, lockctl gives back what it has lost, and the delay with it.
    return "--lock-delay does not go with --again: let what runs lockctl start it again";
  }
  const std::string wrong = TakeName(names.front(), 1, &lock.claims.emplace_back().name);
  return wrong.empty() ? TakeProgram(program) : absl::StrCat("NAME: ", wrong);
}

}  // namespace lockd::lockctl
