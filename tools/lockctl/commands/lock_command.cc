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
    "Acquires a lock, runs a command, and releases the lock when the command ends. The flags -n, "
    "-w, -s, -x, -E and -c work as in flock(1).\n\n"
    "  lockctl lock report -- ./report.sh\n"
    "  lockctl lock report --try -- ./report.sh        fail if the lock is busy\n"
    "  lockctl lock report --wait 5m -- ./report.sh    wait at most 5 minutes\n"
    "  lockctl lock report -nq -E 0 -c 'dump | gzip'   skip silently if it is busy\n"
    "  lockctl lock catalogue --shared -- ./read.sh    allow other readers\n"
    "  lockctl lock pool --permits 1 --of 5 -- ./tool  at most 5 at once\n"
    "  lockctl lock account/1 account/2 -- ./move.sh   both locks, or neither\n\n"
    "For a scheduled job that should run on only one host, use `lockctl once`.";

constexpr char kLockNotes[] =
    "The command runs in its own process group, with these environment variables:\n\n"
    "  LOCKD_TOKEN        the fencing token\n"
    "  LOCKD_FENCE_FLOOR  the lowest token among the holders at the time of the grant\n"
    "  LOCKD_LOCK         the first name, with \\xNN for all but printable ASCII\n"
    "  LOCKD_LOCK_TEXT    the same without escapes; empty if the name has a NUL byte\n"
    "  LOCKD_LOCKS        all names, escaped, one on each line\n"
    "  LOCKD_PREVIOUS     how the last writer's hold ended: released, expired,\n"
    "                     disconnected, revoked, max_hold or unknown\n"
    "  LOCKD_SESSION      the session id\n"
    "  LOCKD_ACTOR        lets a nested lockctl warn about a deadlock\n\n"
    "The protected resource should reject a token that is lower than one it has seen. With shared "
    "locks and permits, it should reject only tokens below the highest LOCKD_FENCE_FLOOR it has "
    "seen.\n\n"
    "If the cluster stops replying, lockctl stops the whole job before another client can get "
    "the lock. The smaller of --ttl and --grace decides how long such an outage may last: the "
    "job gets TERM after at most half of that time, and KILL after at most three quarters. With "
    "the defaults, TERM comes after about 5 seconds. To survive longer outages, use --pause, or "
    "raise both flags, for example with --ttl 1m --grace 1m.\n\n"
    "lockctl forwards signals to the command, except those that were ignored at the start (nohup). "
    "TERM, INT and QUIT also go to its descendants. Those that have started a session of their own "
    "(setsid) instead get TERM when the command has exited. "
    "After a terminating signal, lockctl keeps the lock until all descendants have ended. Ctrl-Z "
    "suspends the command and keeps the lock. In a systemd unit, set KillMode=mixed, or the "
    "command gets TERM twice. For more, see docs/lockctl.md in the manual.\n\n";

constexpr char kModeGroup[] = "Modes and permits";
constexpr char kRateGroup[] = "Rate limits";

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
  return absl::StrCat("\"", EscapeName(text), "\" is not a mode; allowed: ", AllowedModes(),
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
                        "; use one lock that covers several resources");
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
  return absl::StrCat("NAME: the names have ", bytes, " bytes in total; allowed: 1..",
                      kNamesBytesMax, "; use shorter or fewer names");
}

}  // namespace

CLI::App& LockCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("lock", kLockAbout);
  AddLockFlags(app, arguments);
  app.footer(absl::StrCat(kLockNotes, kHeldStatuses));
  return app;
}

void LockCommand::AddLockFlags(CLI::App& app, Arguments* arguments) {
  cli::AddText(app, "--mode", "MODE",
               absl::StrCat("lock mode, by default exclusive; one of ", AllowedModes()),
               [this](const std::string& text) {
                 LockMode taken = LockMode::kExclusive;
                 std::string wrong = TakeMode(text, &taken);
                 if (wrong.empty()) mode = taken;
                 return wrong;
               })
      ->group(kModeGroup);
  // As in flock, the last of these two flags counts.
  app.add_flag_callback(
         "--shared,-s", [this] { mode_flag = LockMode::kShared; },
         "take a read lock, which allows other readers (--mode shared)")
      ->trigger_on_parse();
  app.add_flag_callback(
         "--exclusive,-x,-e", [this] { mode_flag = LockMode::kExclusive; },
         "allow no other holder, which is the default (--mode exclusive)")
      ->trigger_on_parse();
  app.add_option("--also", also, "also acquire this lock, in its own mode; may be repeated")
      ->type_name("MODE:NAME")
      ->allow_extra_args(false)
      ->group(kModeGroup);
  cli::AddCount(app, "--permits", &permits, 1, kPermitsMax,
                "use the lock as a semaphore, and take N permits")
      ->group(kModeGroup);
  cli::AddCount(app, "--of", &of, 1, kPermitsMax,
                "grant the request only if at most N permits are then in use; a smaller N of "
                "another holder applies too")
      ->group(kModeGroup);
  cli::AddDuration(app, "--at-least", &lock.acquire.at_least, {1, kAtLeastMsMax, true},
                   "keep other clients out for this long after the grant, even if the lock is "
                   "released earlier; default 0s")
      ->group(kRateGroup);
  if (runs_program()) {
    app.add_flag("--until-done", lock.until_done,
                 "apply --at-least only if the command succeeds; all clients of the lock need "
                 "this flag; for a job on a schedule, use lockctl once")
        ->group(kRateGroup);
  }
  AddValue(
      app,
      "text that lockctl get shows with the lock (with several locks, the last in byte order)");
  AddHeldFlags(app, arguments,
               "name of the lock; several locks are acquired together or not at all");
}

std::string LockCommand::CompleteMode(Claim* pattern) const {
  const std::string flag =
      mode_flag.has_value() ? absl::StrCat("--", std::string(ToString(*mode_flag))) : "--mode";
  if (mode_flag.has_value() && mode.has_value() && *mode != *mode_flag) {
    return absl::StrCat(flag, " cannot be combined with --mode ", std::string(ToString(*mode)),
                        "; write only one of them");
  }
  pattern->mode = mode_flag.value_or(mode.value_or(LockMode::kExclusive));
  if (permits == 0 && of == 0) return "";
  if (mode_flag.has_value() || mode.has_value()) {
    return absl::StrCat(permits != 0 ? "--permits" : "--of", " cannot be combined with ", flag,
                        ": permits are a mode; leave out ", flag);
  }
  if (of == 0) {
    return absl::StrCat("--permits ", permits,
                        " needs --of M, the total number of permits; allowed: ", permits, "..",
                        kPermitsMax);
  }
  if (permits == 0) {
    return absl::StrCat("--of ", of,
                        " needs --permits N, the number of permits to take; allowed: 1..", of);
  }
  if (permits > of) {
    return absl::StrCat("--permits ", permits, " exceeds the total; allowed with --of ", of,
                        ": 1..", of);
  }
  pattern->mode = LockMode::kPermits;
  pattern->permits = permits;
  pattern->of = of;
  return "";
}

std::string LockCommand::CompleteUntilDone(Claim* pattern) const {
  if (lock.acquire.at_least.count() == 0) {
    return "--until-done needs --at-least DUR, the time for which a finished job is not repeated";
  }
  if (pattern->mode != LockMode::kExclusive || !also.empty()) {
    return "--until-done needs exclusive locks; leave out --shared, --mode, --permits and --also";
  }
  *pattern = {.name = {}, .mode = LockMode::kPermits, .permits = 1, .of = 1};  // See releaser.cc.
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

std::string LockCommand::CompleteClaims() {
  Claim pattern;
  std::string wrong = CompleteMode(&pattern);
  if (wrong.empty() && lock.until_done) wrong = CompleteUntilDone(&pattern);
  return wrong.empty() ? AddClaims(pattern) : wrong;
}

std::string LockCommand::Complete(const std::optional<std::vector<std::string>>& program) {
  const std::string wrong = CompleteClaims();
  return wrong.empty() ? TakeProgram(program) : wrong;
}

}  // namespace lockd::lockctl
