#include "consensus/raft/message_validation.h"

#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "consensus/raft/raft.h"

namespace lockd::raft {
namespace {

// The functions below say what is wrong; an empty string: nothing.

std::optional<ClusterTime> TimeAt(const RaftLog& log, Index index) {
  if (index == log.base_index()) return log.base().time;
  if (!log.InMemory(index)) return std::nullopt;
  return log.At(index).time;
}

// Whoever leads has all that is committed (leader completeness, thesis 3.6.3).
std::string AgainstCommitted(const RaftLog& log, Index index, Term term) {
  if (index > log.commit_index()) return {};
  const std::optional<Term> known = log.TermAt(index);
  if (!known.has_value() || *known == term) return {};
  return absl::StrCat("entry ", index, " is committed here with term ", *known, ", not ", term);
}

std::string AgainstAppend(const RaftLog& log, const AppendRequest& request) {
  std::string why = AgainstCommitted(log, request.prev_index, request.prev_term);
  // What does not fit the log is refused as usual, with a hint.
  if (!why.empty() || !log.Matches(request.prev_index, request.prev_term)) return why;
  for (const Entry& entry : request.entries) {
    why = AgainstCommitted(log, entry.index, entry.term);
    if (!why.empty()) return why;
    if (entry.index <= log.last_index() && log.Matches(entry.index, entry.term)) continue;
    // The first new one follows what the log holds; the others follow it (IsWellFormed).
    const std::optional<ClusterTime> before = TimeAt(log, entry.index - 1);
    if (!before.has_value() || entry.time >= *before) return {};
    return absl::StrCat("entry ", entry.index, " has time ", entry.time, ", the one before it ",
                        *before);
  }
  return {};
}

// A leader tells a follower of no commit beyond what that one has acknowledged.
std::string AgainstCommit(const RaftLog& log, Index commit) {
  if (commit <= log.last_index()) return {};
  return absl::StrCat("entry ", commit, " is said to be committed and in this log, which ends at ",
                      log.last_index());
}

std::string AgainstSnapshot(const RaftLog& log, const LogBase& base) {
  std::string why = AgainstCommitted(log, base.index, base.term);
  if (!why.empty()) return why;
  const ClusterTime time_here =
      log.TermAt(base.index) == base.term ? TimeAt(log, base.index).value_or(base.time) : base.time;
  if (time_here != base.time) {
    return absl::StrCat("a snapshot of entry ", base.index, " with time ", base.time,
                        "; here it has time ", time_here);
  }
  const ClusterTime committed_at = TimeAt(log, log.commit_index()).value_or(base.time);
  if (base.index <= log.commit_index() || base.time >= committed_at) return {};
  return absl::StrCat("a snapshot of entry ", base.index, " with time ", base.time,
                      "; the committed entry ", log.commit_index(), " has time ", committed_at);
}

// What only a leader sends, in this term or a later one.
std::string AgainstLeader(const RaftLog& log, const MessageBody& body) {
  if (const auto* append = std::get_if<AppendRequest>(&body)) return AgainstAppend(log, *append);
  if (const auto* heartbeat = std::get_if<Heartbeat>(&body)) {
    return AgainstCommit(log, heartbeat->commit);
  }
  if (const auto* chunk = std::get_if<SnapshotChunk>(&body)) {
    return AgainstSnapshot(log, chunk->snapshot.base);
  }
  return {};
}

std::string AgainstAcknowledged(const RaftLog& log, Index index) {
  if (index <= log.last_index()) return {};
  return absl::StrCat("entry ", index,
                      " is acknowledged, and was never sent: the leader's last is ",
                      log.last_index());
}

std::string AgainstRound(const Leader& leader, uint64_t round) {
  if (round <= leader.round()) return {};
  return absl::StrCat("round ", round, " is answered, and was never sent: the newest is ",
                      leader.round());
}

// An answer to this leader, in its term.
std::string AgainstAnswer(const Leader& leader, const RaftLog& log, const MessageBody& body) {
  if (const auto* append = std::get_if<AppendReply>(&body)) {
    std::string why = AgainstRound(leader, append->round);
    if (!why.empty() || !append->accepted) return why;
    return AgainstAcknowledged(log, append->match_index);
  }
  if (const auto* heartbeat = std::get_if<HeartbeatReply>(&body)) {
    return AgainstRound(leader, heartbeat->round);
  }
  if (const auto* chunk = std::get_if<SnapshotChunkReply>(&body)) {
    if (!chunk->installed) return {};
    const LogBase& base = chunk->snapshot.base;
    std::string why = AgainstAcknowledged(log, base.index);
    return why.empty() ? AgainstCommitted(log, base.index, base.term) : why;
  }
  return {};
}

// Requests for votes leave once the candidate's own vote is durable, and no answer comes before.
std::string AgainstVote(const Raft& raft, const VoteReply& reply) {
  const auto* candidate = std::get_if<Candidate>(&raft.role_state());
  if (candidate == nullptr || candidate->pre_vote() || reply.pre_vote) return {};
  if (reply.campaign_term != candidate->campaign_term() || raft.core().IsVoteDurable()) return {};
  return absl::StrCat("it votes in term ", reply.campaign_term, ", and was not asked yet");
}

// One leads in a term. A majority has voted for it, so if there is a second one, most members know
// which of the two it is: the one that has their vote.
std::optional<Objection> AgainstSecondLeader(const Raft& raft, NodeId from) {
  const NodeId known = raft.leader_id();
  if (known.is_zero() || known == from) return std::nullopt;
  const bool has_own_vote = raft.voted_for() == from;
  const NodeId wrong = has_own_vote ? known : from;
  return Objection{.to = wrong,
                   .why = absl::StrCat("it leads in term ", raft.term(), ", in which node ",
                                       has_own_vote ? from : known, " leads")};
}

}  // namespace

std::optional<Objection> FindViolation(const Raft& raft, const Message& message) {
  const auto to_sender = [&message](std::string why) -> std::optional<Objection> {
    if (why.empty()) return std::nullopt;
    return Objection{.to = message.from, .why = std::move(why)};
  };
  if (!IsWellFormed(message)) return to_sender("a message that contradicts itself");
  if (message.term < raft.term()) return std::nullopt;  // stale, whatever it says
  if (message.term > raft.term() && message.term > raft.core().HighestCredibleTerm()) {
    return Objection{
        .to = message.from,
        .why = absl::StrCat("it is in term ", message.term, ", and this node in term ", raft.term(),
                            ": so far ahead is believed when a majority is there"),
        .is_impossible = false};
  }
  const RaftLog& log = raft.log();
  if (IsFromLeader(message.body)) {
    if (auto objection = to_sender(AgainstLeader(log, message.body))) return objection;
    return message.term == raft.term() ? AgainstSecondLeader(raft, message.from) : std::nullopt;
  }
  if (message.term > raft.term()) return std::nullopt;
  if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    return to_sender(AgainstVote(raft, *vote));
  }
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return std::nullopt;
  return to_sender(AgainstAnswer(*leader, log, message.body));
}

}  // namespace lockd::raft
