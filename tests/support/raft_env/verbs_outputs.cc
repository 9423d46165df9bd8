// Verbs that process the output of members, one step at a time or until all are idle.
#include "tests/support/raft_env/verbs.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd::raft_env {
namespace {

absl::Status TakeReady(RaftEnv& env, datadriven::Arguments& args) {
  const raft::TakeWrite take_write =
      args.Flag("no-write") ? raft::TakeWrite::kNo : raft::TakeWrite::kYes;
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    if (env.member(id).raft->HasReady(take_write)) env.TakeReady(id, take_write, true);
  }
  return absl::OkStatus();
}

absl::Status Persist(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeMember(env, args);
  const bool all = args.Flag("all");
  const bool stall = args.Flag("stall");
  const bool resume = args.Flag("resume");
  const uint64_t count = args.Number("count", 1);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Member& member = env.member(id);
  if (stall || resume) {
    member.disk_stalled = stall;
    return absl::OkStatus();
  }
  if (!member.up()) return absl::InvalidArgumentError(absl::StrCat("node ", id, " is down"));
  for (uint64_t done = 0; all || done < count; ++done) {
    if (member.writes.empty() && member.reads.empty()) {
      if (all) break;
      return absl::InvalidArgumentError("no write or read is waiting");
    }
    if (!member.writes.empty()) {
      env.Print(id, " has written #", member.writes.front().id);
      env.CompleteWrite(id);
    } else {
      env.CompleteRead(id);
    }
  }
  return absl::OkStatus();
}

absl::Status Apply(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeMember(env, args);
  const bool stall = args.Flag("stall");
  const bool resume = args.Flag("resume");
  const uint64_t count = args.Number("count", 1);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  Member& member = env.member(id);
  if (stall) {
    member.apply_stalled = true;
    return absl::OkStatus();
  }
  if (resume) {
    member.apply_stalled = false;
    while (!member.to_apply.empty()) env.ApplyOne(id);
    return absl::OkStatus();
  }
  for (uint64_t done = 0; done < count; ++done) {
    if (member.to_apply.empty()) return absl::InvalidArgumentError("nothing waits to be applied");
    env.ApplyOne(id);
  }
  return absl::OkStatus();
}

absl::Status Stabilize(RaftEnv& env, datadriven::Arguments& args) {
  const bool votes_only = args.Flag("votes-only");
  const std::vector<NodeId> ids = TakeMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  return env.Stabilize(ids, votes_only);
}

absl::Status Run(RaftEnv& env, datadriven::Arguments& args) {
  const uint64_t ticks = args.RequiredNumber("ticks");
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (uint64_t tick = 1; tick <= ticks; ++tick) {
    env.set_prefix(absl::StrCat("[", tick, "] "));
    for (const NodeId id : ids) env.Tick(id, 1);
    if (absl::Status status = env.Stabilize(ids); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

const Verb kReady = {
    "ready", "[IDS...] [no-write]",
    "Takes each member's pending output: sends messages, queues disk operations, applies entries "
    "and completes reads. `no-write` leaves the writes in the core (group commit).",
    TakeReady};

const Verb kPersist = {
    "persist", "ID [all | count=K | stall | resume]",
    "Completes the oldest queued write, or several, and sends the messages that waited. Disk "
    "reads complete after the last write. `stall` makes `stabilize`, `elect` and `run` skip this "
    "disk until `resume`.",
    Persist};

const Verb kApply = {
    "apply", "ID [stall | resume | count=K]",
    "`stall` stops applying committed entries, `count` applies K of them, and `resume` applies "
    "all and ends the stall.",
    Apply};

const Verb kStabilize = {
    "stabilize", "[IDS...] [votes-only]",
    "Repeats `ready`, `persist` and `deliver` for these members until they are idle. No time "
    "passes. `votes-only` leaves appends and heartbeats in flight.",
    Stabilize};

const Verb kRun = {
    "run", "[IDS...] ticks=K",
    "Repeats `tick` and `stabilize` K times. Output lines start with the tick number.", Run};

}  // namespace lockd::raft_env
