#include "tools/lockctl/commands/held_command.h"

#include <CLI/CLI.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"
#include "tools/lockctl/commands/doubtful_names.h"
#include "tools/lockctl/commands/shell_line.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

constexpr char kTimingGroup[] = "Outages and time limits";
constexpr char kMetadataGroup[] = "Metadata";

std::string TakeText(const std::string& text, size_t bytes_max, std::string* taken) {
  if (text.size() > bytes_max) {
    return absl::StrCat("is ", text.size(), " bytes long; allowed: 0..", bytes_max);
  }
  *taken = text;
  return "";
}

}  // namespace

const char kHeldStatuses[] =
    "The exit status is that of the command, or one of these:\n\n"
    "  2      usage error\n"
    "  4      the policy denies the request\n"
    "  122    the lock was lost, or the command was stopped to prevent that\n"
    "  123    lockctl or the cluster failed\n"
    "  124    the lock was busy (--try, --wait); see --conflict-exit-code\n"
    "  125    a request for several names would deadlock\n"
    "  126    the command cannot be run\n"
    "  127    the command was not found\n"
    "  128+N  signal N killed the command, or ended lockctl while it waited";

int HeldCommand::Run(const Arguments& arguments) const {
  // With --json, scripts parse stderr.
  if (!arguments.json) {
    WarnOfDoubtfulName(names, runs_program());
    const std::string doubt = lock.period && !lock.quiet ? lock.period->DoubtOfKey() : "";
    if (!doubt.empty()) PrintMessage(absl::StrCat("warning: ", doubt));
  }
  return RunLock(arguments, lock);
}

void HeldCommand::AddHeldFlags(CLI::App& app, Arguments* arguments, const std::string& name_help) {
  app.footer(kHeldStatuses);
  app.add_option("NAME", names, name_help)->required();
  if (runs_program()) {
    cli::AddText(app, "--command,-c", "COMMAND",
                 "run this line with $SHELL -c (or /bin/sh -c) instead of a command after --",
                 [this](const std::string& text) {
                   shell_line_ = text;
                   return "";
                 });
  }
  AddWaitFlags(app);
  if (runs_program()) {
    AddHoldFlags(app);
  } else {
    AddLeaseFlags(app);
  }
  CLI::Option* const verbose = app.add_flag(
      "--verbose", lock.verbose,
      "report on stderr who holds the lock while waiting; default: only at a terminal");
  app.add_flag("--quiet,-q", lock.quiet,
               "print nothing while waiting, or if the lock is busy; errors are still printed")
      ->excludes(verbose);
  cli::AddText(app, "--owner", "TEXT",
               absl::StrCat("human-readable name of the holder, at most ", kOwnerIdBytesMax,
                            " bytes; default: host name and process id"),
               [this](const std::string& text) {
                 return TakeText(text, kOwnerIdBytesMax, &lock.session.owner_id);
               })
      ->group(kMetadataGroup);
  AddCommonFlags(app, arguments,
                 runs_program() ? "print the grant as one line of JSON on stderr"
                                : "print the lease as JSON, without its secret");
}

void HeldCommand::AddWaitFlags(CLI::App& app) {
  CLI::Option* const wait =
      cli::AddDuration(app, "--wait,-w", &lock.acquire.wait,
                       {.max_ms = kYearMs, .zero_allowed = true, .seconds_allowed = true},
                       "how long to wait for the lock and, without --timeout, for the cluster; a "
                       "plain number means seconds; default: no limit, except for once");
  const auto do_not_wait = [this] { lock.acquire.wait = kTry; };
  app.add_flag_callback("--try", do_not_wait, "fail at once if the lock is busy")->excludes(wait);
  // Callbacks run in the order in which their options were added.
  app.add_flag_callback("-n,--nonblock,--nb", do_not_wait, "like --try, but overrides --wait");
  cli::AddText(app, "--conflict-exit-code,-E", "N",
               "exit status if the lock is busy (--try, --wait); default 124 (0..255)",
               [this](const std::string& text) -> std::string {
                 int status = 0;
                 if (!absl::SimpleAtoi(text, &status) || status < 0 || status > 255) {
                   return absl::StrCat("\"", EscapeName(text),
                                       "\" is not an exit status; allowed: 0..255");
                 }
                 lock.conflict_exit_status = status;
                 return "";
               });
}

void HeldCommand::AddHoldFlags(CLI::App& app) {
  cli::AddDuration(app, "--ttl", &lock.session.ttl, {1'000, kSessionTimeMax.count()},
                   "how long the lock survives without a keep-alive; default 10s")
      ->each([this](const std::string&) { lock.has_ttl = true; })
      ->group(kTimingGroup);
  cli::AddDuration(app, "--grace", &lock.session.grace, {3'000, kSessionTimeMax.count(), true},
                   "how long the lock survives after the connection closes, where 0s leaves it to "
                   "--ttl; default 10s, or 5s once a killed lockctl's job is known to be dead")
      ->each([this](const std::string&) { lock.has_grace = true; })
      ->group(kTimingGroup);
  cli::AddDuration(app, "--pause", &lock.pause, {1, kDayMs, true},
                   "during an outage, freeze the job for up to this long instead of stopping it; "
                   "it continues if the cluster confirms the lock; default 0s")
      ->group(kTimingGroup);
  cli::AddDuration(app, "--max-hold", &lock.acquire.max_hold, {1, kYearMs, true},
                   "longest time to hold the lock; the command gets KILL just before the end, and "
                   "TERM --kill-after earlier; default 0s: no limit")
      ->group(kTimingGroup);
  AddLockDelay(app);
  cli::AddDuration(app, "--kill-after", &lock.kill_after, {1, kDayMs},
                   "time from TERM, or another signal that ended the command, until the whole "
                   "job gets KILL; default: KILL only to protect the lock")
      ->group(kTimingGroup);
}

void HeldCommand::AddLeaseFlags(CLI::App& app) {
  cli::AddDuration(app, "--ttl", &lock.session.ttl, {1'000, kYearMs},
                   "how long the lease lasts without a renewal; the cluster allows 1h unless its "
                   "session_ttl_ms_max is raised; default 10s")
      ->each([this](const std::string&) { lock.has_ttl = true; })
      ->group(kTimingGroup);
  cli::AddDuration(
      app, "--max-hold", &lock.acquire.max_hold, {1, kYearMs, true},
      "longest time to hold the lock, even if the lease is renewed; default 0s: no limit")
      ->group(kTimingGroup);
  AddLockDelay(app);
}

void HeldCommand::AddLockDelay(CLI::App& app) {
  cli::AddDuration(app, "--lock-delay", &lock.acquire.lock_delay, {1, kClosedMsMax, true},
                   "how long to delay the next grant if the lock is lost, so that late writes "
                   "arrive first; default 0s")
      ->group(kTimingGroup);
}

void HeldCommand::AddValue(CLI::App& app, const std::string& help) {
  cli::AddText(
      app, "--value", "TEXT", absl::StrCat(help, "; at most ", kValueBytesMax, " bytes"),
      [this](const std::string& text) { return TakeText(text, kValueBytesMax, &lock.value); })
      ->group(kMetadataGroup);
}

std::string HeldCommand::TakeProgram(const std::optional<std::vector<std::string>>& program) {
  if (shell_line_.has_value()) {
    if (program.has_value())
      return "-c cannot be combined with a command after --; give only one of them";
    lock.command = ForUserShell(*shell_line_);
  }
  if (program.has_value()) lock.command = ForProgramOrShell(*program);
  if (lock.command.empty())
    return "no command: write it after --, as in lock NAME -- CMD..., or use -c";
  return "";
}

}  // namespace lockd::lockctl
