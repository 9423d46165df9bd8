#include "tools/lockctl/watch/watch_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdint>
#include <iostream>
#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/watch/event_stream.h"
#include "tools/lockctl/watch/event_view.h"
#include "tools/lockctl/watch/leader_changes.h"

namespace lockd::lockctl {
namespace {

constexpr char kWatchAbout[] =
    "Prints a line for each lock event until it is stopped. The events are queued, left (the "
    "queue), granted, converted, value, released and ended.\n\n"
    "  lockctl watch                           watch all locks\n"
    "  lockctl watch orders/17                 watch one lock\n"
    "  lockctl watch --prefix orders/ --json   watch a prefix, and print JSON\n\n"
    "The output begins with the current state: a `state` event for each hold, and one for NAME "
    "even if it is free. Every line begins with the log index of its event. To resume later "
    "without a gap, pass that index to --from. The nodes keep about 100,000 events. If the watch "
    "needs older ones, it restarts with the current state and reports that on stderr.\n\n"
    "With --json, `starts_over` is true for the first event of such a state: discard what you knew "
    "about the locks before it. `ends_entry` is true for the last event of a log entry. Resume "
    "only from such an event, and prefer its `position` to its index: it names the cluster, so a "
    "restore counts as a gap.\n\n"
    "If the cluster becomes unavailable, lockctl reports that on stderr and keeps trying.";
constexpr char kObserveAbout[] =
    "Prints the leader of an election, and another line whenever the leader or its value changes, "
    "until it is stopped.\n\n"
    "  lockctl observe db/primary\n\n"
    "If the cluster becomes unavailable, lockctl reports that on stderr and keeps trying.";
constexpr char kFollowStatuses[] =
    "Exit status:\n"
    "  0  stopped by Ctrl-C or SIGTERM, or the reader closed the pipe\n"
    "  2  usage error\n"
    "  3  the cluster was unavailable at the start\n"
    "  4  the request was refused, or the output could not be written";

constexpr char kEventJsonHelp[] =
    "print one line of JSON for each event, with null for keys that do not apply";

std::string TakePosition(const std::string& text, WatchOptions* watch) {
  const size_t at = text.find('@');
  uint64_t index = 0;
  uint64_t cluster = 0;
  const bool is_valid = absl::SimpleAtoi(text.substr(0, at), &index) && index >= 1 &&
                        index <= kIdMax &&
                        (at == std::string::npos ||
                         (absl::SimpleAtoi(text.substr(at + 1), &cluster) && cluster != 0));
  if (!is_valid) {
    return absl::StrCat("\"", EscapeName(text), "\" is not INDEX@CLUSTER, or an index in 1..",
                        kIdMax);
  }
  watch->after_index = index;
  watch->after_cluster_id = ClusterId(cluster);
  return "";
}

}  // namespace

// ---- watch

CLI::App& WatchCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("watch", kWatchAbout);
  app.footer(kFollowStatuses);
  CLI::Option* const name =
      cli::AddText(app, "NAME", "TEXT", "watch only this lock; default: all locks",
                   [this](const std::string& text) { return TakeName(text, 1, &watch.name); });
  cli::AddText(app, "--prefix", "TEXT",
               "watch only names with this prefix; cannot be combined with NAME",
               [this](const std::string& text) { return TakeName(text, 0, &watch.prefix); })
      ->excludes(name);
  cli::AddText(app, "--from", "POSITION", "resume after this position (INDEX@CLUSTER) or log index",
               [this](const std::string& text) { return TakePosition(text, &watch); });
  AddCommonFlags(app, arguments, kEventJsonHelp);
  return app;
}

int WatchCommand::Run(const Arguments& arguments) const {
  const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
  bool is_resuming = watch.after_index != 0;
  return FollowEvents(arguments, watch, [&](const LockEvent& event) {
    if (event.starts_over && is_resuming && !arguments.json) {
      std::cerr << "lockctl: some events are no longer available; the current state follows\n";
    }
    is_resuming = true;
    return arguments.json ? absl::StrCat(ToJson(event).dump(), "\n") : ToText(event, screen);
  });
}

// ---- observe

CLI::App& ObserveCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("observe", kObserveAbout);
  app.footer(kFollowStatuses);
  cli::AddText(app, "NAME", "TEXT", "name of the election, which is a lock name",
               [this](const std::string& text) { return TakeName(text, 1, &name); })
      ->required();
  AddCommonFlags(app, arguments, kEventJsonHelp);
  return app;
}

int ObserveCommand::Run(const Arguments& arguments) const {
  const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
  LeaderChanges leader;
  return FollowEvents(arguments, {.name = name}, [&](const LockEvent& event) -> std::string {
    const std::optional<LockEvent> change = leader.ChangeOf(event);
    if (!change.has_value()) return "";
    return arguments.json ? absl::StrCat(ToJson(*change).dump(), "\n")
                          : ToLeaderText(*change, screen);
  });
}

}  // namespace lockd::lockctl
