#include "server/node/health/health_monitor.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/raft/quorum.h"
#include "protocol/base/text.h"
#include "server/node/health/limit_problems.h"

namespace lockd::node {

void HealthMonitor::Sample() {
  next_sample_at_ = AddMs(context_.now, kSampleMs);
  liveness_.Update();
  const raft::Raft& raft = *context_.raft;
  if (!raft.is_leader() || raft.commit_index() == raft.last_index()) {
    stalled_since_.reset();
  } else if (!stalled_since_ || raft.commit_index() != sampled_commit_) {
    stalled_since_ = context_.now;
  }
  sampled_commit_ = raft.commit_index();
  catch_up_.Sample(context_.now, raft.commit_index(), context_.applied.index);
}

void HealthMonitor::Fill(pb::StatusReply* status) const {
  for (pb::MemberRecord& member : *status->mutable_members()) {
    const MemberLiveness::Finding finding = liveness_.Of(NodeId{member.node_id()});
    member.set_liveness(finding.liveness);
    member.set_liveness_age_ms(finding.age_ms);
  }
  Problems problems = reported_;
  FindLeaderProblems(&problems);
  FindMemberProblems(&problems);
  FindDiskProblems(&problems);
  FindLimitProblems(SharedLimitsOf(*context_.database), &problems);
  if (digests_.states_differ()) {
    problems.Set(
        "states_differ",
        "the nodes have different states, and no majority agrees; the log has the digests");
  }
  if (context_.options.policy_override.has_value()) {
    problems.Set("policy_override",
                 "this node runs with --policy-override; restart it without the flag once the "
                 "policy is repaired");
  }
  for (size_t row = 0; row < kProblemKindCount; ++row) {
    if (problems.all()[row].empty()) continue;
    pb::Problem* const problem = status->add_problems();
    problem->set_code(std::string(kProblemKinds[row].code));
    problem->set_message(problems.all()[row]);
    problem->set_is_unusable(kProblemKinds[row].effect == ProblemEffect::kUnusable);
  }
}

void HealthMonitor::FindLeaderProblems(Problems* problems) const {
  const raft::Raft& raft = *context_.raft;
  if (context_.is_loading) {
    problems->Set("loading", "this node is loading its snapshot");
  } else if (context_.is_forming() || !context_.formation.participates()) {
    const std::string reason = context_.formation.WaitsFor();
    problems->Set("not_joined", absl::StrCat("this node has not joined a cluster yet",
                                             reason.empty() ? "" : ": ", reason));
  } else if (raft.is_leader() && !context_.sole_voter_refusal.empty()) {
    problems->Set("not_joined", context_.sole_voter_refusal);
  } else if (raft.is_leader()) {
    // A follower whose disk hangs still answers heartbeats, so the leader does not step down.
    if (stalled_since_ && raft.commit_index() == sampled_commit_ &&
        context_.now >= AddMs(*stalled_since_, liveness_.timeout_ms())) {
      problems->Set("commits_stalled",
                    absl::StrCat("the leader has committed nothing for over ",
                                 FormatDurationMs(liveness_.timeout_ms()),
                                 ", because no majority stores its entries; check the disks"));
    }
  } else if (raft.leader_id().is_zero() || !liveness_.HeardMsAgo(raft.leader_id())) {
    const uint64_t reachable = raft::ReachedByMajority(raft.configuration(), [this](NodeId voter) {
      return liveness_.Of(voter).liveness == pb::LIVENESS_DOWN ? uint64_t{0} : uint64_t{1};
    });
    const std::string down = DownMembers();
    if (reachable == 0 && !down.empty()) {
      problems->Set("no_majority", "this node reaches no majority; no contact with " + down);
    } else {
      problems->Set("no_leader", "this node has no contact with a leader");
    }
  } else if (const uint64_t lag =
                 catch_up_.EntriesBehind(raft.commit_index(), context_.applied.index);
             lag > 0) {
    problems->Set("catching_up", absl::StrCat("this node is at least ", lag,
                                              " log entries behind the leader; do not stop another "
                                              "node until it has caught up"));
  }
}

std::string HealthMonitor::DownMembers() const {
  std::vector<std::string> down;
  for (const state::Member& member : context_.formation.members()) {
    if (liveness_.Of(member.node_id).liveness != pb::LIVENESS_DOWN) continue;
    down.push_back(absl::StrCat("node ", member.node_id, " at ", member.peer_address));
  }
  return absl::StrJoin(down, ", ");
}

void HealthMonitor::FindMemberProblems(Problems* problems) const {
  if (context_.is_loading) return;
  if (const std::string down = DownMembers(); !down.empty()) {
    problems->Set("member_down", "no contact with " + down);
  }
  const raft::Raft& raft = *context_.raft;
  std::vector<std::string> lagging;
  for (const state::Member& peer : context_.formation.peers()) {
    // An outdated address in --peers may lead to another node, although the member is connected.
    const PeerLinks::Rejection* const rejection = peer_links_.RejectionOf(peer.node_id);
    if (rejection != nullptr && !peer_links_.IsLinked(peer.node_id)) {
      problems->Set(
          rejection->is_other_cluster ? ProblemId("cluster_mismatch") : ProblemId("peer_rejected"),
          absl::StrCat("cannot connect to ", peer.peer_address, ": ", rejection->reason));
    }
    if (!raft.is_leader() || !liveness_.HeardMsAgo(peer.node_id)) continue;
    const raft::Index matched = std::min(raft.MatchIndexOf(peer.node_id), raft.commit_index());
    const uint64_t lag = raft.commit_index().value() - matched.value();
    if (lag > kLagEntriesMax) {
      lagging.push_back(absl::StrCat("node ", peer.node_id, " is ", lag, " log entries behind"));
    }
  }
  problems->Set("member_lagging", absl::StrJoin(lagging, ", "));
}

void HealthMonitor::FindDiskProblems(Problems* problems) const {
  const raft::Raft& raft = *context_.raft;
  if (context_.disk_space.is_low()) {
    const std::vector<state::Member>& peers = context_.formation.peers();
    const bool has_successor = std::any_of(peers.begin(), peers.end(), [&](const auto& peer) {
      return raft::IsVoter(raft.configuration(), peer.node_id) && raft.HasHeardOf(peer.node_id) &&
             peer_links_.HasDiskSpace(peer.node_id);
    });
    if (raft.is_leader() && !has_successor) {
      problems->Set("disk_full", context_.disk_space.Refusal());
    } else {
      problems->Set(
          "disk_low",
          absl::StrCat("the disk has ", context_.disk_space.free_bytes().value_or(0) >> 20,
                       " MiB free, less than --disk-reserve; as the leader, this node "
                       "would refuse new sessions and acquires"));
    }
  }
  const uint64_t stall_ticks = raft.core().options().write_stall_ticks_max;
  const std::optional<raft::Tick> began = raft.log().oldest_write_began();
  if (stall_ticks != 0 && began && raft.core().now() - *began > stall_ticks) {
    problems->Set("disk_stalled", "a write to the log does not complete; check the disk");
  } else if (context_.slow_disk.is_slow()) {
    problems->Set("disk_slow", absl::StrCat("writes to the log take longer than ",
                                            FormatDurationMs(context_.options.slow_disk_ms),
                                            "; check the disk"));
  }
  if (!context_.snapshots.failure.empty()) {
    problems->Set("snapshot_failed", "the last snapshot failed, so the log keeps growing: " +
                                         context_.snapshots.failure);
  }
}

}  // namespace lockd::node
