// Verbs that make a cluster.
#include "tests/support/raft_env/verbs.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace lockd::raft_env {
namespace {

void TakeElectionTicks(datadriven::Arguments& args, raft::Options& options) {
  // One possible value, 11: all members time out alike, and the script decides who ticks.
  const std::string text = args.Text("election").value_or("10..11");
  const auto range = datadriven::ParseRange(text);
  if (!range || range->first == range->second) {
    args.Fail(absl::StrCat("`election=", text, "` is not MIN..MAX with MIN < MAX"));
    return;
  }
  options.election_ticks_min = range->first;
  options.election_ticks_max = range->second;
}

std::vector<NodeId> TakeVoters(datadriven::Arguments& args, const std::vector<NodeId>& added) {
  const std::optional<std::string> text = args.Text("voters");
  if (!text) return added;
  std::optional<std::vector<NodeId>> voters = ParseIds(*text);
  if (!voters) args.Fail(absl::StrCat("`voters=", *text, "` is not a list of ids"));
  return voters.value_or(std::vector<NodeId>{});
}

absl::Status AddNodes(RaftEnv& env, datadriven::Arguments& args) {
  raft::Options options;
  TakeElectionTicks(args, options);
  options.heartbeat_ticks = args.Number("heartbeat", 3);
  options.append_bytes_max = args.Number("append-bytes", options.append_bytes_max);
  options.inflight_appends_max = args.Number("inflight-appends", options.inflight_appends_max);
  options.inflight_bytes_max = args.Number("inflight-bytes", options.inflight_bytes_max);
  options.uncommitted_bytes_max = args.Number("uncommitted-bytes", options.uncommitted_bytes_max);
  options.tail_bytes_max = args.Number("tail-bytes", options.tail_bytes_max);
  options.apply_bytes_max = args.Number("apply-bytes", options.apply_bytes_max);
  options.read_bytes_max = args.Number("read-bytes", options.read_bytes_max);
  options.write_stall_ticks_max = args.Number("write-stall", options.write_stall_ticks_max);
  const uint64_t seed = args.Number("seed", 0);
  const std::string word = args.Positional("IDS");
  const std::optional<std::vector<NodeId>> ids = ParseIds(word);
  if (!ids) args.Fail(absl::StrCat("`", word, "` is not a list of ids"));
  if (!args.Flag("joining")) {
    options.configuration.voters = TakeVoters(args, ids.value_or(std::vector<NodeId>{}));
  }
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : *ids) {
    if (env.Exists(id)) return absl::InvalidArgumentError(absl::StrCat("node ", id, " exists"));
    options.id = id;
    options.seed = seed * 1000 + id.value();
    env.AddMember(options);
  }
  return absl::OkStatus();
}

void TakeBase(datadriven::Arguments& args, Disk& disk) {
  const std::optional<std::string> base = args.Text("base");
  if (!base) return;
  const std::optional<Position> position = ParsePosition(*base);
  if (!position) {
    args.Fail(absl::StrCat("`base=", *base, "` is not (TERM,INDEX)"));
    return;
  }
  disk.base.index = position->index;
  disk.base.term = position->term;
  disk.snapshot = disk.base;
}

// The terms of the entries; returns the last one.
raft::Term TakeEntries(datadriven::Arguments& args, Disk& disk) {
  raft::Term last = disk.base.term;
  for (const std::string& word : args.RestPositional()) {
    const raft::Term term(datadriven::ParseNumber(word).value_or(0));
    if (term.is_zero() || term < last) {
      args.Fail(absl::StrCat("`", word, "` is not a term, or is below the one before it"));
    }
    disk.entries.push_back(ScriptedEntry(term, disk.last_index() + 1));
    last = term;
  }
  return last;
}

// "1: 1 1 4 4 [term=5] [vote=2] [commit=3] [base=(3,7)]"
absl::Status SetOne(RaftEnv& env, absl::string_view line) {
  absl::StatusOr<datadriven::Command> words = datadriven::ParseCommandLine(line);
  if (!words.ok()) return words.status();
  absl::string_view name = words->verb;
  datadriven::Arguments args(*words);
  absl::ConsumeSuffix(&name, ":");
  const NodeId id(datadriven::ParseNumber(name).value_or(0));
  if (name == words->verb || !env.Exists(id)) {
    args.Fail(absl::StrCat("`", words->verb, "` is not an existing member and a colon"));
  }
  Disk disk;
  TakeBase(args, disk);
  const raft::Term last_term = TakeEntries(args, disk);
  disk.hard_state.term = raft::Term(args.Number("term", last_term.value()));
  disk.hard_state.voted_for = NodeId(args.Number("vote", 0));
  disk.hard_state.commit = raft::Index(args.Number("commit", disk.base.index.value()));
  if (disk.hard_state.term < last_term || disk.hard_state.commit > disk.last_index()) {
    args.Fail("term below that of the last entry, or commit above it");
  }
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.Preload(id, std::move(disk));
  return absl::OkStatus();
}

absl::Status SetLog(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<std::string> lines = args.TakeInput();
  if (lines.empty()) args.Fail("no input lines `ID: TERM... [term=T] [vote=N] [commit=I]`");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const std::string& line : lines) {
    if (absl::Status status = SetOne(env, line); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

const Verb kAddNodes = {
    "add-nodes",
    "IDS [voters=IDS | joining] [election=MIN..MAX] [heartbeat=TICKS] [seed=N] [append-bytes=N] "
    "[inflight-appends=N] [inflight-bytes=N] [uncommitted-bytes=N] [tail-bytes=N] [apply-bytes=N] "
    "[read-bytes=N] [write-stall=TICKS]",
    "Starts members with empty disks. By default they are the voters; `joining` members know no "
    "voters. Election timeouts lie in (MIN, MAX], by default always 11 ticks, so that the script "
    "decides who campaigns first. The other arguments set raft::Options (heartbeat defaults to "
    "3).",
    AddNodes};

const Verb kSetLog = {
    "set-log", "(input lines: ID: TERM... [term=T] [vote=N] [commit=I] [base=(TERM,INDEX)])",
    "Restarts members with the given logs. Each line lists the entries' terms, as in `3: 1 1 4 "
    "4`. By default, the member has the last entry's term, no vote and commit index 0. Entry I of "
    "term T holds the command xI.T. `base` starts the log after a snapshot.",
    SetLog};

}  // namespace lockd::raft_env
