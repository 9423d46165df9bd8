#include "tools/lockctl/commands/leader_command.h"

#include <CLI/CLI.hpp>
#include <iostream>
#include <utility>

#include <lockd/client.h>
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

int TransferExitStatus(TransferStatus status) {
  switch (status) {
    case TransferStatus::kTransferred:
      return kExitOk;
    case TransferStatus::kNoSuchMember:
      return kExitNoSuch;
    default:
      return kExitRefused;
  }
}

}  // namespace

// ---- transfer-leadership

CLI::App& TransferCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "transfer-leadership",
      "Makes another node the leader, without failing any client request.\n\n"
      "The exit status is 0 once that node leads, 1 if the cluster has no such node, and 4 if the "
      "node did not take over. In the last case, the old leader usually remains in place.");
  cli::AddCount(app, "--to,NODE", &to_node_id, 1, UINT64_MAX >> 1,
                "id of the new leader; default: the node with the most up-to-date log");
  AddCommonFlags(app, arguments);
  return app;
}

int TransferCommand::Run(const Arguments& arguments) const {
  ReadOptions options = arguments.read;
  // The leader waits this much longer for a late winner.
  options.timeout = arguments.timeout() + std::chrono::seconds(2);
  const auto record =
      Await<absl::StatusOr<TransferRecord>>(arguments, [&](Client& client, auto done) {
        client.TransferLeadership(NodeId(to_node_id), options, std::move(done));
      });
  const int exit_status = Report(arguments, record);
  if (!record.ok()) return exit_status;
  if (record->status != TransferStatus::kTransferred) {
    std::cerr << "lockctl: leadership was not transferred: " << Explanation(record->status) << '\n';
  }
  return TransferExitStatus(record->status);
}

// ---- raise-feature-level

CLI::App& RaiseCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand(
      "raise-feature-level",
      "Finishes an upgrade by enabling the features of the new version. Afterwards, older versions "
      "of lockd cannot join the cluster, so you cannot roll back.\n\n"
      "Each run raises the feature level by one. "
      "The exit status is 4 if a node is unreachable or still runs an older version.");
  AddCommonFlags(app, arguments);
  return app;
}

int RaiseCommand::Run(const Arguments& arguments) const {
  const auto record =
      Await<absl::StatusOr<FeatureLevelRecord>>(arguments, [&](Client& client, auto done) {
        client.RaiseFeatureLevel(arguments.read, std::move(done));
      });
  const int exit_status = Report(arguments, record);
  if (!record.ok() || record->held_back_by.empty()) return exit_status;
  std::cerr << "lockctl: the feature level was not raised: " << EscapeName(record->held_back_by)
            << '\n';
  return kExitRefused;
}

}  // namespace lockd::lockctl
