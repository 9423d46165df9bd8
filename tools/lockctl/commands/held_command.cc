#include "tools/lockctl/commands/held_command.h"

#include <CLI/CLI.hpp>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"
#include "tools/lockctl/commands/shell_line.h"

namespace lockd::lockctl {
namespace {

std::string TakeText(const std::string& text, size_t bytes_max, std::string* taken) {
  if (text.size() > bytes_max) {
    return absl::StrCat("is ", text.size(), " bytes long; allowed: 0..", bytes_max);
  }
  *taken = text;
  return "";
}

}  // namespace

const char kHeldStatuses[] =
    "Exit status: that of the command; 128+N when signal N killed it, or ended lockctl while it "
    "waited;\n"
    "122 lock lost, or in danger and the command stopped; 123 lockctl or the cluster failed;\n"
    "124 not acquired (--try, --wait); 125 a request for several names would wait for itself; 126 "
    "the command cannot be run; 127 it was not found; 2 usage; 4 refused: the policy does not "
    "allow it, or the cluster is too old for such a request.";

void HeldCommand::AddHeldFlags(CLI::App& app, Arguments* arguments, const std::string& name_help) {
  app.footer(kHeldStatuses);
  app.add_option("NAME", names, name_help)->required();
  CLI::Option* wait = cli::AddDuration(app, "--wait", &lock.acquire.wait, {1, kYearMs, true},
                                       "how long to wait for the lock; default: without limit");
  app.add_flag_callback(
         "--try", [this] { lock.acquire.wait = kTry; }, "do not wait at all")
      ->excludes(wait);
  cli::AddDuration(
      app, "--ttl", &lock.session.ttl, {1'000, 3'600'000},
      "others can get the lock this long after this machine stops answering; default 10s");
  cli::AddDuration(app, "--grace", &lock.session.grace, {3'000, 3'600'000, true},
                   "others can get the lock this long after lockctl has died; 0s: only after the "
                   "TTL; default 5s");
  cli::AddDuration(
      app, "--max-hold", &lock.acquire.max_hold, {1, kYearMs, true},
      "the lock ends after this time, and the command is stopped before; default 0s: never");
  cli::AddDuration(app, "--lock-delay", &lock.acquire.lock_delay, {1, kClosedMsMax, true},
                   "if the lock is lost, nobody else gets it for this long, so that late writes "
                   "arrive before; default 0s");
  cli::AddDuration(
      app, "--kill-after", &lock.kill_after, {1, kDayMs},
      "send KILL to the command's process group this long after TERM, or after another signal has "
      "ended the command; default: only when the lock is in danger");
  app.add_flag("--verbose", lock.verbose,
               "say on stderr who holds the lock while waiting; default: only at a terminal");
  cli::AddText(app, "--owner", "TEXT",
               absl::StrCat("who holds the lock, for people, at most ", kOwnerIdBytesMax,
                            " bytes; default: host name and process"),
               [this](const std::string& text) {
                 return TakeText(text, kOwnerIdBytesMax, &lock.session.owner_id);
               });
  AddCommonFlags(app, arguments, "say which lock was granted as one line of JSON on stderr");
}

void HeldCommand::AddValue(CLI::App& app, const std::string& help) {
  cli::AddText(
      app, "--value", "TEXT", absl::StrCat(help, "; at most ", kValueBytesMax, " bytes"),
      [this](const std::string& text) { return TakeText(text, kValueBytesMax, &lock.value); });
}

std::string HeldCommand::TakeProgram(const std::optional<std::vector<std::string>>& program) {
  if (program.has_value()) lock.command = ForProgramOrShell(*program);
  if (lock.command.empty()) return "no command: write it after --, as in lock NAME -- CMD...";
  return "";
}

}  // namespace lockd::lockctl
