#include "tools/lockctl/commands/member_command.h"

#include <CLI/CLI.hpp>
#include <iostream>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/cluster_health.h"
#include "tools/cli/cluster_status.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

constexpr char kMemberAbout[] =
    "Shows and changes who belongs to the cluster, one change at a time, while it works.\n\n"
    "  lockctl member list                    who is a member, and in which role\n"
    "  lockctl member add --peer HOST:PORT    a new node; prints the line that starts it\n"
    "  lockctl member remove NODE             permanently: node ids are never used twice\n"
    "  lockctl member promote NODE            a learner becomes a voter at once\n"
    "  lockctl member update NODE --peer HOST:PORT    it was moved, and the others cannot find it"
    "\n\n"
    "A new member is a learner: it receives the log and has no vote. It becomes a voter once it is "
    "up and has\n"
    "the log. If the leader is removed, it first hands its leadership over. The lockd of a removed "
    "node ends\n"
    "with status 17. To replace a node: add the new one, wait until the list shows it as a voter, "
    "remove the old\n"
    "one. A node that has lost its data directory cannot come back under its id: remove it, add "
    "its address\n"
    "again, and start it under the new id. Tell programs the new endpoints before the last old one "
    "is gone.";
constexpr char kMemberStatuses[] =
    "Exit status: 0 done, also if it was so before; 1 no such member; 2 usage; 3 cluster "
    "unavailable: the change\n"
    "may have been made, look at the list or ask again; 4 refused, stderr says why and what to do.";

// An address under which other nodes are to reach a member. Returns what is wrong with it.
std::string TakePeerAddress(const std::string& text, std::string* address) {
  const absl::StatusOr<HostPort> parsed = ParseHostPort(text);
  if (!parsed.ok()) return std::string(parsed.status().message());
  if (!parsed->is_dialable()) {
    return absl::StrCat(EscapeName(text),
                        " cannot be dialled; give the address under which the other nodes reach "
                        "it");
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

int ListMembers(const Arguments& arguments) {
  const auto reports =
      Await<std::vector<cli::NodeReport>>(arguments, [&](Client& client, auto done) {
        cli::CollectStatus(client, arguments.read, std::move(done));
      });
  const absl::Status one_cluster = cli::CheckOneCluster(reports);
  if (!one_cluster.ok()) return Report(arguments, one_cluster);
  const NodeStatus* const best = cli::BestInformed(reports);
  if (best == nullptr) {
    std::cerr << "lockctl: no node of the cluster answers\n";
    return kExitUnavailable;
  }
  Print(arguments, MemberList{*best});
  return kExitOk;
}

int ChangeMembers(const Arguments& arguments, const MemberChange& change) {
  const auto record =
      Await<absl::StatusOr<ChangeMembersRecord>>(arguments, [&](Client& client, auto done) {
        client.ChangeMembers(change, arguments.read, std::move(done));
      });
  if (!record.ok()) return Report(arguments, record.status());
  const MemberAnswer answer{change, *record};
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
  CLI::App& add = subcommand("add", MemberAction::kAdd,
                             "Adds a member and prints the line that starts it. With the "
                             "address of a member that was added before, it\n"
                             "prints that line again.");
  const auto take_peer = [this](const std::string& text) {
    return TakePeerAddress(text, &peer_address);
  };
  cli::AddText(add, "--peer,PEER", "HOST:PORT",
               "where the other nodes will reach it (its peer port)", take_peer)
      ->required();
  cli::AddCount(add, "--node-id", &node_id, 1, kNodeIdMax,
                "its number, one that was never used; default: the next free one");
  CLI::App& remove = subcommand("remove", MemberAction::kRemove,
                                "Removes a node permanently. Its lockd ends by itself.");
  CLI::App& promote = subcommand("promote", MemberAction::kPromote,
                                 "Makes a learner a voter now, instead of when it has caught up.");
  CLI::App& update = subcommand("update", MemberAction::kUpdate,
                                "Tells the cluster where a member is now. A member that was moved "
                                "says so itself; this is for "
                                "one that nobody reaches.");
  for (CLI::App* sub : {&remove, &promote, &update}) {
    cli::AddCount(*sub, "NODE", &node_id, 1, kNodeIdMax, "the member's number")->required();
  }
  cli::AddText(update, "--peer,PEER", "HOST:PORT",
               "where the other nodes reach it now (its peer port)", take_peer)
      ->required();
  CLI::App& list = subcommand("list", std::nullopt,
                              "Lists the members, as the leader knows them if it answers.");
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
