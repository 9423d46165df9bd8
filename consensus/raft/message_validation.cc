#include "consensus/raft/message_validation.h"

#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "consensus/raft/raft.h"

namespace lockd::raft {
namespace {

// Each Against... function describes the violation, or returns an empty result if there is none.

std::optional<ClusterTime> TimeAt(const RaftLog& log, Index index) {
  if (index == log.base_index()) return log.base().time;
  if (!log.InMemory(index)) return std::nullopt;
  return log.At(index).time;
}

// A leader has every committed entry (leader completeness, thesis 3.6.3).
std::string AgainstCommitted(const RaftLog& log, Index index, Term term) {
  if (index > log.commit_index()) return {};
  const std::optional<Term> known = log.TermAt(index);
  if (!known.has_value() || *known == term) return {};
  return absl::StrCat("entry ", index, " is committed here with term ", *known, ", not ", term);
}

std::string AgainstAppend(const RaftLog& log, const AppendRequest& request) {
  std::string why = AgainstCommitted(log, request.prev_index, request.prev_term);
  // A request that does not match the log is no violation. It gets the usual rejection and hint.
  if (!why.empty() || !log.Matches(request.prev_index, request.prev_term)) return why;
  for (const Entry& entry : request.entries) {
    why = AgainstCommitted(log, entry.index, entry.term);
    if (!why.empty()) return why;
    if (entry.index <= log.last_index() && log.Matches(entry.index, entry.term)) continue;
    // Only the first new entry is compared with the log. IsWellFormed has checked the rest.
    const std::optional<ClusterTime> before = TimeAt(log, entry.index - 1);
    if (!before.has_value() || entry.time >= *before) return {};
    return absl::StrCat("entry ", entry.index, " has time ", entry.time,
                        ", but the previous entry has time ", *before);
  }
  return {};
}

// A heartbeat never carries a commit index above what its receiver has acknowledged.
std::string AgainstCommit(const RaftLog& log, Index commit) {
  if (commit <= log.last_index()) return {};
  return absl::StrCat("entry ", commit, " is reported as committed, but this node's log ends at ",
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

// Checks a message that only a leader sends, in the current term or a later one.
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
                      " is acknowledged but was never sent: the leader's last entry is ",
                      log.last_index());
}

std::string AgainstRound(const Leader& leader, uint64_t round) {
  if (round <= leader.round()) return {};
  return absl::StrCat("round ", round, " is acknowledged but was never sent: the newest round is ",
                      leader.round());
}

// Checks a reply that this leader receives in its own term.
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

// A candidate sends vote requests only after its own vote is durable, so no reply can come earlier.
std::string AgainstVote(const Raft& raft, const VoteReply& reply) {
  const auto* candidate = std::get_if<Candidate>(&raft.role_state());
  if (candidate == nullptr || candidate->pre_vote() || reply.pre_vote) return {};
  if (reply.campaign_term != candidate->campaign_term() || raft.core().IsVoteDurable()) return {};
  return absl::StrCat("it voted in term ", reply.campaign_term, " before its vote was requested");
}

// A term has at most one leader, and a majority voted for that leader. If two nodes claim the term,
// most members can therefore identify the real leader: it is the node that they voted for.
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
  if (message.term < raft.term()) return std::nullopt;  // stale, so it is not validated
  if (message.term > raft.term() && message.term > raft.core().HighestCredibleTerm()) {
    return Objection{
        .to = message.from,
        .why = absl::StrCat("it is in term ", message.term, ", and this node in term ", raft.term(),
                            ": a term this far ahead is accepted only if a majority reports it"),
        .is_impossible = false};
  }
  const RaftLog& log = raft.log();
  if (IsFromLeader(message.body)) {
    if (auto objection = to_sender(AgainstLeader(log, message.body))) {
      objection->is_own_log_short = std::holds_alternative<Heartbeat>(message.body);
      return objection;
    }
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
