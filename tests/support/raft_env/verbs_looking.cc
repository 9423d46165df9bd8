// Verbs that print and check the state of members.
#include "tests/support/raft_env/verbs.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "tests/support/raft/describe.h"

namespace lockd::raft_env {
namespace {

using Expectations = std::vector<std::pair<absl::string_view, std::string>>;

Expectations TakeExpectations(datadriven::Arguments& args) {
  Expectations expectations;
  for (const absl::string_view key :
       {"role", "term", "leader", "vote", "commit", "applied", "durable", "last", "base", "targets",
        "uncommitted-bytes", "committed-in-term"}) {
    if (std::optional<std::string> value = args.Text(key)) {
      expectations.emplace_back(key, *std::move(value));
    }
  }
  if (expectations.empty()) args.Fail("nothing is expected");
  return expectations;
}

std::string Actual(const Member& member, absl::string_view key) {
  const raft::Raft& raft = *member.raft;
  if (key == "role") return std::string(raft::RoleName(raft.role()));
  if (key == "term") return absl::StrCat(raft.term());
  if (key == "leader") return absl::StrCat(raft.leader_id());
  if (key == "vote") return absl::StrCat(raft.voted_for());
  if (key == "commit") return absl::StrCat(raft.commit_index());
  if (key == "applied") return absl::StrCat(member.applied);
  if (key == "durable") return absl::StrCat(raft.durable_index());
  if (key == "last") return absl::StrCat(raft.last_index());
  if (key == "base") return absl::StrCat(raft.log().base_index());
  if (key == "targets") return absl::StrCat("(", absl::StrJoin(raft.SnapshotTargets(), ","), ")");
  if (key == "uncommitted-bytes") return absl::StrCat(raft.uncommitted_bytes());
  return raft.has_committed_in_term() ? "yes" : "no";
}

absl::Status Expect(RaftEnv& env, datadriven::Arguments& args) {
  const Expectations expectations = TakeExpectations(args);
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  std::string wrong;
  for (const NodeId id : ids) {
    for (const auto& [key, expected] : expectations) {
      const std::string actual = Actual(env.member(id), key);
      if (actual != expected) absl::StrAppend(&wrong, "; node ", id, " has ", key, "=", actual);
    }
  }
  if (wrong.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("not met", wrong));
}

std::string State(const Member& member) {
  const raft::HardState& durable = member.disk.hard_state;
  if (!member.up()) {
    return absl::StrCat("down; on disk: term ", durable.term, ", vote ", durable.voted_for,
                        ", commit ", durable.commit, ", last ", member.disk.last_index());
  }
  const raft::Raft& raft = *member.raft;
  std::string state = absl::StrCat(raft::RoleName(raft.role()), ", term ", raft.term(), ", leader ",
                                   raft.leader_id(), ", vote ", raft.voted_for(), ", last ",
                                   raft.last_index(), ", durable ", raft.durable_index(),
                                   ", commit ", raft.commit_index(), ", applied ", member.applied);
  if (!member.to_apply.empty()) {
    absl::StrAppend(&state, ", handed out up to ", member.to_apply.back().index);
  }
  if (raft.role() == raft::Role::kLeader) {
    absl::StrAppend(&state, ", uncommitted ", raft.uncommitted_bytes(), " bytes");
  }
  return state;
}

absl::Status PrintState(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<NodeId> ids = TakeMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) env.Print(id, ": ", State(env.member(id)));
  return absl::OkStatus();
}

// Draws terms by index, like the logs in the Raft paper. `|` follows the commit index, and `~`
// follows the last durable entry if there are more entries.
class Grid {
 public:
  explicit Grid(size_t width) : width_(width) {}

  void Cell(const std::string& text, char after) {
    absl::StrAppend(&row_, std::string(width_ - std::min(width_, text.size()), ' '), text,
                    std::string(1, after));
  }
  std::string TakeRow() {
    row_.erase(row_.find_last_not_of(' ') + 1);
    return std::exchange(row_, "");
  }

 private:
  size_t width_;
  std::string row_;
};

std::string Row(const Member& member, const std::vector<raft::Entry>& log, raft::Index base,
                raft::Index end, Grid grid) {
  const raft::Index commit =
      member.up() ? member.raft->commit_index() : member.disk.hard_state.commit;
  for (raft::Index index = base + 1; index <= end; ++index) {
    const bool is_last = log.empty() || index >= log.back().index;
    const char after = index == commit                                 ? '|'
                       : index == member.disk.last_index() && !is_last ? '~'
                                                                       : ' ';
    const bool is_there = !log.empty() && index >= log.front().index && index <= log.back().index;
    const bool is_compacted = index <= member.disk.base.index;
    grid.Cell(is_there       ? absl::StrCat(log[index - log.front().index].term)
              : is_compacted ? "."
                             : "",
              after);
  }
  return grid.TakeRow();
}

absl::Status PrintLog(RaftEnv& env, datadriven::Arguments& args) {
  const bool entries = args.Flag("entries");
  const std::vector<NodeId> ids = TakeMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  if (entries) {
    for (const NodeId id : ids) {
      env.Print(id, ":");
      for (const raft::Entry& entry : env.member(id).Log()) {
        env.Print("   ", raft::Describe(entry));
      }
    }
    return absl::OkStatus();
  }
  raft::Index base(~uint64_t{0});
  raft::Index end;
  raft::Term term;
  for (const NodeId id : ids) {
    const std::vector<raft::Entry> log = env.member(id).Log();
    base = std::min(base, env.member(id).disk.base.index);
    if (log.empty()) continue;
    end = std::max(end, log.back().index);
    term = std::max(term, log.back().term);
  }
  const Grid grid(std::max(absl::StrCat(end).size(), absl::StrCat(term).size()));
  Grid head = grid;
  for (raft::Index index = base + 1; index <= end; ++index) head.Cell(absl::StrCat(index), ' ');
  if (base < end) env.Print("   ", head.TakeRow());
  for (const NodeId id : ids) {
    env.Print(id, absl::StripTrailingAsciiWhitespace(absl::StrCat(
                      ": ", Row(env.member(id), env.member(id).Log(), base, end, grid))));
  }
  return absl::OkStatus();
}

absl::Status PrintCore(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    const std::string text = raft::Describe(*env.member(id).raft);
    for (const absl::string_view line : absl::StrSplit(absl::StripSuffix(text, "\n"), '\n')) {
      env.Print(line);
    }
  }
  return absl::OkStatus();
}

// Returns true if it printed anything.
bool PrintList(RaftEnv& env, absl::string_view title, const std::vector<raft::Message>& messages,
               const Selection& selection) {
  const std::vector<size_t> positions = selection.Apply(messages);
  if (positions.empty()) return false;
  env.Print(title);
  size_t number = 0;
  for (const size_t position : positions) {
    env.Print("  ", ++number, " ", raft::Describe(messages[position]));
  }
  return true;
}

absl::Status PrintMessages(RaftEnv& env, datadriven::Arguments& args) {
  const Selection selection = Selection::Take(args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  const bool some = PrintList(env, "in flight:", env.network().in_flight(), selection);
  const bool held = PrintList(env, "held:", env.network().held(), selection);
  if (!some && !held) env.Print("none");
  return absl::OkStatus();
}

std::string SnapshotOf(const Disk& disk) {
  if (!disk.snapshot) return "";
  return absl::StrCat(", snapshot (", disk.snapshot->term, ",", disk.snapshot->index, ")");
}

absl::Status PrintDisk(RaftEnv& env, datadriven::Arguments& args) {
  const std::vector<NodeId> ids = TakeMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    const Member& member = env.member(id);
    const raft::HardState& durable = member.disk.hard_state;
    env.Print(id, ": term ", durable.term, ", vote ", durable.voted_for, ", commit ",
              durable.commit, ", entries ", member.disk.base.index + 1, "..",
              member.disk.last_index(), SnapshotOf(member.disk));
    for (const raft::WriteRequest& write : member.writes) {
      env.Print("   waiting: ", DescribeWrite(write));
      for (const raft::Message& message : write.messages_once_durable) {
        env.Print("      then ", raft::Describe(message));
      }
    }
  }
  return absl::OkStatus();
}

absl::Status Output(RaftEnv& env, datadriven::Arguments& args) {
  // The words quiet, brief and full belong to every verb and are already taken.
  const Detail detail = env.detail();
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.set_default_detail(detail);
  return absl::OkStatus();
}

}  // namespace

const Verb kExpect = {
    "expect",
    "[IDS...] [role=ROLE] [term=T] [leader=N] [vote=N] [commit=I] [applied=I] [durable=I] "
    "[last=I] [base=I] [targets=(N,...)] [uncommitted-bytes=N] [committed-in-term=yes|no]",
    "Fails the script if a member's state differs. `vote=0` means no vote, `base` is the index "
    "before the first entry, and `targets` are the followers that need a snapshot.",
    Expect};

const Verb kPrintState = {"print-state", "[IDS...]",
                          "Prints each member's role, term, leader, vote and indexes.", PrintState};

const Verb kPrintLog = {
    "print-log", "[IDS...] [entries]",
    "Draws each log's terms. `|` follows the commit index, `~` follows the last durable entry, "
    "and dots mark compaction. Entries appear only after `ready`. `entries` lists them "
    "individually.",
    PrintLog};

const Verb kPrintCore = {
    "print-core", "[IDS...]",
    "Prints each core's internal state, including a leader's replication progress.", PrintCore};

const Verb kPrintMessages = {"print-messages", "[FILTER]",
                             "Lists messages in flight and held, numbered for `at`.",
                             PrintMessages};

const Verb kPrintDisk = {"print-disk", "[IDS...]",
                         "Prints disk contents, queued writes and the messages that wait for them.",
                         PrintDisk};

const Verb kOutput = {
    "output", "quiet | brief | full",
    "Sets the verbosity. `quiet` prints only requested output. `brief` adds state changes and "
    "read results. `full`, the default, adds messages, writes and applied entries.",
    Output};

}  // namespace lockd::raft_env
