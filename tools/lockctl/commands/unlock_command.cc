#include "tools/lockctl/commands/unlock_command.h"

#include <pwd.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <iostream>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/unlock_view.h"

namespace lockd::lockctl {
namespace {

constexpr char kUnlockAbout[] =
    "Takes a lock away from its holder, so that the next one gets it.\n\n"
    "  lockctl unlock nightly-report --reason 'hangs since Monday'\n"
    "  lockctl unlock catalogue --token 4711    one of several holders (lockctl get)\n\n"
    "The holder learns that it has lost the lock, and confirms it; `lockctl lock` kills its "
    "command. The C++ library confirms at once, even if the program is still working. If the "
    "holder does not answer, the lock is free after the time to live of its "
    "session. It also opens a lock that is delayed (lock --at-least, --lock-delay). The leader "
    "logs who has unlocked what, and why.";
constexpr char kUnlockStatuses[] =
    "Exit status: 0 done; 1 nobody holds the lock, or nobody with this token; 2 usage; 3 cluster "
    "unavailable: the lock may have been taken away; 4 refused, stderr says why.";

constexpr char kSessionAbout[] =
    "Ends the session of a client, with all that it holds (lockctl sessions).\n\n"
    "  lockctl session end 4711 --reason 'its machine was stolen'";
constexpr char kEndAbout[] =
    "The session is not renewed any more. So its client loses its locks at the deadline that it "
    "knows, and only then can others get them.";
constexpr char kSessionStatuses[] =
    "Exit status: 0 done; 1 no such session; 2 usage; 3 cluster unavailable: the session may have "
    "been ended; 4 refused, stderr says why.";

void AddNow(CLI::App& app, bool* now) {
  app.add_flag("--now", *now,
               "others get the lock at once. RISK: until the holder notices, it goes on as if it "
               "had the lock, and two work at the same time. Only for a holder that is certainly "
               "dead, or a resource that checks tokens");
}

void AddReason(CLI::App& app, std::string* reason) {
  cli::AddText(app, "--reason", "TEXT",
               absl::StrCat("why, for the log of the leader; at most ", kNoteBytesMax, " bytes"),
               [reason](const std::string& text) -> std::string {
                 if (text.size() > kNoteBytesMax) {
                   return absl::StrCat("is ", text.size(), " bytes long; allowed: 0..",
                                       kNoteBytesMax);
                 }
                 *reason = text;
                 return "";
               });
}

// "alice@host": who is responsible, also behind sudo.
std::string Operator() {
  const char* const behind_sudo = getuid() == 0 ? std::getenv("SUDO_USER") : nullptr;
  const passwd* const user = getpwuid(getuid());
  char host[256] = {};
  if (gethostname(host, sizeof(host) - 1) != 0) host[0] = '\0';
  const std::string name = behind_sudo != nullptr ? behind_sudo
                           : user != nullptr      ? user->pw_name
                                                  : absl::StrCat("user ", getuid());
  return absl::StrCat(name, "@", host).substr(0, kNoteBytesMax);
}

}  // namespace

// ---- unlock

CLI::App& UnlockCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("unlock", kUnlockAbout);
  app.footer(kUnlockStatuses);
  cli::AddText(app, "NAME", "TEXT", "the lock", [this](const std::string& text) {
    return TakeName(text, 1, &name);
  })->required();
  cli::AddCount(app, "--token", &token, 1, UINT64_MAX >> 1,
                "the hold with this token; needed when there are several");
  AddNow(app, &unlock.now);
  AddReason(app, &unlock.reason);
  AddCommonFlags(app, arguments);
  return app;
}

int UnlockCommand::Run(const Arguments& arguments) const {
  const auto lock = Await<absl::StatusOr<LockRecord>>(arguments, [&](Client& client, auto done) {
    client.GetLock(name, arguments.read, std::move(done));
  });
  if (!lock.ok()) return Report(arguments, lock.status());
  const UnlockChoice choice = ChooseHold(*lock, FencingToken(token));
  if (!choice.refusal.empty()) {
    std::cerr << "lockctl: nothing was unlocked: " << choice.refusal << '\n';
    return choice.exit_status;
  }

  Unlocked unlocked{.lock_id = name, .token = FencingToken(token), .hold = {}, .record = {}};
  if (choice.hold != nullptr) {
    unlocked.hold = *choice.hold;
    unlocked.token = choice.hold->token;
  }
  UnlockOptions options = unlock;
  options.token = unlocked.token;
  options.by = Operator();
  options.timeout = arguments.read.timeout;
  const auto record = Await<absl::StatusOr<UnlockRecord>>(
      arguments, [&](Client& client, auto done) { client.Unlock(name, options, std::move(done)); });
  if (!record.ok()) return Report(arguments, record.status());
  unlocked.record = *record;
  if (record->status == UnlockStatus::kFreed || record->status == UnlockStatus::kRevoked) {
    Print(arguments, unlocked);
    return kExitOk;
  }
  std::cerr << "lockctl: " << Refusal(unlocked) << '\n';
  return record->status == UnlockStatus::kNotHeld ? kExitNoSuch : kExitRefused;
}

// ---- session end

CLI::App& SessionCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("session", kSessionAbout);
  app.footer(kSessionStatuses);
  RequireSubcommand(app, "end; lockctl sessions lists them");
  CLI::App& end_app = *app.add_subcommand("end", kEndAbout);
  cli::AddCount(end_app, "ID", &session_id, 1, UINT64_MAX >> 1, "the session's number")->required();
  AddNow(end_app, &end.now);
  AddReason(end_app, &end.reason);
  for (CLI::App* sub : {&app, &end_app}) AddCommonFlags(*sub, arguments);
  return app;
}

int SessionCommand::Run(const Arguments& arguments) const {
  EndSessionOptions options = end;
  options.by = Operator();
  options.timeout = arguments.read.timeout;
  const auto record =
      Await<absl::StatusOr<EndSessionRecord>>(arguments, [&](Client& client, auto done) {
        client.EndSession(SessionId(session_id), options, std::move(done));
      });
  if (!record.ok()) return Report(arguments, record.status());
  if (record->status == EndSessionStatus::kNoSuchSession) {
    std::cerr << "lockctl: there is no session " << session_id << " (lockctl sessions)\n";
    return kExitNoSuch;
  }
  Print(arguments, EndedSession{SessionId(session_id), *record});
  return kExitOk;
}

}  // namespace lockd::lockctl
