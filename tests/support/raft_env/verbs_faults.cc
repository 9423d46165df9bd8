// Verbs that crash and restart members, and cut and heal links.
#include "tests/support/raft_env/verbs.h"

#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd::raft_env {
namespace {

absl::Status Crash(RaftEnv& env, datadriven::Arguments& args) {
  const uint64_t writes = args.Number("writes-kept", 0);
  const uint64_t entries = args.Number("entries-kept", 0);
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    env.Note("* ", id, " is down");
    env.Crash(id, writes, entries);
  }
  return absl::OkStatus();
}

absl::Status Restart(RaftEnv& env, datadriven::Arguments& args) {
  std::vector<NodeId> ids = TakeMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    if (env.member(id).up()) continue;
    env.Restart(id);
    const raft::Raft& raft = *env.member(id).raft;
    env.Note("* ", id, " is up in term ", raft.term(), ", log ends at ", raft.last_index(),
             ", commits ", raft.commit_index());
  }
  return absl::OkStatus();
}

absl::Status Cut(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<Link> links = TakeLinks(env, args);
  if (links.empty()) args.Fail("missing argument LINK");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const Link& link : links) env.network().Cut(link);
  return absl::OkStatus();
}

absl::Status Partition(RaftEnv& env, datadriven::Arguments& args) {
  std::vector<std::vector<NodeId>> groups;
  for (const std::string& word : args.RestPositional()) {
    const std::optional<std::vector<NodeId>> group = ParseIds(word);
    if (!group) args.Fail(absl::StrCat("`", word, "` is not a list of ids"));
    groups.push_back(group.value_or(std::vector<NodeId>{}));
  }
  if (groups.empty()) args.Fail("missing argument IDS");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  // Maps each member to its group. The members that are not listed form group 0.
  std::map<NodeId, size_t> group_of;
  for (size_t group = 0; group < groups.size(); ++group) {
    for (const NodeId id : groups[group]) group_of[id] = group + 1;
  }
  env.network().HealAll();
  for (const NodeId from : env.ids()) {
    for (const NodeId to : env.ids()) {
      if (group_of[from] != group_of[to]) env.network().Cut({from, to});
    }
  }
  return absl::OkStatus();
}

absl::Status Heal(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<Link> links = TakeLinks(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  if (links.empty()) env.network().HealAll();
  for (const Link& link : links) env.network().Heal(link);
  return absl::OkStatus();
}

}  // namespace

const Verb kCrash = {
    "crash", "[IDS...] [writes-kept=K] [entries-kept=K]",
    "Cuts the power. Queued writes are lost, except the first `writes-kept`. With `entries-kept`, "
    "the next write keeps its hard state and that many entries. Messages stay in flight.",
    Crash};

const Verb kRestart = {"restart", "[IDS...]",
                       "Starts crashed members from their disks. They apply their logs again.",
                       Restart};

const Verb kCut = {
    "cut", "LINK...",
    "Cuts links: A->B in one direction, A-B in both. A message is lost if its link is cut on "
    "sending or delivery.",
    Cut};

const Verb kPartition = {
    "partition", "IDS...",
    "Splits the cluster into these groups and one for the remaining members. Heals all other "
    "links.",
    Partition};

const Verb kHeal = {"heal", "[LINK...]", "Restores these links, by default all.", Heal};

}  // namespace lockd::raft_env
