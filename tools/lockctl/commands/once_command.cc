#include "tools/lockctl/commands/once_command.h"

#include <CLI/CLI.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"

namespace lockd::lockctl {
namespace {

constexpr char kOnceAbout[] =
    "Runs a command once in each period, on one of the hosts that start it. The others wait, and "
    "take over if the command fails or its host dies.\n\n"
    "  lockctl once report --period \"$(date +%F)\" --keep 72h -- ./report.sh\n"
    "  lockctl once sync --every 10m -- ./sync.sh\n"
    "  lockctl list report/done/          show the periods that are done\n\n"
    "The command runs as it does under `lockctl lock`, and also gets LOCKD_PERIOD. Only status 0, "
    "without a signal to stop, marks the period as done. If it is already done, lockctl exits with "
    "0. If the command exits with 0 but the period is not marked, or if the marker may have "
    "expired during the wait, lockctl exits with 123. So it does with --every if this host's clock "
    "is so wrong that the period would run twice.";

}  // namespace

CLI::App& OnceCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("once", kOnceAbout);
  cli::AddDuration(app, "--every", &every, {1, kAtLeastMsMax},
                   "length of the periods, which are counted in UTC from the epoch; for a "
                   "schedule in local time or with uneven gaps, use --period");
  cli::AddText(app, "--period", "KEY", "key of the period, instead of --every; needs --keep",
               [this](const std::string& text) { return TakeName(text, 1, &key); });
  cli::AddDuration(app, "--keep", &keep, {1, kAtLeastMsMax},
                   "how long the cluster remembers that the period is done, and the default of "
                   "--wait; default: three periods");
  AddValue(app, "text that lockctl get shows with the lock");
  AddHeldFlags(app, arguments, "name of the job, which is a lock name");
  return app;
}

std::string OnceCommand::Complete(const std::optional<std::vector<std::string>>& program) {
  if (names.size() > 1) {
    return absl::StrCat("NAME: ", names.size(), " names were given; allowed: 1");
  }
  if ((every.count() == 0) == key.empty() || (!key.empty() && keep.count() == 0)) {
    return "once needs either --every DUR, or --period KEY and --keep DUR";
  }
  std::string& name = lock.claims.emplace_back().name;
  const std::string wrong = TakeName(names.front(), 1, &name);
  if (!wrong.empty()) return absl::StrCat("NAME: ", wrong);
  absl::StatusOr<internal::Period> period = internal::Period::Make(name, every, key, keep);
  if (!period.ok()) return std::string(period.status().message());
  if (lock.acquire.wait == kWaitWithoutLimit) lock.acquire.wait = period->keep;
  lock.period = *std::move(period);
  std::string problem = TakeProgram(program);
  if (problem.empty() && !program && absl::StripAsciiWhitespace(lock.command.back()).empty()) {
    return "-c: the command is empty, and would mark the period as done";
  }
  return problem;
}

}  // namespace lockd::lockctl
