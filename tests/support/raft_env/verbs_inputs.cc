// Verbs for a member's inputs: time, requests and forged messages.
#include "tests/support/raft_env/verbs.h"

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/raft/configuration.h"
#include "tests/support/raft/describe.h"

namespace lockd::raft_env {
namespace {

absl::Status Campaign(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.Campaign(id);
  return absl::OkStatus();
}

absl::Status Elect(RaftEnv& env, datadriven::Arguments& args) {
  const bool votes_only = args.Flag("votes-only");
  const NodeId id = TakeRunningMember(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.Campaign(id);
  if (absl::Status status = env.Stabilize(env.ids(), votes_only); !status.ok()) return status;
  if (env.member(id).raft->role() != raft::Role::kLeader) {
    return absl::FailedPreconditionError(absl::StrCat(id, " was not elected"));
  }
  return absl::OkStatus();
}

absl::Status Tick(RaftEnv& env, datadriven::Arguments& args) {
  const uint64_t count = args.Number("count", 1);
  const bool at_once = args.Flag("at-once");
  const std::vector<NodeId> ids = TakeRunningMembers(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  for (const NodeId id : ids) {
    if (at_once) {
      env.Tick(id, count);
      continue;
    }
    for (uint64_t tick = 0; tick < count; ++tick) env.Tick(id, 1);
  }
  return absl::OkStatus();
}

absl::Status Suspect(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.SuspectLeader(id);
  return absl::OkStatus();
}

absl::Status TransferTo(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  const NodeId to(args.Number("to", 0));
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  raft::Raft& raft = *env.member(id).raft;
  switch (raft.TransferLeadership(to)) {
    case raft::TransferOutcome::kStarted:
      env.Print(id, " hands over to ", raft.transfer_target());
      break;
    case raft::TransferOutcome::kNotLeader:
      env.Print(id, " does not lead");
      break;
    case raft::TransferOutcome::kIsLeader:
      env.Print(to, " leads already");
      break;
    case raft::TransferOutcome::kNoSuchMember:
      env.Print(to, " is no member");
      break;
    case raft::TransferOutcome::kNotVoter:
      env.Print(to, " is no voter");
      break;
    case raft::TransferOutcome::kBusy:
      env.Print(id, " is busy handing over to ", raft.transfer_target());
      break;
    case raft::TransferOutcome::kNobody:
      env.Print(id, " has heard no other voter of late");
      break;
  }
  return absl::OkStatus();
}

absl::Status Propose(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  const std::optional<uint64_t> time = args.OptionalNumber("time");
  const uint64_t size = args.Number("size", 0);
  const std::vector<std::string> payloads = args.RestPositional();
  if (payloads.empty()) args.Fail("missing argument PAYLOAD");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  raft::Raft& raft = *env.member(id).raft;
  for (std::string payload : payloads) {
    if (payload.size() < size) payload.resize(size, '.');
    raft::Index index;
    const ClusterTime stamp = time ? ClusterTime(static_cast<int64_t>(*time)) : raft.last_time();
    switch (raft.Propose(stamp, std::move(payload), &index)) {
      case raft::ProposeOutcome::kAccepted:
        env.Print(id, " appends ", index, " in term ", raft.term());
        break;
      case raft::ProposeOutcome::kNotLeader:
        env.Print(id, " does not lead, ",
                  raft.leader_id().is_zero() ? std::string("nobody that it knows does")
                                             : absl::StrCat(raft.leader_id(), " does"));
        break;
      case raft::ProposeOutcome::kTransferring:
        env.Print(id, " refuses: it hands over to ", raft.transfer_target());
        break;
      case raft::ProposeOutcome::kTooManyUncommitted:
        env.Print(id, " refuses: ", raft.uncommitted_bytes(), " bytes are uncommitted");
        break;
    }
  }
  return absl::OkStatus();
}

std::vector<NodeId> TakeIds(datadriven::Arguments& args, absl::string_view key) {
  const std::optional<std::string> text = args.Text(key);
  if (!text) return {};
  std::optional<std::vector<NodeId>> ids = ParseIds(*text);
  if (!ids) args.Fail(absl::StrCat("`", key, "=", *text, "` is not a list of ids"));
  return ids.value_or(std::vector<NodeId>{});
}

std::string WhyNot(const raft::Raft& raft, raft::ChangeOutcome outcome) {
  switch (outcome) {
    case raft::ChangeOutcome::kAccepted:
      return "";
    case raft::ChangeOutcome::kNotLeader:
      return "it does not lead";
    case raft::ChangeOutcome::kTransferring:
      return absl::StrCat("it hands over to ", raft.transfer_target());
    case raft::ChangeOutcome::kTooEarly:
      return absl::StrCat("nothing of term ", raft.term(), " is committed");
    case raft::ChangeOutcome::kChangeUnderWay:
      return absl::StrCat("the configuration at ", raft.configuration_index(), " is not committed");
    case raft::ChangeOutcome::kNotOneStep:
      return absl::StrCat("no step leads there from ", raft::Describe(raft.configuration()));
    case raft::ChangeOutcome::kTooManyUncommitted:
      return absl::StrCat(raft.uncommitted_bytes(), " bytes are uncommitted");
  }
  return "unknown";
}

absl::Status ChangeMembers(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  raft::Configuration next;
  next.voters = TakeIds(args, "voters");
  next.outgoing_voters = TakeIds(args, "outgoing");
  next.learners = TakeIds(args, "learners");
  const bool leaves = args.Flag("leave");
  if (leaves != next.voters.empty()) args.Fail("either voters=IDS or `leave`");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  raft::Raft& raft = *env.member(id).raft;
  if (leaves) next = raft::LeaveJoint(raft.configuration());
  raft::Index index;
  const raft::ChangeOutcome outcome = raft.ProposeConfiguration({next, {}}, &index);
  if (outcome == raft::ChangeOutcome::kAccepted) {
    env.Print(id, " appends ", index, " in term ", raft.term(), ": ", raft::Describe(next));
  } else {
    env.Print(id, " refuses: ", WhyNot(raft, outcome));
  }
  return absl::OkStatus();
}

absl::Status Read(RaftEnv& env, datadriven::Arguments& args) {
  const NodeId id = TakeRunningMember(env, args);
  const std::string word = args.Positional("CONTEXT");
  const std::optional<uint64_t> context = datadriven::ParseNumber(word);
  if (!context) args.Fail("CONTEXT is not a number");
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  env.RequestRead(id, *context);
  return absl::OkStatus();
}

// Parses the required argument key=(TERM,INDEX).
Position TakePosition(datadriven::Arguments& args, absl::string_view key) {
  const std::string text = args.Text(key).value_or("");
  const std::optional<Position> position = ParsePosition(text);
  if (!position) args.Fail(absl::StrCat("`", key, "=", text, "` is not (TERM,INDEX)"));
  return position.value_or(Position{});
}

std::vector<raft::Entry> TakeEntries(datadriven::Arguments& args, raft::Index index) {
  std::vector<raft::Entry> entries;
  for (const uint64_t term : args.NumberList("entries")) {
    ++index;
    entries.push_back(ScriptedEntry(raft::Term(term), index));
  }
  return entries;
}

raft::MessageBody TakeBody(datadriven::Arguments& args, const std::string& type) {
  const bool pre_vote = type == "pre-vote" || type == "pre-vote-reply";
  if (type == "vote" || type == "pre-vote") {
    const Position last = TakePosition(args, "last");
    return raft::VoteRequest{.pre_vote = pre_vote,
                             .campaign_term = raft::Term(args.RequiredNumber("campaign")),
                             .last_index = last.index,
                             .last_term = last.term,
                             .is_transfer = args.Flag("transfer")};
  }
  if (type == "vote-reply" || type == "pre-vote-reply") {
    return raft::VoteReply{.pre_vote = pre_vote,
                           .campaign_term = raft::Term(args.RequiredNumber("campaign")),
                           .granted = args.Flag("granted")};
  }
  if (type == "append") {
    const Position prev = TakePosition(args, "prev");
    return raft::AppendRequest{.prev_index = prev.index,
                               .prev_term = prev.term,
                               .commit = raft::Index(args.Number("commit", 0)),
                               .round = args.Number("round", 0),
                               .entries = TakeEntries(args, prev.index)};
  }
  if (type == "append-reply") {
    raft::AppendReply reply;
    reply.accepted = args.Flag("accepted");
    reply.prev_index = raft::Index(args.RequiredNumber("prev"));
    reply.match_index = raft::Index(args.Number("match", 0));
    reply.round = args.Number("round", 0);
    if (reply.accepted) return reply;
    const Position hint = TakePosition(args, "hint");
    reply.hint_index = hint.index;
    reply.hint_term = hint.term;
    return reply;
  }
  if (type == "heartbeat") {
    return raft::Heartbeat{.commit = raft::Index(args.Number("commit", 0)),
                           .round = args.Number("round", 0)};
  }
  if (type == "timeout-now") return raft::TimeoutNow{};
  if (type != "heartbeat-reply") args.Fail(absl::StrCat("unknown message type `", type, "`"));
  return raft::HeartbeatReply{.round = args.Number("round", 0)};
}

absl::Status Inject(RaftEnv& env, datadriven::Arguments& args) {
  const std::string word = args.Positional("A->B");
  const std::vector<Link> links = ParseLinks(word);
  if (links.size() != 1) args.Fail(absl::StrCat("`", word, "` is not a link A->B"));
  const std::string type = args.Positional("TYPE");
  raft::Message message;
  message.term = raft::Term(args.RequiredNumber("term"));
  message.body = TakeBody(args, type);
  if (absl::Status status = args.Finish(); !status.ok()) return status;
  message.from = links[0].from;
  message.to = links[0].to;
  env.Inject(message);
  return absl::OkStatus();
}

}  // namespace

const Verb kCampaign = {
    "campaign", "ID", "Expires the member's election timeout, which starts a pre-vote.", Campaign};

const Verb kElect = {"elect", "ID [votes-only]",
                     "Runs `campaign` and `stabilize`, and requires that the member wins.", Elect};

const Verb kTick = {
    "tick", "[IDS...] [count=K] [at-once]",
    "Advances time by K ticks. `at-once` delivers them together, as after a process pause.", Tick};

const Verb kSuspect = {
    "suspect", "ID",
    "Reports that the leader seems dead. The member campaigns within a heartbeat interval unless "
    "the leader contacts it.",
    Suspect};

const Verb kTransfer = {"transfer", "ID [to=N]",
                        "Transfers leadership to N, by default the most up-to-date voter.",
                        TransferTo};

const Verb kPropose = {
    "propose", "ID PAYLOAD... [size=BYTES] [time=MS]",
    "Proposes one command per payload, padded to `size`. `time` defaults to the last entry's "
    "cluster time.",
    Propose};

const Verb kChange = {
    "change", "ID [voters=IDS [outgoing=IDS] [learners=IDS] | leave]",
    "Proposes a configuration, which is joint if it has outgoing voters. `leave` completes a "
    "joint change.",
    ChangeMembers};

const Verb kRead = {
    "read", "ID CONTEXT",
    "Requests a linearizable read. A later `ready` or `stabilize` prints the result.", Read};

const Verb kInject = {
    "inject",
    "A->B TYPE term=T [campaign=T] [last=(TERM,INDEX)] [prev=(TERM,INDEX)] [commit=I] "
    "[entries=(TERM,...)] [round=R] [granted] [accepted] [prev=I] [match=I] [hint=(TERM,INDEX)] "
    "[transfer]",
    "Delivers a forged message. Vote and pre-vote requests need `campaign` and `last`, and their "
    "replies need `campaign`. An append needs `prev`, and `entries` lists the terms of the "
    "entries after it. An append-reply needs `prev=I` and, unless accepted, `hint`.",
    Inject};

}  // namespace lockd::raft_env
