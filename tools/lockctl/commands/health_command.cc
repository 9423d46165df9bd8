#include "tools/lockctl/commands/health_command.h"

#include <CLI/CLI.hpp>

#include <lockd/client.h>
#include "protocol/base/endpoints.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

constexpr char kHealthAbout[] =
    "Reports in one line whether the cluster has a leader with a majority that can grant locks, "
    "which voters are missing, and which problems the nodes report.\n\n"
    "  lockctl health                            check the cluster\n"
    "  lockctl health --endpoint 10.0.0.2:7420   check one node";
constexpr char kHealthStatuses[] =
    "Exit status:\n"
    "  0  healthy\n"
    "  2  usage error\n"
    "  3  not healthy";

}  // namespace

int HealthExitStatus(const cli::Health& health) {
  return health.is_healthy() ? kExitOk : kExitUnavailable;
}

CLI::App& HealthCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("health", kHealthAbout);
  app.footer(kHealthStatuses);
  cli::AddText(app, "--endpoint", "HOST:PORT",
               "check only this node, which is healthy if it is the leader or follows one",
               [this](const std::string& text) -> std::string {
                 const absl::StatusOr<HostPort> parsed = ParseEndpoint(text);
                 if (!parsed.ok()) return std::string(parsed.status().message());
                 if (!parsed->is_dialable())
                   return EscapeName(text) +
                          " cannot be dialled; give the client address of a node";
                 endpoint = parsed->ToString();
                 return "";
               });
  app.add_flag("--strict", strict,
               "also exit with status 3 if a voter is missing or a node reports a problem");
  AddCommonFlags(app, arguments);
  return app;
}

int HealthCommand::Run(const Arguments& arguments) const {
  cli::Health health;
  if (endpoint.empty()) {
    health = cli::CheckHealth(arguments.client, arguments.read).health;
  } else {
    auto status = Await<absl::StatusOr<NodeStatus>>(arguments, [&](Client& client, auto done) {
      client.GetStatus(endpoint, arguments.read, std::move(done));
    });
    health = cli::HealthOf(cli::NodeReport{endpoint, NodeId(0), std::move(status)});
  }
  health.is_strict = strict;
  Print(arguments, health);
  return HealthExitStatus(health);
}

}  // namespace lockd::lockctl
