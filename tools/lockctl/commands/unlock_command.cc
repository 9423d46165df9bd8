#include "tools/lockctl/commands/unlock_command.h"

#include <pwd.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <iostream>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/principal_calls.h"
#include "client/calls/unlock_calls.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/doubtful_names.h"
#include "tools/lockctl/view/unlock_view.h"

namespace lockd::lockctl {
namespace {

constexpr char kUnlockAbout[] =
    "Revokes a lock from its holder, so that the next waiter gets it. Also ends the delay of a "
    "lock (--at-least, --lock-delay).\n\n"
    "  lockctl unlock nightly-report --reason 'stuck since Monday'\n"
    "  lockctl unlock catalogue --token 4711   revoke one of several holds\n\n"
    "The lock is released when the holder confirms the loss, or after the TTL of its session if it "
    "does not reply. `lockctl lock` kills its command first. The leader logs the operator, the "
    "lock and the reason.";
constexpr char kUnlockStatuses[] =
    "Exit status:\n"
    "  0  success\n"
    "  1  the lock is not held, or not with this token\n"
    "  2  usage error\n"
    "  3  the cluster is unavailable; the lock may have been revoked\n"
    "  4  the request was refused; stderr has the reason";

constexpr char kSessionAbout[] =
    "Manages the session of a client. `lockctl sessions` lists the ids.\n\n"
    "  lockctl session end 4711 --reason 'the machine was stolen'\n"
    "  lockctl session end --principal billing-7";
constexpr char kEndAbout[] =
    "Ends a session and releases its locks.\n\n"
    "The cluster stops renewing the session. Its client loses the locks at the deadline that it "
    "already knows, and only then can other clients acquire them.\n\n"
    "--principal ends the sessions that exist now. To prevent new ones, first remove the "
    "principal's rights from the policy. With --json, it prints an array.";
constexpr char kSessionStatuses[] =
    "Exit status:\n"
    "  0  success\n"
    "  1  no such session, or the principal has no session\n"
    "  2  usage error\n"
    "  3  the cluster is unavailable; the session may have been ended\n"
    "  4  the request was refused; stderr has the reason";

void AddNow(CLI::App& app, bool* now) {
  app.add_flag("--now", *now,
               "release at once, at the RISK of two holders working at the same time; safe only if "
               "the holder is dead or the resource checks fencing tokens");
}

void AddReason(CLI::App& app, std::string* reason) {
  cli::AddText(
      app, "--reason", "TEXT",
      absl::StrCat("reason to record in the leader's log; at most ", kNoteBytesMax, " bytes"),
      [reason](const std::string& text) -> std::string {
        if (text.size() > kNoteBytesMax) {
          return absl::StrCat("is ", text.size(), " bytes long; allowed: 0..", kNoteBytesMax);
        }
        *reason = text;
        return "";
      });
}

// Returns "user@host" for the leader's log. Under sudo, the user is the one who ran sudo.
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

// Ends the sessions one after the other, and prints the result for each.
int EndAllOf(const std::string& principal, const EndSessionOptions& options,
             const Arguments& arguments) {
  std::vector<EndedSession> ended;
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    EndSessionsOf(
        client, principal, options,
        [&ended](SessionId session, const EndSessionRecord& record) {
          ended.push_back({session, record});
        },
        std::move(done));
  });
  if (arguments.json && (status.ok() || !ended.empty())) {
    nlohmann::ordered_json all = nlohmann::ordered_json::array();
    for (const EndedSession& session : ended) all.push_back(ToJson(session));
    std::cout << all.dump() << '\n';
  } else {
    for (const EndedSession& session : ended) std::cout << ToText(session);
  }
  if (!status.ok()) return Report(arguments, status);
  if (!ended.empty()) return kExitOk;
  std::cerr << "lockctl: " << EscapeName(principal)
            << " has no session (lockctl sessions lists them)\n";
  return kExitNoSuch;
}

int UnlockOldHolds(FencingToken through, UnlockOptions options, const Arguments& arguments) {
  options.token = through;
  options.by = Operator();
  options.timeout = arguments.timeout();
  const auto ended = Await<absl::StatusOr<uint64_t>>(arguments, [&](Client& client, auto done) {
    UnlockThrough(client, options, std::move(done));
  });
  if (!ended.ok()) return Report(arguments, ended.status());
  if (arguments.json) {
    std::cout << nlohmann::ordered_json{{"holds_ended", *ended}}.dump() << '\n';
  } else {
    std::cout << "ended " << *ended << (*ended == 1 ? " hold\n" : " holds\n");
    std::cerr << "lockctl: the restore no longer delays any lock\n";
  }
  return kExitOk;
}

}  // namespace

// ---- unlock

CLI::App& UnlockCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("unlock", kUnlockAbout);
  app.footer(kUnlockStatuses);
  cli::AddText(app, "NAME", "TEXT", "name of the lock",
               [this](const std::string& text) { return TakeName(text, 1, &name); });
  cli::AddCount(app, "--token", &token, 1, UINT64_MAX >> 1,
                "fencing token of the hold to revoke; required if the lock has several holders");
  cli::AddCount(
      app, "--through-token", &through_token, 1, UINT64_MAX >> 1,
      "instead of NAME: end the delay after a restore, and all holds with tokens up to N, "
      "which lockd restore prints; needs --now");
  AddNow(app, &unlock.now);
  AddReason(app, &unlock.reason);
  AddCommonFlags(app, arguments);
  return app;
}

std::string UnlockCommand::Complete(const std::optional<std::vector<std::string>>& /*program*/) {
  if (through_token == 0) return name.empty() ? "NAME is required" : "";
  if (!name.empty() || token != 0) return "--through-token cannot be combined with NAME or --token";
  return unlock.now ? "" : "--through-token needs --now; first stop the holders";
}

int UnlockCommand::Run(const Arguments& arguments) const {
  if (through_token != 0) return UnlockOldHolds(FencingToken(through_token), unlock, arguments);
  const auto lock = Await<absl::StatusOr<LockRecord>>(arguments, [&](Client& client, auto done) {
    PeekLock(client, name, arguments.read, std::move(done));
  });
  // Without the right to read, the request is sent anyway, so that it is denied as an unlock.
  if (!lock.ok() && !absl::IsPermissionDenied(lock.status()))
    return Report(arguments, lock.status());
  const UnlockChoice choice = lock.ok() ? ChooseHold(*lock, FencingToken(token)) : UnlockChoice{};
  if (!choice.refusal.empty()) {
    std::cerr << "lockctl: nothing was unlocked: " << choice.refusal
              << (choice.ends_with_command ? ConnectionFlags(arguments) : "") << '\n';
    if (!lock->held) WarnOfPattern(arguments, name);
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
  options.timeout = arguments.timeout();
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
  cli::AddCount(end_app, "ID", &session_id, 1, UINT64_MAX >> 1, "id of the session");
  cli::AddText(end_app, "--principal", "NAME", "end all sessions of this principal instead",
               [this](const std::string& text) { return TakePrincipal(text, &principal); });
  AddNow(end_app, &end.now);
  AddReason(end_app, &end.reason);
  for (CLI::App* sub : {&app, &end_app}) AddCommonFlags(*sub, arguments);
  return app;
}

std::string SessionCommand::Complete(const std::optional<std::vector<std::string>>& /*program*/) {
  return (session_id == 0) == principal.empty()
             ? "give either the ID of a session or --principal NAME"
             : "";
}

int SessionCommand::Run(const Arguments& arguments) const {
  EndSessionOptions options = end;
  options.by = Operator();
  options.timeout = arguments.timeout();
  if (!principal.empty()) return EndAllOf(principal, options, arguments);
  const auto record =
      Await<absl::StatusOr<EndSessionRecord>>(arguments, [&](Client& client, auto done) {
        client.EndSession(SessionId(session_id), options, std::move(done));
      });
  if (!record.ok()) return Report(arguments, record.status());
  if (record->status == EndSessionStatus::kNoSuchSession) {
    std::cerr << "lockctl: there is no session " << session_id
              << " (lockctl sessions lists them)\n";
    return kExitNoSuch;
  }
  Print(arguments, EndedSession{SessionId(session_id), *record});
  return kExitOk;
}

}  // namespace lockd::lockctl
