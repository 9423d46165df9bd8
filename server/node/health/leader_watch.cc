#include "server/node/health/leader_watch.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/raft/quorum.h"
#include "protocol/base/text.h"

namespace lockd::node {
namespace {

int64_t MsBetween(LocalTime from, LocalTime to) {
  return (to - from) / kNanosPerMilli;
}

// Formats a duration, rounded down to milliseconds, seconds or minutes depending on its size.
std::string RoundDuration(int64_t ms) {
  const int64_t unit_ms = ms < 1'000 ? 1 : ms < 120'000 ? 1'000 : 60'000;
  return FormatDurationMs(ms / unit_ms * unit_ms);
}

}  // namespace

void LeaderWatch::OnOfficeLost(LocalTime now) {
  // A reachable voter replies to several heartbeats in this time.
  const std::vector<NodeId> missing = SilentVoters(now, delays_.election_ms_min() / 2);
  if (context_.is_stopping || IsMajorityWithout(missing)) return;
  context_.outbox.Warn(absl::StrCat("lost the majority: ", Name(missing),
                                    " not responding, so this node is no longer the leader"));
  owes_end_ = true;
}

void LeaderWatch::OnTime(LocalTime now) {
  const NodeId leader = context_.raft->leader_id();
  if (!leader.is_zero() || context_.is_stopping) {
    if (owes_end_ && !leader.is_zero()) {
      context_.outbox.Warn(absl::StrCat("node ", leader, " is the leader, after ",
                                        RoundDuration(MsBetween(since_.value_or(now), now)),
                                        " without a leader"));
    }
    since_.reset();
    told_at_.reset();
    owes_end_ = false;
    return;
  }
  if (!since_) since_ = now;
  const int64_t without_ms = MsBetween(*since_, now);
  if (without_ms < warn_after_ms_) return;
  // A voter sends nothing while it awaits a slow election.
  const int64_t election_ms = 4 * (delays_.majority_round_trip_ms() + delays_.majority_sync_ms());
  std::vector<NodeId> missing = SilentVoters(now, warn_after_ms_ / 2 + election_ms);
  if (told_at_) {
    const int64_t pause_ms = missing == told_missing_ ? kAgainMs : kAgainIfChangedMs;
    if (MsBetween(*told_at_, now) < pause_ms) return;
  }
  std::string why = "a majority is reachable, but has not elected a leader";
  if (context_.raft->configuration().voters.empty()) {
    why =
        "no member has sent this node the log. If lockctl member list does not show it, it has "
        "been removed: stop it";
  } else if (!IsMajorityWithout(missing)) {
    why = absl::StrCat(Name(missing), " not responding, and a majority is needed");
  }
  context_.outbox.Warn(absl::StrCat("no leader for ", RoundDuration(without_ms),
                                    ", so no lock can be granted: ", why));
  told_at_ = now;
  told_missing_ = std::move(missing);
  owes_end_ = true;
}

std::vector<NodeId> LeaderWatch::SilentVoters(LocalTime now, int64_t ms) const {
  std::vector<NodeId> silent;
  for (const NodeId node : raft::MembersOf(context_.raft->configuration())) {
    const auto heard = heard_at_.find(node);
    const bool is_heard = heard != heard_at_.end() && MsBetween(heard->second, now) < ms;
    if (node != context_.options.node_id && !is_heard &&
        raft::IsVoter(context_.raft->configuration(), node)) {
      silent.push_back(node);
    }
  }
  return silent;
}

bool LeaderWatch::IsMajorityWithout(const std::vector<NodeId>& missing) const {
  return raft::ReachedByMajority(context_.raft->configuration(), [&missing](NodeId node) {
           return std::binary_search(missing.begin(), missing.end(), node) ? uint64_t{0} : 1;
         }) == 1;
}

std::string LeaderWatch::Name(const std::vector<NodeId>& nodes) const {
  std::vector<std::string> names;
  names.reserve(nodes.size());
  for (const NodeId node : nodes) {
    const std::vector<state::Member>& members = formation_.members();
    const auto member =
        std::find_if(members.begin(), members.end(),
                     [node](const state::Member& each) { return each.node_id == node; });
    names.push_back(absl::StrCat(
        "node ", node, member == members.end() ? "" : absl::StrCat(" at ", member->peer_address)));
  }
  return absl::StrCat(absl::StrJoin(names, " and "), nodes.size() == 1 ? " is" : " are");
}

}  // namespace lockd::node
