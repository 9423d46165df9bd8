#include "server/node/health/follower_progress.h"

#include <optional>
#include <utility>

namespace lockd::node {

void FollowerProgress::OnSnapshotReply(NodeId from, const raft::SnapshotChunkReply& reply) {
  const auto found = followers_.find(from);
  if (found == followers_.end()) return;
  Follower& follower = found->second;
  if (std::exchange(follower.snapshot_offset, reply.next_offset) < reply.next_offset) {
    follower.since = context_.now;
  }
}

void FollowerProgress::Update() {
  const raft::Raft& raft = *context_.raft;
  if (!raft.is_leader()) {
    followers_.clear();
    return;
  }
  for (const state::Member& peer : context_.formation.peers()) {
    const NodeId id = peer.node_id;
    Follower& follower = followers_.try_emplace(id, Follower{.since = context_.now}).first->second;
    const raft::Index matched = raft.MatchIndexOf(id);
    const bool is_gone = !peer_links_.HasAnyLink(id) && !IsHeard(id);
    if (matched != follower.matched || matched >= raft.commit_index() || is_gone) {
      follower.since = context_.now;
    }
    follower.matched = matched;
  }
}

bool FollowerProgress::IsStalled(NodeId member) const {
  const auto found = followers_.find(member);
  return found != followers_.end() && IsHeard(member) &&
         context_.now >= AddMs(found->second.since, timeout_ms()) &&
         context_.raft->MatchIndexOf(member) == found->second.matched &&
         found->second.matched < context_.raft->commit_index();
}

bool FollowerProgress::IsHeard(NodeId member) const {
  const std::optional<LocalTime> heard_at = leader_watch_.HeardAt(member);
  return heard_at && context_.now < AddMs(*heard_at, timeout_ms());
}

}  // namespace lockd::node
