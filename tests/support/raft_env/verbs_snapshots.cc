// Verbs for snapshots, from the leader that takes one to the follower that restores it.
#include "tests/support/raft_env/verbs.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd::raft_env {
namespace {

absl::Status TakeSnapshot(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  if (env.member(id).applied.is_zero()) return absl::InvalidArgumentError("nothing is applied");
  env.TakeSnapshot(id);
  return absl::OkStatus();
}

absl::Status Compact(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  const std::optional<uint64_t> to = args.OptionalNumber("to");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  const Member& member = env.member(id);
  if (!member.disk.snapshot) return absl::InvalidArgumentError("there is no snapshot");
  const raft::Index index = to ? raft::Index(*to) : member.disk.snapshot->index;
  if (index > member.disk.snapshot->index || index < member.raft->log().base_index()) {
    return absl::InvalidArgumentError("the snapshot does not reach, or the log begins later");
  }
  env.Compact(id, index);
  return absl::OkStatus();
}

absl::Status SendChunk(RaftEnv& env, datadriven::Arguments& args) {
  const std::string word = args.Positional("A->B");
  const std::vector<Link> links = ParseLinks(word);
  if (links.size() != 1 || !env.Exists(links[0].from) || !env.Exists(links[0].to)) {
    args.Fail(absl::StrCat("`", word, "` is not a link A->B between members"));
  }
  const uint64_t offset = args.Number("offset", 0);
  const std::optional<uint64_t> bytes = args.OptionalNumber("bytes");
  if (offset >= RaftEnv::kSnapshotBytes || bytes.value_or(0) > RaftEnv::kSnapshotBytes - offset) {
    args.Fail(absl::StrCat("a snapshot has ", RaftEnv::kSnapshotBytes, " bytes"));
  }
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  const Member& sender = env.member(links[0].from);
  if (!sender.up() || !sender.disk.snapshot) {
    return absl::InvalidArgumentError("the sender is down or has no snapshot");
  }
  env.SendChunk(links[0], offset, bytes.value_or(RaftEnv::kSnapshotBytes - offset));
  return absl::OkStatus();
}

absl::Status Restore(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  const Member& member = env.member(id);
  if (!member.receiving || member.received_bytes < member.receiving->bytes) {
    return absl::InvalidArgumentError("no whole snapshot has come in");
  }
  env.RestoreSnapshot(id);
  return absl::OkStatus();
}

}  // namespace

const Verb kSnapshot = {"snapshot", "ID",
                        "Saves the applied state as a durable snapshot, and keeps the log.",
                        TakeSnapshot};

const Verb kCompact = {
    "compact", "ID [to=I]",
    "Discards the log up to index I, by default up to the snapshot. The next write persists this.",
    Compact};

const Verb kSendChunk = {
    "send-chunk", "A->B [offset=O] [bytes=K]",
    "Queues K bytes of A's 100-byte snapshot, by default all. A's next `ready` sends them if B "
    "needs a snapshot. B accepts only the next contiguous chunk, and replies with its progress.",
    SendChunk};

const Verb kRestore = {"restore", "ID",
                       "Installs a completely received snapshot, if the core accepts it.", Restore};

}  // namespace lockd::raft_env
