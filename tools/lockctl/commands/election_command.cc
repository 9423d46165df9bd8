#include "tools/lockctl/commands/election_command.h"

#include <CLI/CLI.hpp>

#include "absl/strings/str_cat.h"

namespace lockd::lockctl {
namespace {

constexpr char kElectAbout[] =
    "Runs a command while this process leads an election. All processes that use the same NAME are "
    "candidates, and one of them leads at a time.\n\n"
    "  lockctl elect reports/scheduler --value 10.0.0.1:8080 -- ./run.sh\n"
    "  lockctl elect reports/scheduler --again -- ./run.sh  run again after a loss\n"
    "  lockctl observe reports/scheduler                    show the leader\n\n"
    "The command starts and stops as it does under `lockctl lock`, and gets the same environment "
    "variables. When the command exits, lockctl exits too, and the next candidate becomes the "
    "leader. The winner can have old data, because an election knows nothing about replication.";

}  // namespace

CLI::App& ElectCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("elect", kElectAbout);
  AddValue(app, "text for observers of the election, such as the leader's address");
  app.add_flag("--again", lock.again,
               "after losing the leadership, become a candidate again instead of exiting with "
               "status 122; without --timeout, also wait for the cluster at the start");
  AddHeldFlags(app, arguments, "name of the election, which is a lock name");
  return app;
}

std::string ElectCommand::Complete(const std::optional<std::vector<std::string>>& program) {
  if (names.size() > 1) {
    return absl::StrCat(
        "NAME: ", names.size(),
        " names were given; allowed: 1; run a separate lockctl elect for each name");
  }
  if (lock.again && lock.acquire.lock_delay.count() > 0) {
    // Before it becomes a candidate again, lockctl releases the lost lock, which would cancel the
    // lock-delay.
    return "--lock-delay cannot be combined with --again; leave out --again, and let a supervisor "
           "such as systemd restart lockctl";
  }
  lock.is_election = true;
  const std::string wrong = TakeName(names.front(), 1, &lock.claims.emplace_back().name);
  return wrong.empty() ? TakeProgram(program) : absl::StrCat("NAME: ", wrong);
}

}  // namespace lockd::lockctl
