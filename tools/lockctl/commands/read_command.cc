#include "tools/lockctl/commands/read_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <limits>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "client/calls/lock_pages.h"
#include "protocol/base/exit_status.h"
#include "tools/cli/cluster_health.h"
#include "tools/cli/cluster_status.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/health_command.h"
#include "tools/lockctl/view/lock_list.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/render.h"
#include "tools/lockctl/view/top_view.h"

namespace lockd::lockctl {
namespace {

constexpr uint32_t kQueueShown = 100;  // servers show no more
constexpr uint32_t kEndsShown = 5;

void AddReadFlags(CLI::App& app, Arguments* arguments) {
  AddCommonFlags(app, arguments);
  app.add_flag(
      "--stale", arguments->read.stale,
      "show what the first node that answers has, and how old that is; default: ask the leader");
}

template <typename Record>
int EndList(const Arguments& arguments, const absl::Status& status, PrintedList<Record>& list) {
  if (!std::cout.good()) return kExitOk;  // the end of the program says so
  if (!status.ok()) return Report(arguments, status);
  list.End();
  return kExitOk;
}

int ShowMostContended(const Arguments& arguments) {
  ContendedLocks contended(std::numeric_limits<size_t>::max());
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadLockPages(client, "", &contended, arguments.read, std::move(done));
  });
  if (!status.ok()) return Report(arguments, status);
  Print(arguments, contended);
  return kExitOk;
}

}  // namespace

// ---- get

CLI::App& GetCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "get",
      "Shows one lock: free or held, by whom, since when, with which token and value, and how many "
      "wait. It is delayed when nobody has it, and nobody gets it for a time (lock --at-least, "
      "--lock-delay). `previous` says how the last exclusive hold has ended, if it was not "
      "released "
      "and no later owner has tidied up since. With --json, `holders` has all who hold it; the "
      "other keys describe the one that has held it longest.");
  cli::AddText(app, "NAME", "TEXT", "the lock; a name that was never used is free",
               [this](const std::string& text) { return TakeName(text, 1, &name); })
      ->required();
  AddReadFlags(app, arguments);
  return app;
}

int GetCommand::Run(const Arguments& arguments) const {
  const auto lock = Await<absl::StatusOr<LockRecord>>(arguments, [&](Client& client, auto done) {
    client.GetLock(name, arguments.read, std::move(done));
  });
  return Report(arguments, lock);
}

// ---- explain

CLI::App& ExplainCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "explain",
      "Shows why requests wait for a lock: who holds it, and the first 100 that wait, in order, "
      "each "
      "with what it waits for. That is a holder that it cannot share the lock with, or an earlier "
      "request that it may not pass. A holder that wants the lock in another mode stands first. "
      "Below are the last 5 holds that have ended, and why, as far as the node remembers them.");
  cli::AddText(app, "NAME", "TEXT",
               "the lock; without it, the 20 locks for which most wait are listed",
               [this](const std::string& text) { return TakeName(text, 1, &name); });
  AddReadFlags(app, arguments);
  return app;
}

int ExplainCommand::Run(const Arguments& arguments) const {
  if (name.empty()) return ShowMostContended(arguments);
  ReadOptions read = arguments.read;
  read.queue_max = kQueueShown;
  read.ends_max = kEndsShown;
  auto lock = Await<absl::StatusOr<LockRecord>>(
      arguments, [&](Client& client, auto done) { client.GetLock(name, read, std::move(done)); });
  if (!lock.ok()) return Report(arguments, lock.status());
  Print(arguments, ExplainedLock{*std::move(lock)});
  return kExitOk;
}

// ---- list

CLI::App& ListCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "list",
      "Lists the held and the delayed locks, in order of name. The column STATUS tells them apart. "
      "Of more than 10,000 locks each is shown as soon as "
      "it "
      "comes, in no order; --timeout is for a node that falls silent, not for the whole list.");
  cli::AddText(app, "PREFIX", "TEXT", "only names that begin with this",
               [this](const std::string& text) { return TakeName(text, 0, &prefix); });
  AddReadFlags(app, arguments);
  return app;
}

int ListCommand::Run(const Arguments& arguments) const {
  LockList list(std::cout, arguments.json, cli::ScreenOf(STDOUT_FILENO));
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadLockPages(client, prefix, &list, arguments.read, std::move(done));
  });
  return EndList(arguments, status, list);
}

// ---- sessions

CLI::App& SessionsCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "sessions",
      "Lists the sessions: one for each client process, with all that it holds. Of more than "
      "10,000 sessions each is shown as soon as it comes, in no order.");
  AddReadFlags(app, arguments);
  return app;
}

int SessionsCommand::Run(const Arguments& arguments) const {
  SessionList list(std::cout, arguments.json, cli::ScreenOf(STDOUT_FILENO));
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadSessionPages(client, &list, arguments.read, std::move(done));
  });
  return EndList(arguments, status, list);
}

// ---- status

CLI::App& StatusCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "status",
      "Asks each endpoint, and each other node of the cluster, how it is. Nodes that do not answer "
      "are listed with the reason. Exit status: 3 when none answers, or, with --check, when the "
      "cluster has no leader with a majority; 4 when they belong to several clusters.");
  app.add_flag("--check", check,
               "say below the table whether the cluster has a leader with a majority, and who is "
               "missing (with --json on stderr); the exit status is 3 when it has none");
  AddCommonFlags(app, arguments);
  return app;
}

int StatusCommand::Run(const Arguments& arguments) const {
  if (check) {
    const cli::HealthCheck checked = cli::CheckHealth(arguments.client, arguments.read);
    Print(arguments, checked.reports);
    (arguments.json ? std::cerr : std::cout) << ToText(checked.health);
    return HealthExitStatus(checked.health);
  }
  const auto reports =
      Await<std::vector<cli::NodeReport>>(arguments, [&](Client& client, auto done) {
        cli::CollectStatus(client, arguments.read, std::move(done));
      });
  Print(arguments, reports);
  const absl::Status one_cluster = cli::CheckOneCluster(reports);
  if (!one_cluster.ok()) return Report(arguments, one_cluster);
  const bool has_answer =
      std::any_of(reports.begin(), reports.end(), [](const auto& r) { return r.status.ok(); });
  if (!has_answer) std::cerr << "lockctl: no node of the cluster answers\n";
  return has_answer ? kExitOk : kExitUnavailable;
}

}  // namespace lockd::lockctl
