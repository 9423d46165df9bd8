#include "tools/lockctl/watch/watch_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdint>
#include <iostream>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/options.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/watch/event_stream.h"
#include "tools/lockctl/watch/event_view.h"
#include "tools/lockctl/watch/leader_changes.h"

namespace lockd::lockctl {
namespace {

constexpr char kWatchAbout[] =
    "Prints what happens to locks, a line for each event, until it is stopped: queued, left "
    "(the queue), granted, converted, value, released, ended.\n\n"
    "  lockctl watch                            all locks\n"
    "  lockctl watch orders/17                  one\n"
    "  lockctl watch --prefix orders/ --json    those whose names begin so, for programs\n\n"
    "The output begins with the current state: a line with the event `state` for each hold, and "
    "one for NAME even if it is free. Every line begins with the log index of its event. To resume "
    "later without a gap, pass that index to --from. The nodes keep about 100,000 events. If the "
    "watch needs older ones, it restarts with the current state and reports that on stderr.\n\n"
    "With --json, `starts_over` is true for the first event of such a state: discard what you knew "
    "about the locks before it.\n\n"
    "With --json, `ends_entry` is true for the last event of a log entry: begin after such a one. "
    "While the cluster does not answer, it says so on stderr, and goes on.";
constexpr char kObserveAbout[] =
    "Prints a line for the leader of an election, and one each time that the leader or its value "
    "changes, until it is stopped.\n\n"
    "  lockctl observe db/primary\n\n"
    "While the cluster does not answer it says so on stderr, and goes on.";
constexpr char kFollowStatuses[] =
    "Exit status: 0 stopped by Ctrl-C, SIGTERM or the end of what reads its output; 2 usage; 3 "
    "cluster unavailable at the start; 4 refused, or the output could not be written.";

constexpr char kEventJsonHelp[] = "one line of JSON for each event; what does not apply is null";

}  // namespace

// ---- watch

CLI::App& WatchCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("watch", kWatchAbout);
  app.footer(kFollowStatuses);
  CLI::Option* const name =
      cli::AddText(app, "NAME", "TEXT", "only this lock",
                   [this](const std::string& text) { return TakeName(text, 1, &watch.name); });
  cli::AddText(app, "--prefix", "TEXT", "only locks whose names begin with this",
               [this](const std::string& text) { return TakeName(text, 0, &watch.prefix); })
      ->excludes(name);
  cli::AddCount(app, "--from", &watch.after_index, 1, UINT64_MAX >> 1,
                "only what happened after this log entry");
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
  cli::AddText(app, "NAME", "TEXT", "the election: a lock's name", [this](const std::string& text) {
    return TakeName(text, 1, &name);
  })->required();
  AddCommonFlags(app, arguments, kEventJsonHelp);
  return app;
}

int ObserveCommand::Run(const Arguments& arguments) const {
  const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
  LeaderChanges leader;
  return FollowEvents(arguments, {.name = name}, [&](const LockEvent& event) -> std::string {
    if (!leader.IsChange(event)) return "";
    return arguments.json ? absl::StrCat(ToJson(event).dump(), "\n") : ToLeaderText(event, screen);
  });
}

}  // namespace lockd::lockctl
