#include "server/node/replication/leader_choice.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"

namespace lockd::node {

using Handicap = Fitness::Handicap;

bool LeaderChoice::IsClearlyWorse(const Fitness& a, const Fitness& b) const {
  if (a.handicap != b.handicap) return a.handicap > b.handicap;
  // With a long heartbeat, clocks drift apart between two probes.
  const int64_t margin_ms = std::max(kMarginMsMin, context_.options.heartbeat_ms / 5);
  return b.majority_ms != 0 && a.majority_ms > 2 * b.majority_ms + margin_ms;
}

std::optional<uint32_t> LeaderChoice::CertificateSecondsOf(NodeId peer) const {
  const pb::PeerProbe* probe = peer_links_.delays().LastProbeOf(peer);
  if (probe == nullptr || !probe->has_certificate_lasts_s()) return std::nullopt;
  return probe->certificate_lasts_s();
}

Handicap LeaderChoice::OwnHandicap(bool has_slow_disk) const {
  if (certificate_seconds_ == 0u) return Handicap::kExpired;
  if (addresses_.is_hidden() && IsAnyVoterReachable()) return Handicap::kHidden;
  if (disk_space_.is_low()) return Handicap::kFullDisk;
  return has_slow_disk ? Handicap::kSlowDisk : Handicap::kNone;
}

Fitness LeaderChoice::FitnessOf(NodeId peer) const {
  Fitness fitness;
  if (peer_links_.HasSlowDisk(peer)) fitness.handicap = Handicap::kSlowDisk;
  if (!peer_links_.HasDiskSpace(peer)) fitness.handicap = Handicap::kFullDisk;
  if (const pb::PeerProbe* probe = peer_links_.delays().LastProbeOf(peer)) {
    fitness.majority_ms = probe->majority_ms();
  }
  return fitness;
}

bool LeaderChoice::IsAnyVoterReachable() const {
  const std::vector<NodeId>& voters = context_.raft->configuration().voters;
  return std::any_of(voters.begin(), voters.end(),
                     [this](NodeId id) { return addresses_.IsKnownToBeReachable(id); });
}

std::vector<NodeId> LeaderChoice::ReachableVoters() const {
  std::vector<NodeId> voters = context_.raft->configuration().voters;
  std::erase_if(voters, [this](NodeId id) {
    return id == context_.options.node_id || HasWorseCertificate(id);
  });
  if (IsAnyVoterReachable()) {
    std::erase_if(voters, [this](NodeId id) { return !addresses_.IsKnownToBeReachable(id); });
  }
  return voters;
}

std::vector<NodeId> LeaderChoice::Candidates() const {
  std::vector<NodeId> voters = ReachableVoters();
  std::erase_if(voters, [this](NodeId id) { return !peer_links_.HasDiskSpace(id); });
  return voters;
}

std::vector<NodeId> LeaderChoice::CandidatesBetterThan(const Fitness& own) const {
  if (own.handicap == Handicap::kNone && own.majority_ms <= kMarginMsMin) return {};
  std::vector<NodeId> nodes = Candidates();
  std::erase_if(nodes, [&](NodeId id) {
    if (own.handicap != Handicap::kExpired) return !IsClearlyWorse(own, FitnessOf(id));
    return CertificateSecondsOf(id).value_or(0) < kSuccessorSecondsMin;
  });
  return nodes;
}

NodeId LeaderChoice::BestAmong(std::vector<NodeId> nodes) const {
  const raft::Raft& raft = *context_.raft;
  std::erase_if(nodes, [&raft](NodeId id) {
    return !raft.HasHeardOf(id) || raft.MatchIndexOf(id) + kCaughtUpEntries < raft.commit_index();
  });
  std::vector<NodeId> best = nodes;
  std::erase_if(best, [&](NodeId id) {
    return std::any_of(nodes.begin(), nodes.end(), [&](NodeId other) {
      return IsClearlyWorse(FitnessOf(id), FitnessOf(other));
    });
  });
  return raft.BestSuccessor(best);
}

void LeaderChoice::OnOperatorChoice(NodeId node, raft::Term term) {
  chosen_ = node;
  chosen_term_ = term;
  has_urgent_report_ = node != context_.options.node_id;
  accepted_ms_ = majority_ms_;
  evidence_ns_ = 0;
}

void LeaderChoice::OnMeasured() {
  const PeerDelays& delays = peer_links_.delays();
  const std::optional<int64_t> majority_ms =
      MajorityDelayMs(context_.raft->configuration(),
                      [&delays](NodeId id) { return delays.MedianRoundTripMs(id); });
  majority_ms_ = majority_ms ? std::max<int64_t>(*majority_ms, 1) : 0;
  if (accepted_ms_ == 0) accepted_ms_ = majority_ms_;
  for (const state::Member& peer : formation_.peers()) {
    const pb::PeerProbe* probe = delays.LastProbeOf(peer.node_id);
    if (probe != nullptr && raft::Term{probe->chosen_for_term()} > chosen_term_) {
      OnOperatorChoice(context_.options.node_id, raft::Term{probe->chosen_for_term()});
    }
  }
  const int64_t passed_ns = context_.now - std::exchange(measured_at_, context_.now);
  if (!context_.is_serving) {
    evidence_ns_ = 0;
    followed_at_ = context_.now;
    return;
  }
  if (context_.now >= AddMs(followed_at_, kRecoveryMs) &&
      IsClearlyWorse({.majority_ms = remembered_ms_}, {.majority_ms = majority_ms_})) {
    memory_ms_ = 0;
  }
  evidence_ns_ =
      std::clamp<int64_t>(evidence_ns_ + (IsSlowerThanAnother() ? passed_ns : -passed_ns), 0,
                          kEvidenceMs * kNanosPerMilli);
}

bool LeaderChoice::IsSlowerThanAnother() const {
  const Fitness own{OwnHandicap(slow_disk_.is_slow()), majority_ms_};
  const bool is_chosen = chosen_ == context_.options.node_id && chosen_term_ == context_.led_term;
  if (is_chosen && !IsClearlyWorse(own, {own.handicap, accepted_ms_})) return false;
  const std::vector<NodeId> better = CandidatesBetterThan(own);
  return std::any_of(better.begin(), better.end(), [&](NodeId id) {
    return IsClearlyWorse(own, {own.handicap, FitnessOf(id).majority_ms});
  });
}

void LeaderChoice::Report(NodeId peer, pb::PeerProbe* probe) const {
  const int64_t floor_ms = context_.now < remembered_until_ ? remembered_ms_ : 0;
  probe->set_majority_ms(static_cast<uint32_t>(std::max(majority_ms_, floor_ms)));
  probe->set_is_reachable(addresses_.is_reachable());
  if (certificate_seconds_) probe->set_certificate_lasts_s(*certificate_seconds_);
  if (peer == chosen_) probe->set_chosen_for_term(chosen_term_.value());
}

// The current leader does not count, because an election would be held to replace it. Neither do
// round trips, because they change when that leader fails.
bool LeaderChoice::GivesWay() const {
  const std::vector<NodeId> better =
      CandidatesBetterThan({.handicap = OwnHandicap(slow_disk_.is_suspect())});
  return std::any_of(better.begin(), better.end(),
                     [this](NodeId id) { return id != context_.raft->leader_id(); });
}

NodeId LeaderChoice::BestSuccessor() const {
  const NodeId prepared = BestAmong(Candidates());
  return prepared.is_zero() ? context_.raft->BestSuccessor(ReachableVoters()) : prepared;
}

NodeId LeaderChoice::BetterLeader() const {
  const raft::Raft& raft = *context_.raft;
  const bool is_slower = evidence_ns_ == kEvidenceMs * kNanosPerMilli;
  const Fitness own{OwnHandicap(slow_disk_.is_slow()), is_slower ? majority_ms_ : 0};
  std::vector<NodeId> better = CandidatesBetterThan(own);
  if (own.handicap == Handicap::kSlowDisk && !is_slower) {
    // A transfer only helps if the successor is part of a majority that is faster than this disk.
    if (raft.commit_index() <= raft.durable_index()) return NodeId{0};
    std::erase_if(better,
                  [&raft](NodeId id) { return raft.MatchIndexOf(id) < raft.commit_index(); });
  }
  return better.empty() ? NodeId{0} : BestAmong(std::move(better));
}

void LeaderChoice::OnLeaving(NodeId successor) {
  context_.outbox.Note(WhyLeaving(successor));
  if (evidence_ns_ == 0) return;
  // If leading is what makes a node slow, it must not look better again as a follower.
  remembered_ms_ = majority_ms_;
  memory_ms_ = std::clamp(4 * memory_ms_, kMemoryMsMin, kMemoryMsMax);
  remembered_until_ = AddMs(context_.now, memory_ms_);
}

std::string LeaderChoice::WhyLeaving(NodeId successor) const {
  const Handicap handicap = OwnHandicap(slow_disk_.is_slow());
  const Fitness other = FitnessOf(successor);
  if (handicap == other.handicap) {
    return absl::StrCat(
        "this node is far from the others or short of CPU time: it reaches a majority in ",
        majority_ms_, " ms, and node ", successor, " in ", other.majority_ms, " ms");
  }
  if (handicap == Handicap::kExpired) {
    return absl::StrCat("this node's certificate has expired or is revoked; node ", successor,
                        " has a valid one");
  }
  if (handicap == Handicap::kHidden) {
    return absl::StrCat("other nodes cannot reach this node's client address ",
                        context_.options.client_address, "; node ", successor, " is reachable");
  }
  if (handicap == Handicap::kFullDisk) {
    LOCKD_REACH(kHandedOverForDiskSpace);
    return absl::StrCat("this node's disk is low on space; node ", successor,
                        " has enough space to be the leader");
  }
  LOCKD_REACH(kHandedOverForSlowDisk);
  return absl::StrCat("this node's disk is slow; node ", successor, " has a faster disk");
}

}  // namespace lockd::node
