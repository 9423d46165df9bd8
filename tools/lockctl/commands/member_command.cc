#include "tools/lockctl/commands/member_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <iostream>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/cluster_health.h"
#include "tools/cli/cluster_status.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/render.h"
#include "tools/lockctl/view/start_line.h"

namespace lockd::lockctl {
namespace {

constexpr char kMemberAbout[] =
    "Lists and changes the members of a running cluster, one change at a time.\n\n"
    "  lockctl member list\n"
    "  lockctl member add --peer 10.0.0.4:7421\n"
    "  lockctl member remove 2\n\n"
    "To replace a node, add the new one, wait until the list shows it as a voter, and remove the "
    "old one. A node that has lost its data directory cannot return under its old id: remove it, "
    "and add its address again. See docs/operations/members.md in the manual.";
constexpr char kMemberStatuses[] =
    "Exit status:\n"
    "  0  success, or the change was already made\n"
    "  1  no such member\n"
    "  2  usage error\n"
    "  3  the cluster is unavailable; the change may have been made, so check the\n"
    "     list or repeat the command\n"
    "  4  the change was refused; stderr has the reason";

// An address under which other nodes are to reach a member. Returns what is wrong with it.
std::string TakePeerAddress(const std::string& text, std::string* address) {
  const absl::StatusOr<HostPort> parsed = ParseHostPort(text);
  if (!parsed.ok()) return std::string(parsed.status().message());
  if (!parsed->is_dialable()) {
    return absl::StrCat(
        EscapeName(text),
        " cannot be dialled; give an address at which the other nodes can reach this node");
  }
  *address = parsed->ToString();
  return "";
}

int ChangeExitStatus(ChangeMembersStatus status) {
  switch (status) {
    case ChangeMembersStatus::kDone:
      return kExitOk;
    case ChangeMembersStatus::kNoSuchMember:
      return kExitNoSuch;
    default:
      return kExitRefused;
  }
}

// A node's status has the members as of its last applied entry, and a restarted node replays old
// entries first. A leader that has answered a linearizable read is past them. The wait is short,
// because operators also need the list when there is no majority.
bool AwaitCurrentLeader(const Arguments& arguments) {
  ReadOptions options;
  options.timeout =
      std::min<std::chrono::milliseconds>(arguments.timeout(), std::chrono::seconds(3));
  const auto read = Await<absl::StatusOr<std::vector<Setting>>>(
      arguments, [&](Client& client, auto done) { client.GetSettings(options, std::move(done)); });
  return !absl::IsUnavailable(read.status()) && !absl::IsDeadlineExceeded(read.status());
}

int ListMembers(const Arguments& arguments) {
  const bool has_leader = AwaitCurrentLeader(arguments);
  const auto reports =
      Await<std::vector<cli::NodeReport>>(arguments, [&](Client& client, auto done) {
        cli::CollectStatus(client, arguments.read, std::move(done));
      });
  const absl::Status one_cluster = cli::CheckOneCluster(reports);
  if (!one_cluster.ok()) return Report(arguments, one_cluster);
  const NodeStatus* const best = cli::BestInformed(reports);
  if (best == nullptr) {
    std::cerr << "lockctl: no node of the cluster responds; check --endpoints or LOCKD_ENDPOINTS\n";
    return kExitUnavailable;
  }
  Print(arguments, MemberList{*best});
  if (!has_leader || best->role != "leader") {
    std::cerr << "lockctl: this list is from node " << best->node_id.value()
              << " and may be out of date, because no leader has confirmed it\n";
  }
  return kExitOk;
}

int ChangeMembers(const Arguments& arguments, const MemberChange& change) {
  const auto record =
      Await<absl::StatusOr<ChangeMembersRecord>>(arguments, [&](Client& client, auto done) {
        client.ChangeMembers(change, arguments.read, std::move(done));
      });
  if (!record.ok()) return Report(arguments, record.status());
  const MemberAnswer answer{change, *record, JoinerTlsFlags(arguments.client.tls)};
  Print(arguments, answer);
  if (record->status != ChangeMembersStatus::kDone) {
    std::cerr << "lockctl: the members were not changed: " << Explanation(answer) << '\n';
  }
  return ChangeExitStatus(record->status);
}

}  // namespace

CLI::App& MemberCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("member", kMemberAbout);
  app.footer(kMemberStatuses);
  RequireSubcommand(app, "add, remove, promote, update or list");
  const auto subcommand = [&](const std::string& name, std::optional<MemberAction> meant,
                              const std::string& about) -> CLI::App& {
    return *app.add_subcommand(name, about)->callback([this, meant] { action = meant; });
  };
  CLI::App& add = subcommand(
      "add", MemberAction::kAdd,
      "Adds a member, and prints the command that starts it.\n\n"
      "The new member is a learner, which receives the log but does not vote. It becomes a voter "
      "when it has caught up. If the address was already added, the command is printed again.");
  const auto take_peer = [this](const std::string& text) {
    return TakePeerAddress(text, &peer_address);
  };
  cli::AddText(add, "--peer,PEER", "HOST:PORT", "peer address of the new node", take_peer)
      ->required();
  cli::AddCount(add, "--node-id", &node_id, 1, kNodeIdMax,
                "id of the new node, which must never have been used; default: the next free id");
  CLI::App& remove = subcommand("remove", MemberAction::kRemove,
                                "Removes a member permanently.\n\n"
                                "Its lockd exits with status 17, and its id is never used again. "
                                "If the member is the leader, it first transfers the leadership.");
  CLI::App& promote = subcommand("promote", MemberAction::kPromote,
                                 "Makes a learner a voter before it has caught up.");
  CLI::App& update = subcommand("update", MemberAction::kUpdate,
                                "Changes the peer address of a member.\n\n"
                                "A node that has moved normally announces its new address. Use "
                                "this command if the other nodes cannot find it.");
  for (CLI::App* sub : {&remove, &promote, &update}) {
    cli::AddCount(*sub, "NODE", &node_id, 1, kNodeIdMax, "id of the member")->required();
  }
  cli::AddText(update, "--peer,PEER", "HOST:PORT", "new peer address of the member", take_peer)
      ->required();
  CLI::App& list = subcommand(
      "list", std::nullopt,
      "Lists the members and their roles.\n\n"
      "The list comes from the leader, or from the most up-to-date node if no leader replies.");
  for (CLI::App* sub : {&app, &add, &remove, &promote, &update, &list})
    AddCommonFlags(*sub, arguments);
  return app;
}

int MemberCommand::Run(const Arguments& arguments) const {
  if (!action.has_value()) return ListMembers(arguments);
  return ChangeMembers(
      arguments, {.action = *action, .node_id = NodeId(node_id), .peer_address = peer_address});
}

}  // namespace lockd::lockctl
