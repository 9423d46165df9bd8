#include "server/node/health/digest_monitor.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/exit_status.h"
#include "server/state/digest_text.h"

namespace lockd::node {
namespace {

std::string TextOf(const DigestWatch::Alarm& alarm) {
  const std::string values =
      absl::StrJoin(alarm.values, ", ", [](std::string* out, const auto& each) {
        absl::StrAppend(out, "node ", each.first, " has ", state::ToText(each.second));
      });
  return absl::StrCat("ALARM: the states of the nodes differ after entry ", alarm.index, ": ",
                      values,
                      "; no majority of the voters agrees, so the correct state is unknown and no "
                      "node stops. See docs/operations/troubleshooting.md, \"Replicas disagree\"");
}

}  // namespace

void DigestMonitor::OnApplied(const raft::LogBase& previous) {
  if (DigestWatch::IsPoint(previous, context_.applied)) {
    watch_.OnApplied(previous, context_.applied, context_.database->digest());
  }
}

void DigestMonitor::OnMessage(const DigestMessage& message) {
  const raft::Raft& raft = *context_.raft;
  if (message.term != raft.term()) return;
  const DigestPoint& point = message.point;
  if (message.kind == DigestMessage::Kind::kReport) {
    // A follower cannot have applied an entry that the leader of its term has not committed.
    if (context_.leads() && point.index <= raft.commit_index())
      watch_.OnReport(message.from, point);
  } else if (message.from == raft.leader_id()) {
    if (const std::optional<state::Digest> own = watch_.OnVerdict(point)) {
      ExitWithWrongState(point, *own);
    }
  }
}

void DigestMonitor::OnTime(LocalTime now) {
  if (context_.leads()) {
    CompareReports(now);
  } else {
    ReportToLeader();
  }
}

void DigestMonitor::ReportToLeader() {
  const NodeId leader = context_.raft->leader_id();
  if (leader.is_zero() || leader == context_.options.node_id) return;
  if (const std::optional<DigestPoint> point = watch_.NextReport(leader, context_.raft->term())) {
    Send(leader, DigestMessage::Kind::kReport, *point);
  }
}

void DigestMonitor::CompareReports(LocalTime now) {
  // The set of voters is uncertain until a change of the members is committed.
  if (!context_.raft->is_configuration_committed()) return;
  const DigestWatch::Findings findings = watch_.Compare(context_.raft->configuration(), now);
  for (const DigestWatch::Verdict& verdict : findings.verdicts) {
    Send(verdict.to, DigestMessage::Kind::kVerdict, verdict.majority);
    if (verdict.theirs == verdict.majority.digest) continue;
    context_.outbox.Warn(
        absl::StrCat("node ", verdict.to, " has a different state than the majority after entry ",
                     verdict.majority.index, ": its digest is ", state::ToText(verdict.theirs),
                     ", the majority's ", state::ToText(verdict.majority.digest),
                     "; the leader orders it to stop"));
  }
  context_.metrics.Set("digest_alarms", watch_.alarms());
  if (findings.alarm) context_.outbox.Warn(TextOf(*findings.alarm));
  if (findings.own) ExitWithWrongState(findings.own->majority, findings.own->theirs);
}

void DigestMonitor::Send(NodeId to, DigestMessage::Kind kind, const DigestPoint& point) {
  peer_links_.Send(DigestMessage{.from = context_.options.node_id,
                                 .to = to,
                                 .term = context_.raft->term(),
                                 .kind = kind,
                                 .point = point});
}

// Only the state is wrong, not the log. So the node may restart under the same id, and rebuild its
// state from the log and a snapshot that is no newer than the last entry at which the digests
// agreed.
void DigestMonitor::ExitWithWrongState(const DigestPoint& majority, const state::Digest& own) {
  const raft::Index last_right = watch_.agreed_index();
  context_.outbox.Die(
      {.exit_status = kExitBrokenInvariant,
       .message = absl::StrCat(
           "the state of node ", context_.options.node_id, " is wrong: after entry ",
           majority.index, " its digest is ", state::ToText(own),
           ", that of a majority of the cluster is ", state::ToText(majority.digest),
           "; the last entry after which they are known to agree is ", last_right,
           last_right.is_zero() ? " (none since this start)" : "",
           ". Later snapshots are set aside. Start the node again: it rebuilds its state from an "
           "older snapshot and the log, or reports that it has no such snapshot"),
       .last_right = last_right});
}

}  // namespace lockd::node
