#include "server/node/health/health.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/raft/quorum.h"
#include "protocol/base/text.h"
#include "server/node/health/limit_problems.h"
#include "server/node/health/slow_disk.h"
#include "server/state/refounding.h"

namespace lockd::node {

void Health::OnMessage(const raft::Message& message) {
  leader_watch_.OnHeard(message.from, context_.now);
  catch_up_.OnMessage(message);
  if (const auto* reply = std::get_if<raft::SnapshotChunkReply>(&message.body)) {
    liveness_.OnSnapshotReply(message.from, *reply);
  }
}

void Health::OnAddressProbed(NodeId member, std::string error) {
  addresses_.OnProbed(member, std::move(error));
  PublishFindings();  // The result should not wait for the next sample.
}

void Health::CheckDisk(int64_t in_flight_ns) {
  // Raft's ticks leave out most of the time for which the process was paused. The limit is half of
  // that at which a leader steps down without a successor.
  const raft::Core& core = context_.raft->core();
  const std::optional<raft::Tick> began = core.log().oldest_write_began();
  const bool is_hanging = began && core.now() - *began > core.options().write_stall_ticks_max / 2;
  slow_disk_.OnTime(context_.now, in_flight_ns, is_hanging);
  const bool is_slow = slow_disk_.is_slow();
  if (std::exchange(is_disk_logged_as_slow_, is_slow) == is_slow) return;
  if (is_slow) {
    context_.outbox.Warn(absl::StrCat("the disk is slow: log writes take longer than ",
                                      FormatDurationMs(context_.options.slow_disk_ms),
                                      " (--slow-disk-threshold) or hang; check the disk"));
  } else {
    context_.outbox.Note("the disk is no longer slow");
  }
}

void Health::PublishDiskState() {
  peer_links_.SetHasDiskSpace(disk_space_.is_known_to_suffice());
  peer_links_.SetHasSlowDisk(!slow_disk_.is_fast());
}

void Health::Housekeep() {
  digests_.OnTime(context_.now);
  leader_watch_.OnTime(context_.now);
  if (context_.now >= next_sample_at_) Sample();
}

void Health::Sample() {
  next_sample_at_ = AddMs(context_.now, kSampleMs);
  liveness_.Update();
  one_way_links_.Update();
  const raft::Raft& raft = *context_.raft;
  if (!raft.is_leader() || raft.commit_index() == raft.last_index()) {
    stalled_since_.reset();
  } else if (!stalled_since_ || raft.commit_index() != sampled_commit_) {
    stalled_since_ = context_.now;
  }
  if (raft.commit_index() != sampled_commit_) committed_at_ = context_.now;
  sampled_commit_ = raft.commit_index();
  catch_up_.Sample(context_.now, raft.commit_index(), context_.applied.index);
  addresses_.Update(context_.now);
  PublishFindings();

  Problems problems = SampledProblems();
  steady_.Sample(context_.now, problems);
  steady_.Hold(context_.now, &problems);
  LogChanges(problems);
}

void Health::PublishFindings() {
  for (const state::Member& peer : formation_.peers()) {
    const std::optional<bool> reaches = addresses_.Reaches(peer.node_id);
    peer_links_.SetFeedbackFor(peer.node_id, {.address_works = reaches == true,
                                              .address_fails = reaches == false,
                                              .is_stalled = liveness_.IsStalled(peer.node_id)});
  }
}

void Health::LogChanges(const Problems& problems) {
  static constexpr ProblemId kLogged[] = {
      "member_stalled", "address_unreachable", "failover_slow", "files_missing", "disk_stalled",
      "audit_failing",  "peer_unreachable",    "level_too_low", "cannot_forward"};
  for (const ProblemId id : kLogged) {
    const std::string& message = problems.Get(id);
    if (is_logged_[id.row()] == !message.empty()) continue;
    is_logged_.flip(id.row());
    if (message.empty()) {
      context_.outbox.Note(absl::StrCat("this node no longer reports ", id.code()));
    } else {
      context_.outbox.Warn(absl::StrCat(id.code(), ": ", message));
    }
  }
}

Problems Health::SampledProblems() const {
  Problems problems = reported_;
  if (context_.raft->is_leader()) {
    FindFollowerProblems(&problems);
    FindSlowFailover(&problems);
  }
  FindDiskProblems(&problems);
  FindLimitProblems(SharedLimitsOf(*context_.database), &problems);
  problems.Set("address_unreachable", addresses_.Problem());
  problems.Set("peer_unreachable", one_way_links_.Problem());
  if (context_.follows_below_min_level()) {
    problems.Set(
        "level_too_low",
        absl::StrCat("the cluster is at feature level ", context_.database->feature_level(),
                     ", but this version needs level ", context_.options.feature_level_min,
                     "; run `lockctl raise-feature-level` until it has that level"));
  }
  return problems;
}

void Health::Fill(pb::StatusReply* status) const {
  for (pb::MemberRecord& member : *status->mutable_members()) {
    const MemberLiveness::Finding finding = liveness_.Of(NodeId{member.node_id()});
    member.set_liveness(finding.liveness);
    member.set_liveness_age_ms(finding.age_ms);
  }
  Problems problems = SampledProblems();
  steady_.Hold(context_.now, &problems);
  FindLeaderProblems(&problems);
  FindMemberProblems(&problems);
  if (const state::Tables& tables = context_.database->tables(); tables.is_restore_delayed()) {
    problems.Set("restore_delay", state::DescribeRestoreDelay(tables.restore_delay, tables.time));
  }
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

void Health::FindLeaderProblems(Problems* problems) const {
  const raft::Raft& raft = *context_.raft;
  const bool is_joining = formation_.is_forming() || !formation_.participates();
  if (context_.is_loading) {
    problems->Set("loading", "this node is loading its snapshot");
  } else if (context_.is_stray ||
             (!is_joining && raft.is_leader() && !peers_.sole_voter_refusal().empty())) {
    problems->Set("not_joined", peers_.sole_voter_refusal());
  } else if (is_joining) {
    const std::string reason = formation_.WaitsFor();
    problems->Set("not_joined", absl::StrCat("this node has not joined a cluster yet",
                                             reason.empty() ? "" : ": ", reason));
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
  } else if (const std::string why = one_way_links_.LeaderProblem(); !why.empty()) {
    problems->Set("no_leader", "the leader does not hear this node: " + why);
  } else if (const uint64_t lag =
                 catch_up_.EntriesBehind(raft.commit_index(), context_.applied.index);
             lag > 0) {
    problems->Set("catching_up", absl::StrCat("this node is at least ", lag,
                                              " log entries behind the leader; do not stop another "
                                              "node until it has caught up"));
  } else if (peer_links_.FeedbackFrom(raft.leader_id()).is_stalled) {
    problems->Set("catching_up",
                  "this node lacks committed entries and stores none; check its "
                  "disk, and whether large packets reach it (MTU)");
  }
}

std::string Health::DownMembers() const {
  std::vector<std::string> down;
  for (const state::Member& member : formation_.members()) {
    if (liveness_.Of(member.node_id).liveness != pb::LIVENESS_DOWN) continue;
    down.push_back(absl::StrCat("node ", member.node_id, " at ", member.peer_address));
  }
  return absl::StrJoin(down, ", ");
}

void Health::FindMemberProblems(Problems* problems) const {
  if (context_.is_loading) return;
  if (const std::string down = DownMembers(); !down.empty()) {
    problems->Set("member_down", "no contact with " + down);
  }
  for (const state::Member& peer : formation_.peers()) {
    // An outdated address in --peers may lead to another node, although the member is connected.
    const PeerLinks::Rejection* const rejection = peer_links_.RejectionOf(peer.node_id);
    if (rejection != nullptr && !peer_links_.IsLinked(peer.node_id)) {
      problems->Set(
          rejection->is_other_cluster ? ProblemId("cluster_mismatch") : ProblemId("peer_rejected"),
          absl::StrCat("cannot connect to ", peer.peer_address, ": ", rejection->reason));
    }
  }
}

void Health::FindFollowerProblems(Problems* problems) const {
  const raft::Raft& raft = *context_.raft;
  std::vector<std::string> lagging;
  std::vector<std::string> stalled;
  for (const state::Member& peer : formation_.peers()) {
    const raft::Index matched = std::min(raft.MatchIndexOf(peer.node_id), raft.commit_index());
    const uint64_t lag = raft.commit_index().value() - matched.value();
    if (liveness_.IsStalled(peer.node_id)) {
      stalled.push_back(absl::StrCat("node ", peer.node_id, " is ", lag, " log entries behind"));
    }
    if (lag > kLagEntriesMax && liveness_.HeardMsAgo(peer.node_id)) {
      lagging.push_back(absl::StrCat("node ", peer.node_id, " is ", lag, " log entries behind"));
    }
  }
  problems->Set("member_lagging", absl::StrJoin(lagging, ", "));
  if (stalled.empty()) return;
  problems->Set("member_stalled",
                absl::StrCat(absl::StrJoin(stalled, ", "), ", with no progress for over ",
                             FormatDurationMs(liveness_.stall_timeout_ms()),
                             "; check the disk there, and whether large packets arrive (MTU)"));
}

void Health::FindSlowFailover(Problems* problems) const {
  constexpr int64_t kToleratedMs = 1'500;  // the pause for which the manual tells operators to plan
  // An idle cluster writes nothing, so its last syncs say little about its disks now.
  const bool is_idle = context_.now >= AddMs(committed_at_, SlowDisk::kMemoryMs);
  const PeerDelays& delays = peer_links_.delays();
  const std::optional<int64_t> step_ms =
      MajorityDelayMs(context_.raft->configuration(), [&](NodeId voter) -> std::optional<int64_t> {
        const std::optional<int64_t> sync_ms = delays.SyncMs(voter);
        const std::optional<int64_t> round_trip_ms = delays.RoundTripMs(voter);
        if (voter == context_.options.node_id || !sync_ms || !round_trip_ms) return std::nullopt;
        return (is_idle ? 0 : *sync_ms) + *round_trip_ms;
      });
  if (!step_ms) return;
  // The steps are the candidate's vote, the other votes, the first entry and the first request.
  const int64_t failover_ms = delays.election_ms_max() + 4 * *step_ms;
  if (failover_ms <= std::max(kToleratedMs, 2 * context_.options.election_ms_max)) return;
  problems->Set("failover_slow",
                absl::StrCat("a failover would take about ", FormatDurationMs(failover_ms),
                             ", because the other voters need ", FormatDurationMs(*step_ms),
                             " for a sync and a round trip; jobs need a --ttl and --grace of ",
                             FormatDurationMs(4 * failover_ms), " to survive it"));
}

void Health::FindDiskProblems(Problems* problems) const {
  const raft::Raft& raft = *context_.raft;
  if (disk_space_.is_low()) {
    const std::vector<state::Member>& peers = formation_.peers();
    const bool has_successor = std::any_of(peers.begin(), peers.end(), [&](const auto& peer) {
      return raft::IsVoter(raft.configuration(), peer.node_id) && raft.HasHeardOf(peer.node_id) &&
             peer_links_.HasDiskSpace(peer.node_id);
    });
    if (raft.is_leader() && !has_successor) {
      problems->Set("disk_full", disk_space_.Refusal());
    } else {
      problems->Set("disk_low",
                    absl::StrCat("the disk has ", disk_space_.free_bytes().value_or(0) >> 20,
                                 " MiB free, less than --disk-reserve; as the leader, this node "
                                 "would refuse new sessions and acquires"));
    }
  }
  const uint64_t stall_ticks = raft.core().options().write_stall_ticks_max;
  const std::optional<raft::Tick> began = raft.log().oldest_write_began();
  if (stall_ticks != 0 && began && raft.core().now() - *began > stall_ticks) {
    problems->Set("disk_stalled", "a write to the log does not complete; check the disk");
  } else if (slow_disk_.is_slow()) {
    problems->Set("disk_slow", absl::StrCat("writes to the log take longer than ",
                                            FormatDurationMs(context_.options.slow_disk_ms),
                                            "; check the disk"));
  }
  if (!snapshot_failure_.empty()) {
    problems->Set("snapshot_failed",
                  "the last snapshot failed, so the log keeps growing: " + snapshot_failure_);
  }
}

}  // namespace lockd::node
