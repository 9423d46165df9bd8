#include "server/node/health/member_liveness.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace lockd::node {

void MemberLiveness::Update() {
  std::vector<NodeId> silent;
  if (!context_.raft->is_leader()) {
    leading_since_.reset();
  } else {
    if (!leading_since_) leading_since_ = context_.now;
    for (const state::Member& peer : formation_.peers()) {
      if (IsSilent(peer.node_id)) silent.push_back(peer.node_id);
    }
  }
  peer_links_.SetSilentMembers(std::move(silent));
  UpdateProgress();
}

std::optional<int64_t> MemberLiveness::HeardMsAgo(NodeId member) const {
  const std::optional<LocalTime> heard_at = leader_watch_.HeardAt(member);
  if (!heard_at || context_.now >= AddMs(*heard_at, timeout_ms())) return std::nullopt;
  return (context_.now - *heard_at) / kNanosPerMilli;
}

bool MemberLiveness::IsSilent(NodeId member) const {
  const raft::Raft& raft = *context_.raft;
  if (HeardMsAgo(member)) return false;
  if (member == raft.leader_id()) return true;
  // Only a leader can expect replies. A member that follows a leader ignores requests for votes.
  return raft.is_leader() && leading_since_ && context_.now >= AddMs(*leading_since_, timeout_ms());
}

MemberLiveness::Finding MemberLiveness::Of(NodeId member) const {
  if (member == context_.options.node_id) return {pb::LIVENESS_UP, 0};
  if (!peer_links_.HasAnyLink(member) || IsSilent(member)) return {pb::LIVENESS_DOWN, 0};
  if (const std::optional<int64_t> ms = HeardMsAgo(member)) return {pb::LIVENESS_UP, *ms};
  const NodeId leader = context_.raft->leader_id();
  const std::optional<int64_t> leader_ms = HeardMsAgo(leader);
  const std::vector<NodeId>* const silent = peer_links_.SilentMembersOf(leader);
  if (!leader_ms || silent == nullptr) return {};
  const bool is_silent = std::find(silent->begin(), silent->end(), member) != silent->end();
  return {is_silent ? pb::LIVENESS_DOWN : pb::LIVENESS_UP, *leader_ms};
}

void MemberLiveness::OnSnapshotReply(NodeId from, const raft::SnapshotChunkReply& reply) {
  const auto found = followers_.find(from);
  if (found == followers_.end()) return;
  Follower& follower = found->second;
  if (std::exchange(follower.snapshot_offset, reply.next_offset) < reply.next_offset) {
    follower.since = context_.now;
  }
}

void MemberLiveness::UpdateProgress() {
  const raft::Raft& raft = *context_.raft;
  if (!raft.is_leader()) {
    followers_.clear();
    return;
  }
  for (const state::Member& peer : formation_.peers()) {
    const NodeId id = peer.node_id;
    Follower& follower = followers_.try_emplace(id, Follower{.since = context_.now}).first->second;
    const raft::Index matched = raft.MatchIndexOf(id);
    const bool is_gone = !peer_links_.HasAnyLink(id) && !IsInContact(id);
    if (matched != follower.matched || matched >= raft.commit_index() || is_gone) {
      follower.since = context_.now;
    }
    follower.matched = matched;
  }
}

bool MemberLiveness::IsStalled(NodeId member) const {
  const auto found = followers_.find(member);
  return found != followers_.end() && IsInContact(member) &&
         context_.now >= AddMs(found->second.since, stall_timeout_ms()) &&
         context_.raft->MatchIndexOf(member) == found->second.matched &&
         found->second.matched < context_.raft->commit_index();
}

bool MemberLiveness::IsInContact(NodeId member) const {
  const std::optional<LocalTime> heard_at = leader_watch_.HeardAt(member);
  return heard_at && context_.now < AddMs(*heard_at, stall_timeout_ms());
}

}  // namespace lockd::node
