#include "tools/lockctl/commands/read_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "client/calls/lock_pages.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/cli/cluster_health.h"
#include "tools/cli/cluster_status.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/doubtful_names.h"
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
      "read from the first node that replies instead of the leader, and show the age of the data");
}

void AddCompleteFlag(CLI::App& app, bool* must_be_complete) {
  app.add_flag("--complete", *must_be_complete,
               "exit with status 4 if the policy lets you read only a part of the list");
}

template <typename Record>
void NoteIfFiltered(const PageTaker<Record>& list) {
  if (list.is_filtered()) std::cerr << "lockctl: this shows only what the policy lets you read\n";
}

template <typename Record>
int EndList(const Arguments& arguments, const absl::Status& status, PrintedList<Record>& list) {
  if (!std::cout.good()) return kExitOk;  // the end of the program says so
  if (!status.ok()) {
    if (list.has_printed()) std::cerr << "lockctl: this list is incomplete\n";
    return Report(arguments, status);
  }
  list.End();
  // An empty list has no record that could report its age.
  if (arguments.read.stale && !list.has_printed() && !arguments.json) {
    std::cerr << "lockctl: this is one node's state, which may be out of date\n";
  }
  NoteIfFiltered(list);
  return kExitOk;
}

int ShowMostContended(const Arguments& arguments) {
  ContendedLocks contended;
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadContendedPages(client, &contended, arguments.read, std::move(done));
  });
  if (!status.ok()) return Report(arguments, status);
  Print(arguments, contended);
  NoteIfFiltered(contended);
  return kExitOk;
}

}  // namespace

// ---- get

CLI::App& GetCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "get",
      "Shows the status of a lock, its holders with their fencing tokens and values, and the "
      "number of waiters.\n\n"
      "The status is free, held or delayed. A delayed lock has no holder, but cannot be acquired "
      "yet because of --at-least or --lock-delay. If the last writer's hold was lost instead of "
      "released, `previous` shows the reason until a later holder has cleaned up.\n\n"
      "With --json, `holders` lists all holders, and the other keys describe the oldest hold.");
  cli::AddText(app, "NAME", "TEXT", "name of the lock; a name that was never used is free",
               [this](const std::string& text) { return TakeName(text, 1, &name); })
      ->required();
  AddReadFlags(app, arguments);
  return app;
}

int GetCommand::Run(const Arguments& arguments) const {
  const auto lock = Await<absl::StatusOr<LockRecord>>(arguments, [&](Client& client, auto done) {
    client.GetLock(name, arguments.read, std::move(done));
  });
  if (lock.ok() && !lock->held) WarnOfPattern(arguments, name);
  return Report(arguments, lock);
}

// ---- explain

CLI::App& ExplainCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "explain",
      "Shows the holders of a lock and the first 100 requests in its queue, each with the holder "
      "or the earlier request that blocks it. A holder that waits to convert its lock to another "
      "mode is first in the queue.\n\n"
      "The last table shows how the last 5 holds ended, if the node still has those events.");
  cli::AddText(app, "NAME", "TEXT",
               "name of the lock; default: list the 20 locks with the most waiters",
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
  if (!lock->held) WarnOfPattern(arguments, name);
  Print(arguments, ExplainedLock{*std::move(lock)});
  return kExitOk;
}

// ---- list

CLI::App& ListCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app =
      *lockctl.add_subcommand("list",
                              "Lists the held and delayed locks, sorted by name.\n\n"
                              "A list of more than 10,000 locks is printed unsorted, as it "
                              "arrives. --timeout applies to each reply, not to the whole list.");
  cli::AddText(app, "PREFIX", "TEXT", "list only names with this prefix; implies --complete",
               [this](const std::string& text) { return TakeName(text, 0, &prefix); });
  AddCompleteFlag(app, &must_be_complete);
  AddReadFlags(app, arguments);
  return app;
}

int ListCommand::Run(const Arguments& arguments) const {
  LockList list(std::cout, arguments.json, cli::ScreenOf(STDOUT_FILENO));
  list.set_must_be_complete(must_be_complete || !prefix.empty());
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadLockPages(client, prefix, &list, arguments.read, std::move(done));
  });
  const int exit_status = EndList(arguments, status, list);
  if (status.ok() && !list.has_printed()) {
    ExplainEmptyList(arguments, prefix);
    WarnOfPattern(arguments, prefix);
  }
  return exit_status;
}

// ---- sessions

CLI::App& SessionsCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "sessions",
      "Lists the sessions, each with its owner, its TTL, its numbers of holds and waiting "
      "requests, its principal, and the address and encryption of its connection.\n\n"
      "Only the leader knows the connections. The addresses of other principals are shown only "
      "with the right `policy`.\n\n"
      "A list of more than 10,000 sessions is printed unsorted, as it arrives.");
  cli::AddText(app, "--principal", "NAME", "list only the sessions of this principal",
               [this](const std::string& text) { return TakePrincipal(text, &principal); });
  AddCompleteFlag(app, &must_be_complete);
  AddReadFlags(app, arguments);
  return app;
}

int SessionsCommand::Run(const Arguments& arguments) const {
  SessionList list(std::cout, arguments.json, cli::ScreenOf(STDOUT_FILENO));
  list.set_must_be_complete(must_be_complete);
  PrincipalFilter filter(principal, &list);
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadSessionPages(client, &filter, arguments.read, std::move(done));
  });
  if (!principal.empty()) list.set_empty_text(EscapeName(principal) + " has no session\n");
  return EndList(arguments, status, list);
}

// ---- status

CLI::App& StatusCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "status",
      "Shows the state of each endpoint and of all other members of the cluster. A node that does "
      "not reply is listed with the error.\n\n"
      "The exit status is 3 if no node replies, and 4 if the nodes belong to different clusters.");
  app.add_flag("--check", check,
               "also print the result of lockctl health (with --json, on stderr), and exit with "
               "status 3 if the cluster is not healthy");
  AddCommonFlags(app, arguments);
  return app;
}

int StatusCommand::Run(const Arguments& arguments) const {
  if (check) {
    cli::HealthCheck checked = cli::CheckHealth(arguments.client, arguments.read);
    Print(arguments, checked.reports);
    // The status has just listed these.
    checked.health.problems.clear();
    checked.health.notices.clear();
    (arguments.json ? std::cerr : std::cout) << cli::Folded(
        ToText(checked.health), cli::ScreenOf(arguments.json ? STDERR_FILENO : STDOUT_FILENO));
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
  if (!has_answer)
    std::cerr << "lockctl: no node of the cluster responds; check --endpoints or LOCKD_ENDPOINTS\n";
  return has_answer ? kExitOk : kExitUnavailable;
}

}  // namespace lockd::lockctl
