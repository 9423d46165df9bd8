#include "tools/lockctl/commands/policy_command.h"

#include <fcntl.h>
#include <unistd.h>
#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
#include <iostream>
#include <optional>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"
#include "protocol/tls/token.h"
#include "protocol/view/json.h"
#include "server/config/policy_file.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"

namespace lockd::lockctl {
namespace {

constexpr char kPolicyAbout[] =
    "Shows and changes who may do what. A policy needs TLS on all nodes.\n\n"
    "  lockctl policy set policy.toml\n"
    "  lockctl policy check billing-1 lock billing/42\n\n"
    "A principal is the name in a client's certificate, or that of its token. What no rule allows "
    "is denied. A policy is a TOML file:\n\n"
    "  [[rule]]\n"
    "  who = [\"admin\"]\n"
    "  may = [\"lock\", \"watch\", \"read\", \"unlock\", \"members\", \"snapshot\", \"policy\"]\n"
    "  names = [\"\"]            # prefixes; \"\" is all\n\n"
    "  [[rule]]\n"
    "  who = [\"billing-*\"]\n"
    "  may = [\"lock\", \"read\"]\n"
    "  names = [\"billing/\"]\n\n"
    "  [[quota]]\n"
    "  who = [\"billing-*\"]\n"
    "  locks = 1000            # for each principal; also sessions, waiters\n\n"
    "If you are locked out, restart one node with lockd --policy-override FILE.";
constexpr char kPolicyStatuses[] =
    "Exit status: 0 done, or check: allowed; 2 usage, or a mistake in the file; 3 cluster "
    "unavailable: the change "
    "may have been made; 4 refused, or check: denied.";

Json TextsToJson(const std::vector<std::string>& texts) {
  Json list = Json::array();
  for (const std::string& text : texts) list.push_back(EscapeName(text));
  return list;
}

// With the keys of the file.
Json PolicyToJson(const Policy& policy) {
  Json json = {{"rule", Json::array()}, {"quota", Json::array()}, {"token", Json::array()}};
  for (const Policy::Rule& rule : policy.rules) {
    Json may = Json::array();
    for (const Verb verb : rule.may) may.push_back(std::string(NameOf(verb)));
    json["rule"].push_back(
        {{"who", TextsToJson(rule.who)}, {"may", may}, {"names", TextsToJson(rule.names)}});
  }
  const auto limit = [](uint64_t value) { return value == kNoQuota ? Json() : Json(value); };
  for (const Policy::Quota& quota : policy.quotas) {
    json["quota"].push_back({{"who", TextsToJson(quota.who)},
                             {"sessions", limit(quota.limits.sessions)},
                             {"locks", limit(quota.limits.locks)},
                             {"waiters", limit(quota.limits.waiters)}});
  }
  for (const Policy::Token& token : policy.tokens) {
    json["token"].push_back(
        {{"who", EscapeName(token.principal)}, {"sha256", absl::BytesToHexString(token.sha256)}});
  }
  return json;
}

int ShowPolicy(const Arguments& arguments, const Policy& policy, const std::string& text) {
  if (arguments.json) {
    std::cout << PolicyToJson(policy).dump() << '\n';
  } else {
    std::cout << (policy == Policy{} ? "# no policy: everybody may do everything\n" : text);
  }
  return kExitOk;
}

int ReportPolicyError(absl::string_view message) {
  std::cerr << "lockctl: " << message << '\n';
  return kExitUsage;
}

absl::StatusOr<Policy> LoadPolicy(const std::string& path) {
  const absl::StatusOr<std::string> bytes =
      ReadSmallFile("policy file", path == "-" ? "/dev/stdin" : path);
  return bytes.ok() ? ParsePolicy(path, *bytes) : bytes.status();
}

absl::StatusOr<Policy> FetchPolicy(const Arguments& arguments) {
  return Await<absl::StatusOr<Policy>>(arguments, [&](Client& client, auto done) {
    client.GetPolicy(arguments.read, std::move(done));
  });
}

int ReplacePolicy(const Arguments& arguments, const Policy& policy) {
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    client.SetPolicy(policy, arguments.read, std::move(done));
  });
  if (!status.ok()) return Report(arguments, status);
  return ShowPolicy(
      arguments, policy,
      absl::StrCat("the policy is in force; rules: ", policy.rules.size(),
                   ", quotas: ", policy.quotas.size(), ", tokens: ", policy.tokens.size(), "\n"));
}

int CheckPolicy(const Arguments& arguments, const Policy& policy, const PolicyCommand& asked) {
  const bool is_allowed = Rights(policy, asked.principal).Allow(asked.verb, asked.name);
  const std::string principal = EscapeName(asked.principal);
  const std::string verb(NameOf(asked.verb));
  const std::string name = EscapeName(asked.name);
  if (arguments.json) {
    std::cout << Json{{"allowed", is_allowed},
                      {"principal", principal},
                      {"verb", verb},
                      {"name", name}}
                     .dump()
              << '\n';
  } else {
    const std::string deed = !IsForNames(asked.verb) ? "use the verb " + verb
                             : name.empty()          ? verb + " all names"
                                                     : absl::StrCat(verb, " \"", name, "\"");
    std::cout << (is_allowed ? "allowed: " : "denied: ") << principal
              << (is_allowed ? " may " : " may not ") << deed
              << (policy.is_none() ? " (there is no policy)\n" : "\n");
  }
  return is_allowed ? kExitOk : kExitRefused;
}

int MakeToken(const Arguments& arguments, const std::string& principal, const std::string& path) {
  const std::string secret = tls::DrawToken();
  const Policy addition{.tokens = {{principal, tls::Sha256(secret)}}};
  const absl::Status valid = Validate(addition.tokens.front());
  if (!valid.ok()) return ReportPolicyError(valid.message());
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  const std::string line = secret + "\n";
  const bool is_written =
      fd >= 0 && write(fd, line.data(), line.size()) == std::ssize(line) && fsync(fd) == 0;
  const int error = errno;
  if (fd >= 0) close(fd);
  if (is_written) return ShowPolicy(arguments, addition, "\n" + FormatPolicy(addition));
  if (fd >= 0) unlink(path.c_str());
  return ReportPolicyError(
      absl::StrCat("the token cannot be written to a new file ", path, ": ", std::strerror(error)));
}

}  // namespace

CLI::App& PolicyCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("policy", kPolicyAbout);
  app.footer(kPolicyStatuses);
  RequireSubcommand(app, "get, set, check, remove or token");
  AddCommonFlags(app, arguments);
  const auto add = [&](Action which, const char* word, const char* about) -> CLI::App& {
    CLI::App& sub = *app.add_subcommand(word, about);
    sub.callback([this, which] { action = which; });
    AddCommonFlags(sub, arguments);
    return sub;
  };
  const auto take_file = [this](const std::string& text) {
    file = text;
    return text.empty() ? "is empty" : "";
  };
  const auto take_principal = [this](const std::string& text) {
    return TakeName(text, 1, &principal);
  };

  add(Action::kGet, "get", "Prints the policy as a file for `set`. Comments are not kept.");
  CLI::App& set = add(
      Action::kSet, "set",
      "Replaces the policy. Refused if you could not set the next one. Locks that are held stay.");
  cli::AddText(set, "FILE", "FILE", "the policy; -: standard input", take_file)->required();

  CLI::App& check = add(Action::kCheck, "check", "Says whether a principal may do something.");
  cli::AddText(check, "PRINCIPAL", "TEXT", "who; anonymous: a client without certificate and token",
               take_principal)
      ->required();
  const std::string verbs = absl::StrJoin(kVerbNames, ", ");
  cli::AddText(check, "VERB", "TEXT", verbs, [this, verbs](const std::string& text) {
    const std::optional<Verb> found = FindVerb(text);
    if (found) verb = *found;
    return found ? "" : absl::StrCat("\"", EscapeName(text), "\" is not one of ", verbs);
  })->required();
  cli::AddText(check, "NAME", "TEXT", "the lock; without it: all locks",
               [this](const std::string& text) { return TakeName(text, 0, &name); });
  cli::AddText(check, "--file", "FILE", "goes by this file, and asks no node", take_file);

  add(Action::kRemove, "remove", "Removes the policy: everybody may do everything again.");
  CLI::App& token = add(Action::kToken, "token",
                        "Writes a new secret to a file, and prints the lines that a policy needs "
                        "for it. Asks no node.\n\n"
                        "  lockctl policy token cron cron.token >> policy.toml");
  cli::AddText(token, "PRINCIPAL", "TEXT", "who shows the secret", take_principal)->required();
  cli::AddText(token, "FILE", "FILE", "a new file, for --token-file", take_file)->required();
  return app;
}

int PolicyCommand::Run(const Arguments& arguments) const {
  if (action == Action::kToken) return MakeToken(arguments, principal, file);
  if (action == Action::kRemove) return ReplacePolicy(arguments, {});
  const absl::StatusOr<Policy> policy = file.empty() ? FetchPolicy(arguments) : LoadPolicy(file);
  if (!policy.ok()) {
    return file.empty() ? Report(arguments, policy.status())
                        : ReportPolicyError(policy.status().message());
  }
  if (action == Action::kSet) return ReplacePolicy(arguments, *policy);
  if (action == Action::kCheck) return CheckPolicy(arguments, *policy, *this);
  return ShowPolicy(arguments, *policy, FormatPolicy(*policy));
}

}  // namespace lockd::lockctl
