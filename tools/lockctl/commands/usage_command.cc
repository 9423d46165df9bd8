#include "tools/lockctl/commands/usage_command.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/principal_calls.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "tools/cli/options.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

constexpr char kWhoAmIAbout[] =
    "Shows the principal that the cluster takes this client for, how it was authenticated, and its "
    "rights and quotas. It needs no right.";
constexpr char kUsageAbout[] =
    "Shows the usage, the limit and the number of refusals for each quota of each principal. "
    "Without the right `policy`, it shows only your own.\n\n"
    "Connections, requests and refusals are counted by each node separately. These numbers are the "
    "leader's. For another node, add --stale and give only that node in --endpoints.";

void AddPrincipalFlags(CLI::App& app, Arguments* arguments) {
  AddCommonFlags(app, arguments);
  app.add_flag("--stale", arguments->read.stale,
               "ask the first node that replies instead of the leader");
}

Json QuotasToJson(const UsageRecord& usage) {
  Json quotas = Json::object();
  for (const UsageRecord::Quota& quota : usage.quotas) {
    quotas[EscapeName(quota.name)] = {{"used", quota.used},
                                      {"limit", quota.limit ? Json(*quota.limit) : Json(nullptr)},
                                      {"refusals", quota.refusals}};
  }
  return quotas;
}

std::vector<std::string> QuotaRow(const UsageRecord::Quota& quota) {
  return {EscapeName(quota.name), absl::StrCat(quota.used),
          quota.limit ? absl::StrCat(*quota.limit) : "none", absl::StrCat(quota.refusals)};
}

std::string CountedBy(const UsageRecord& usage) {
  return absl::StrCat("connections, requests and refusals are those of node ", usage.node_id, "\n");
}

std::string ShownAuthentication(const IdentityRecord& identity) {
  if (identity.authentication == "certificate") return "client certificate";
  if (identity.authentication == "token") return "access token";
  if (identity.authentication == "unknown_token")
    return "an access token that is not in the policy";
  return identity.authentication;
}

std::string ShownRights(const IdentityRecord& identity, const cli::Screen& screen) {
  if (!identity.has_policy) return "rights          all, because the cluster has no policy\n";
  if (identity.rights.empty()) return "rights          none\n";
  Table table({"MAY", "NAMES"}, screen);
  for (const IdentityRecord::Right& right : identity.rights) {
    const std::string verb = EscapeName(right.verb);
    if (right.names.empty()) table.Add({verb, "(the cluster)"});
    for (const std::string& prefix : right.names) {
      table.Add({verb, prefix.empty() ? "(all)" : absl::StrCat(cli::Shown(prefix, screen), "...")});
    }
    if (right.names_omitted > 0)
      table.Add({verb, absl::StrCat("(", right.names_omitted, " more)")});
  }
  return absl::StrCat("\n", table.Take());
}

Json IdentityToJson(const IdentityRecord& record) {
  Json rights = Json::array();
  for (const IdentityRecord::Right& right : record.rights) {
    Json names = Json::array();
    for (const std::string& prefix : right.names) names.push_back(EscapeName(prefix));
    rights.push_back({{"verb", EscapeName(right.verb)},
                      {"names", std::move(names)},
                      {"names_omitted", right.names_omitted}});
  }
  return {{"principal", EscapeName(record.usage.principal)},
          {"authentication", record.authentication},
          {"tls", record.tls},
          {"address", EscapeName(record.address)},
          {"node_id", absl::StrCat(record.usage.node_id)},
          {"has_policy", record.has_policy},
          {"rights", std::move(rights)},
          {"quotas", QuotasToJson(record.usage)}};
}

std::string IdentityToText(const IdentityRecord& record, const cli::Screen& screen) {
  std::string text =
      absl::StrCat("principal       ", cli::Shown(record.usage.principal, screen),
                   "\nauthentication  ", ShownAuthentication(record), "\nconnection      ",
                   record.tls ? "TLS" : "plain", ", from ", EscapeName(record.address), " to node ",
                   record.usage.node_id, "\n", ShownRights(record, screen));
  if (!record.has_policy) return text;
  Table table({"QUOTA", "USED", "LIMIT", "REFUSALS"}, screen);
  for (const UsageRecord::Quota& quota : record.usage.quotas) table.Add(QuotaRow(quota));
  return absl::StrCat(text, "\n", table.Take());
}

Json UsageToJson(const std::vector<UsageRecord>& records) {
  Json all = Json::array();
  for (const UsageRecord& usage : records) {
    all.push_back({{"principal", EscapeName(usage.principal)},
                   {"node_id", absl::StrCat(usage.node_id)},
                   {"quotas", QuotasToJson(usage)}});
  }
  return all;
}

// Omits the quotas that have no limit, no usage and no refusals, unless there is one principal.
std::string UsageToText(const std::vector<UsageRecord>& records, const cli::Screen& screen) {
  if (records.empty()) return "no principal is active\n";
  Table table({"PRINCIPAL", "QUOTA", "USED", "LIMIT", "REFUSALS"}, screen, {0});
  for (const UsageRecord& usage : records) {
    for (const UsageRecord::Quota& quota : usage.quotas) {
      if (records.size() > 1 && quota.used == 0 && !quota.limit && quota.refusals == 0) continue;
      std::vector<std::string> row = QuotaRow(quota);
      row.insert(row.begin(), cli::Shown(usage.principal, screen));
      table.Add(std::move(row));
    }
  }
  return table.Take() + CountedBy(records.back());
}

}  // namespace

CLI::App& WhoAmICommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("whoami", kWhoAmIAbout);
  AddPrincipalFlags(app, arguments);
  return app;
}

int WhoAmICommand::Run(const Arguments& arguments) const {
  auto identity = Await<absl::StatusOr<IdentityRecord>>(arguments, [&](Client& client, auto done) {
    WhoAmI(client, arguments.read, std::move(done));
  });
  if (!identity.ok()) return Report(arguments, identity.status());
  std::cout << (arguments.json ? IdentityToJson(*identity).dump() + "\n"
                               : IdentityToText(*identity, cli::ScreenOf(STDOUT_FILENO)));
  return kExitOk;
}

CLI::App& UsageCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("usage", kUsageAbout);
  cli::AddText(app, "PRINCIPAL", "TEXT", "show only this principal",
               [this](const std::string& text) { return TakePrincipal(text, &principal); });
  AddPrincipalFlags(app, arguments);
  return app;
}

int UsageCommand::Run(const Arguments& arguments) const {
  auto usage =
      Await<absl::StatusOr<std::vector<UsageRecord>>>(arguments, [&](Client& client, auto done) {
        ListUsage(client, principal, arguments.read, std::move(done));
      });
  if (!usage.ok()) return Report(arguments, usage.status());
  std::cout << (arguments.json ? UsageToJson(*usage).dump() + "\n"
                               : UsageToText(*usage, cli::ScreenOf(STDOUT_FILENO)));
  return kExitOk;
}

}  // namespace lockd::lockctl
