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
  CLI::App& app =
      *lockctl.add_subcommand("transfer-leadership",
                              "Moves the leadership to another node, without a failed request. The "
                              "exit status is 0 when it leads, 1 when\n"
                              "the cluster has no such node, 4 when it did not take over; then the "
                              "old leader usually goes on.");
  cli::AddCount(app, "--to,NODE", &to_node_id, 1, UINT64_MAX >> 1,
                "the node that is to lead; default: the one that has most of the log");
  AddCommonFlags(app, arguments);
  return app;
}

int TransferCommand::Run(const Arguments& arguments) const {
  const auto record =
      Await<absl::StatusOr<TransferRecord>>(arguments, [&](Client& client, auto done) {
        client.TransferLeadership(NodeId(to_node_id), arguments.read, std::move(done));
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
      "Ends an upgrade of the cluster: what is new in this version can be used. Older versions of "
      "lockd\ncannot take part afterwards, also not to go back. Without this it happens by itself, "
      "a day after\nthe last node was upgraded. The exit status is 4 when a node is older or "
      "away.");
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
