#include "tools/lockctl/commands/token_floor_command.h"

#include <CLI/CLI.hpp>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/token_floor_call.h"
#include "protocol/base/exit_status.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"

namespace lockd::lockctl {
namespace {

constexpr char kTokenFloorAbout[] =
    "Prints the token floor. No fencing token that the cluster has granted is greater, and every "
    "later one is.\n\n"
    "The command also waits for all requests that the leader has already accepted. It needs "
    "the right `members`.";
constexpr char kRaiseTokenFloorAbout[] =
    "Makes all later fencing tokens of the cluster greater than TOKEN, and prints the new floor. "
    "Use it before you move names here from another cluster. It never lowers the floor.\n\n"
    "The command needs the right `members`. The exit status is 4 if TOKEN is "
    "ahead of the leader's clock, because the cluster could then grant lower tokens after a "
    "restore. See docs/operations/several-clusters.md in the manual.";

int RaiseAndPrintFloor(const Arguments& arguments, FencingToken token) {
  const auto floor = Await<absl::StatusOr<FencingToken>>(arguments, [&](Client& client, auto done) {
    RaiseTokenFloor(client, token, arguments.read, std::move(done));
  });
  if (!floor.ok()) return Report(arguments, floor.status());
  const std::string text = absl::StrCat(*floor);
  std::cout << (arguments.json ? nlohmann::json{{"token_floor", text}}.dump() : text) << '\n';
  return kExitOk;
}

}  // namespace

CLI::App& TokenFloorCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("token-floor", kTokenFloorAbout);
  AddCommonFlags(app, arguments);
  return app;
}

int TokenFloorCommand::Run(const Arguments& arguments) const {
  return RaiseAndPrintFloor(arguments, FencingToken(0));
}

CLI::App& RaiseTokenFloorCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("raise-token-floor", kRaiseTokenFloorAbout);
  cli::AddCount(app, "TOKEN", &token, 0, UINT64_MAX >> 1,
                "the output of `lockctl token-floor` for the other cluster")
      ->required();
  AddCommonFlags(app, arguments);
  return app;
}

int RaiseTokenFloorCommand::Run(const Arguments& arguments) const {
  return RaiseAndPrintFloor(arguments, FencingToken(token));
}

}  // namespace lockd::lockctl
