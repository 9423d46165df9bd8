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
#include "absl/strings/str_split.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"
#include "protocol/tls/token.h"
#include "protocol/view/json.h"
#include "server/config/policy_file.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/policy_review.h"

namespace lockd::lockctl {
namespace {

constexpr char kPolicyAbout[] =
    "Shows, changes and tests the access policy (ACL). A policy requires TLS on all nodes.\n\n"
    "  lockctl policy validate policy.toml\n"
    "  lockctl policy diff policy.toml\n"
    "  lockctl policy set policy.toml\n"
    "  lockctl policy check billing-1 lock billing/42\n\n"
    "A principal is the name in a client's certificate, or the name that the policy gives to its "
    "access token. A request is denied unless a rule allows it. A policy is a TOML file:\n\n"
    "  [[rule]]\n"
    "  who = [\"admin\"]\n"
    "  may = [\"lock\", \"watch\", \"read\", \"unlock\", \"members\", \"snapshot\", \"policy\"]\n"
    "  names = [\"\"]            # prefixes; \"\" matches all names\n\n"
    "  [[rule]]\n"
    "  who = [\"billing-*\"]\n"
    "  may = [\"lock\", \"read\"]\n"
    "  names = [\"billing/\"]\n\n"
    "  [[quota]]\n"
    "  who = [\"billing-*\"]\n"
    "  locks = 1000            # for each principal\n\n"
    "A quota can also limit sessions, waiters, connections, requests_per_s and value_bytes.\n\n"
    "If you are locked out, restart one node with lockd --policy-override FILE.";
constexpr char kPolicyStatuses[] =
    "Exit status:\n"
    "  0  success; for check, the request is allowed\n"
    "  1  for diff, the policies differ\n"
    "  2  usage error, or an error in the file\n"
    "  3  the cluster is unavailable; the change may have been made\n"
    "  4  the change was refused; for check, the request is denied";

Json TextsToJson(const std::vector<std::string>& texts) {
  Json list = Json::array();
  for (const std::string& text : texts) list.push_back(EscapeName(text));
  return list;
}

// Returns the policy as JSON, with the same keys as the TOML file.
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
    Json table = {{"who", TextsToJson(quota.who)}};
    for (const QuotaKey& key : kQuotaKeys) table[key.name] = limit(quota.limits.*key.limit);
    json["quota"].push_back(std::move(table));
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
    std::cout << (policy == Policy{} ? "# no policy: all requests are allowed\n" : text);
  }
  return kExitOk;
}

int ReportPolicyError(absl::string_view message) {
  std::cerr << "lockctl: " << message << '\n';
  return kExitUsage;
}

absl::StatusOr<Policy> LoadPolicy(const std::string& path) {
  const absl::StatusOr<std::string> bytes =
      ReadSmallFile("policy file", path == "-" ? "/dev/stdin" : path, kPolicyFileMibMax);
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

int ValidatePolicy(const Arguments& arguments, const Policy& policy, const std::string& path) {
  const std::vector<std::string> warnings = WarningsAbout(policy);
  const int feature_level = FitsLevel2(policy) ? 2 : 3;
  if (arguments.json) {
    const Json summary = {{"rules", policy.rules.size()},   {"quotas", policy.quotas.size()},
                          {"tokens", policy.tokens.size()}, {"size_bytes", SizeOf(policy)},
                          {"feature_level", feature_level}, {"warnings", warnings}};
    std::cout << summary.dump() << '\n';
    return kExitOk;
  }
  for (const std::string& warning : warnings) {
    std::cerr << "lockctl: " << path << ": warning: " << warning << '\n';
  }
  std::cout << "the policy is valid; rules: " << policy.rules.size()
            << ", quotas: " << policy.quotas.size() << ", tokens: " << policy.tokens.size()
            << "; it takes " << SizeOf(policy) << " of " << kPolicyBytesMax
            << " bytes and needs feature level " << feature_level << '\n';
  return kExitOk;
}

void PrintMarkedTables(char mark, const Policy& tables) {
  const std::string text = FormatPolicy(tables);
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
    std::cout << mark << ' ' << line << '\n';
  }
}

int DiffPolicy(const Arguments& arguments, const Policy& policy) {
  constexpr int kExitDiffers = 1;  // as with diff(1)
  const absl::StatusOr<Policy> current = FetchPolicy(arguments);
  if (!current.ok()) return Report(arguments, current.status());
  const PolicyDiff diff = DiffPolicies(*current, policy);
  if (arguments.json) {
    const Json changes = {{"removed", PolicyToJson(diff.removed)},
                          {"added", PolicyToJson(diff.added)},
                          {"quotas_reordered", diff.has_reordered_quotas}};
    std::cout << changes.dump() << '\n';
  } else {
    if (current->is_none()) std::cout << "# the cluster has no policy and allows all requests\n";
    PrintMarkedTables('-', diff.removed);
    PrintMarkedTables('+', diff.added);
    if (diff.has_reordered_quotas) std::cout << "# the order of the quotas changes\n";
    if (diff.empty()) std::cout << "# no changes\n";
  }
  return diff.empty() ? kExitOk : kExitDiffers;
}

int MakeToken(const Arguments& arguments, const std::string& principal, const std::string& path) {
  if (path == "-") {
    return ReportPolicyError(
        "cannot write the access token to stdout, which gets the policy entry; give the name of a "
        "file");
  }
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
  return ReportPolicyError(absl::StrCat("cannot write the access token to the new file ", path,
                                        ": ", std::strerror(error)));
}

}  // namespace

CLI::App& PolicyCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("policy", kPolicyAbout);
  app.footer(kPolicyStatuses);
  RequireSubcommand(app, "get, set, check, validate, diff, remove or token");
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

  add(Action::kGet, "get", "Prints the policy as TOML, without its comments.");
  CLI::App& set = add(Action::kSet, "set",
                      "Replaces the policy.\n\n"
                      "The cluster refuses a policy that would not let you change it again. Locks "
                      "that are already held are not affected.");
  CLI::App& validate = add(Action::kValidate, "validate",
                           "Checks a policy file, and warns about probable mistakes.\n\n"
                           "The cluster is not contacted. Warnings do not change the exit status.");
  CLI::App& diff = add(Action::kDiff, "diff",
                       "Shows the rules, quotas and tokens that set would remove (-) and add (+).");
  for (CLI::App* sub : {&set, &validate, &diff}) {
    cli::AddText(*sub, "FILE", "FILE", "policy file (TOML), or - for standard input", take_file)
        ->required();
  }

  CLI::App& check = add(Action::kCheck, "check", "Checks whether the policy allows a request.");
  cli::AddText(
      check, "PRINCIPAL", "TEXT",
      "principal to check, or anonymous for a client without a certificate or an access token",
      take_principal)
      ->required();
  const std::string verbs = absl::StrJoin(kVerbNames, ", ");
  cli::AddText(check, "VERB", "TEXT", "one of " + verbs, [this, verbs](const std::string& text) {
    const std::optional<Verb> found = FindVerb(text);
    if (found) verb = *found;
    return found ? "" : absl::StrCat("\"", EscapeName(text), "\" is not one of ", verbs);
  })->required();
  cli::AddText(check, "NAME", "TEXT", "name of the lock; default: all names",
               [this](const std::string& text) { return TakeName(text, 0, &name); });
  cli::AddText(check, "--file", "FILE", "check this policy file instead of the cluster's policy",
               take_file);

  add(Action::kRemove, "remove", "Removes the policy, which allows all requests again.");
  CLI::App& token = add(Action::kToken, "token",
                        "Creates an access token.\n\n"
                        "Writes the token to a new file, and prints the lines to add to the "
                        "policy. The cluster is not contacted.\n\n"
                        "  lockctl policy token cron cron.token >> policy.toml");
  cli::AddText(token, "PRINCIPAL", "TEXT", "principal that the access token identifies",
               take_principal)
      ->required();
  cli::AddText(token, "FILE", "FILE", "file to create, which clients pass to --token-file",
               take_file)
      ->required();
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
  if (action == Action::kValidate) return ValidatePolicy(arguments, *policy, file);
  if (action == Action::kDiff) return DiffPolicy(arguments, *policy);
  if (action == Action::kCheck) return CheckPolicy(arguments, *policy, *this);
  return ShowPolicy(arguments, *policy, FormatPolicy(*policy));
}

}  // namespace lockd::lockctl
