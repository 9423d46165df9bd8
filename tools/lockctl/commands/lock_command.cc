#include "tools/lockctl/commands/lock_command.h"

#include <CLI/CLI.hpp>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"

namespace lockd::lockctl {
namespace {

constexpr char kLockAbout[] =
    "Acquires the lock, runs the command, releases the lock when it ends.\n\n"
    "  lockctl lock nightly-report -- ./report.sh\n"
    "  lockctl lock nightly-report --try -- ./report.sh       fail at once if somebody has it\n"
    "  lockctl lock nightly-report --wait 5m -- ./report.sh   wait at most 5 minutes\n"
    "  lockctl lock nightly-report --at-least 23h --try -- ./report.sh   once a day, on any host\n"
    "  lockctl lock catalogue --shared -- ./read.sh           beside other readers\n"
    "  lockctl lock licences --permits 1 --of 5 -- ./tool     at most 5 at once\n"
    "  lockctl lock account/1 account/2 -- ./transfer.sh      both at once, or none\n"
    "  lockctl lock table/row --also intent-exclusive:table -- ./write.sh\n"
    "  sudo lockctl lock nightly-report -- ./report.sh        sudo first, so that lockctl can stop "
    "it\n\n"
    "The command runs in a process group of its own, with LOCKD_LOCK, LOCKD_TOKEN (the fencing "
    "token) and\n"
    "LOCKD_SESSION in its environment. LOCKD_LOCKS has all names, a line each, and LOCKD_LOCK the "
    "first one. The resource that the command changes should check the token,\n"
    "and refuse one that is lower than any it has seen. Of shared locks and permits it refuses "
    "only "
    "what is lower\n"
    "than the highest LOCKD_FENCE_FLOOR it has seen. LOCKD_PREVIOUS says how the last exclusive "
    "holder ended, who may have left something half done: released, expired, disconnected, "
    "revoked, max_hold or unknown. A lockctl within the command reads LOCKD_ACTOR, and warns when "
    "it and others would wait for each other for ever. Signals are passed on to the command, and "
    "those that\n"
    "were ignored at the start (nohup) stay ignored. At a terminal, Ctrl-Z stops the command and "
    "keeps the\n"
    "lock; fg continues it.\n\n"
    "If the command was sent TERM, INT, QUIT or HUP (Ctrl-C counts), or if any signal killed it, "
    "lockctl keeps the lock until the command's process group is empty. --kill-after limits that "
    "wait. If the command exits without such a signal, the lock is released at once, even if it "
    "leaves a daemon behind.\n\n"
    "If the cluster does not answer, the whole group is stopped before anybody else can get the "
    "lock: "
    "TERM after\n"
    "half of the time between the last answer and the deadline, KILL after three quarters. If "
    "lockctl\n"
    "itself dies, the command and all programs in its process group are killed. Programs that have "
    "left the\n"
    "group live on, and a stopped lockctl (SIGSTOP) stops nothing. Only the token protects the "
    "resource then.";

// Permits have flags of their own.
bool IsChosenByName(const LockModeRow& row) {
  return row.mode != LockMode::kPermits;
}

std::string AllowedModes() {
  std::vector<absl::string_view> names;
  for (const LockModeRow& row : kLockModes) {
    if (IsChosenByName(row)) names.push_back(row.name);
  }
  return absl::StrJoin(names, ", ");
}

std::string TakeMode(const std::string& text, LockMode* taken) {
  for (const LockModeRow& row : kLockModes) {
    if (!IsChosenByName(row) || text != row.name) continue;
    *taken = row.mode;
    return "";
  }
  return absl::StrCat("\"", EscapeName(text), "\" is no mode; allowed: ", AllowedModes(),
                      "; for permits write --permits N --of M");
}

// MODE:NAME
std::string TakeAlso(const std::string& text, Claim* claim) {
  const size_t colon = text.find(':');
  if (colon == std::string::npos) {
    return absl::StrCat("\"", EscapeName(text),
                        "\" is not MODE:NAME, as in shared:catalogue; modes: ", AllowedModes());
  }
  const std::string wrong = TakeMode(text.substr(0, colon), &claim->mode);
  return wrong.empty() ? TakeName(text.substr(colon + 1), 1, &claim->name) : wrong;
}

// Of a request for several names.
std::string WhyNotTogether(const std::vector<Claim>& claims) {
  if (claims.size() > kNamesMax) {
    return absl::StrCat("NAME: ", claims.size(), " names were given; allowed: 1..", kNamesMax,
                        "; take one name that stands for several");
  }
  std::set<std::string> names;
  size_t bytes = 0;
  for (const Claim& claim : claims) {
    bytes += claim.name.size();
    if (names.insert(claim.name).second) continue;
    return absl::StrCat("NAME: ", EscapeName(claim.name),
                        " was given twice; give each lock once, with the stronger mode");
  }
  if (bytes <= kNamesBytesMax) return "";
  return absl::StrCat("NAME: the names have ", bytes, " bytes together; allowed: 1..",
                      kNamesBytesMax, "; take shorter names, or fewer");
}

}  // namespace

CLI::App& LockCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("lock", kLockAbout);
  cli::AddText(app, "--mode", "MODE",
               absl::StrCat("who else may hold it meanwhile. shared: other readers; update: they, "
                            "but no other update; default exclusive: nobody. All modes: ",
                            AllowedModes()),
               [this](const std::string& text) {
                 LockMode taken = LockMode::kExclusive;
                 std::string wrong = TakeMode(text, &taken);
                 if (wrong.empty()) mode = taken;
                 return wrong;
               });
  app.add_flag("--shared", is_shared, "the same as --mode shared");
  app.add_option("--also", also, "one more lock, in a mode of its own; may be given several times")
      ->type_name("MODE:NAME")
      ->allow_extra_args(false);
  cli::AddCount(app, "--permits", &permits, 1, kPermitsMax,
                "take this many of the permits that the lock has, instead of all of it");
  cli::AddCount(app, "--of", &of, 1, kPermitsMax,
                "how many permits the lock has; everybody who uses it says the same");
  cli::AddDuration(
      app, "--at-least", &lock.acquire.at_least, {1, kAtLeastMsMax, true},
      "nobody else gets the lock before this long after the grant, even if the command "
      "ends earlier; default 0s");
  AddValue(app,
           "what all who read the lock see (lockctl get); of several locks, the last one in "
           "byte order shows it");
  AddHeldFlags(app, arguments, "the lock; of several, all are taken at the same moment, or none");
  return app;
}

std::string LockCommand::CompleteMode(Claim* pattern) const {
  if (is_shared && mode.value_or(LockMode::kShared) != LockMode::kShared) {
    return absl::StrCat("--shared does not go with --mode ", std::string(ToString(*mode)),
                        "; write only one of them");
  }
  pattern->mode = is_shared ? LockMode::kShared : mode.value_or(LockMode::kExclusive);
  if (permits == 0 && of == 0) return "";
  if (is_shared || mode.has_value()) {
    return absl::StrCat(permits != 0 ? "--permits" : "--of", " does not go with ",
                        is_shared ? "--shared" : "--mode", ": permits are a mode; leave out ",
                        is_shared ? "--shared" : "--mode");
  }
  if (of == 0) {
    return absl::StrCat("--permits ", permits,
                        " needs --of M, how many there are; allowed: ", permits, "..", kPermitsMax);
  }
  if (permits == 0) {
    return absl::StrCat("--of ", of, " needs --permits N, how many to take; allowed: 1..", of);
  }
  if (permits > of) {
    return absl::StrCat("--permits ", permits, " is more than there are; allowed with --of ", of,
                        ": 1..", of);
  }
  pattern->mode = LockMode::kPermits;
  pattern->permits = permits;
  pattern->of = of;
  return "";
}

std::string LockCommand::AddClaims(const Claim& pattern) {
  lock.claims.reserve(names.size() + also.size());
  for (const std::string& name : names) {
    Claim& claim = lock.claims.emplace_back(pattern);
    const std::string wrong = TakeName(name, 1, &claim.name);
    if (!wrong.empty()) return absl::StrCat("NAME: ", wrong);
  }
  for (const std::string& text : also) {
    const std::string wrong = TakeAlso(text, &lock.claims.emplace_back());
    if (!wrong.empty()) return absl::StrCat("--also: ", wrong);
  }
  return WhyNotTogether(lock.claims);
}

std::string LockCommand::Complete(const std::optional<std::vector<std::string>>& program) {
  Claim pattern;
  std::string wrong = CompleteMode(&pattern);
  if (wrong.empty()) wrong = AddClaims(pattern);
  return wrong.empty() ? TakeProgram(program) : wrong;
}

}  // namespace lockd::lockctl
