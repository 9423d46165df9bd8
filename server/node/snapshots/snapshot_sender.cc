#include "server/node/snapshots/snapshot_sender.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/base/reach.h"

namespace lockd::node {

void SnapshotSender::OnReply(NodeId from, const raft::SnapshotChunkReply& reply) {
  const auto place = transfers_.find(from);
  if (place == transfers_.end() || place->second.snapshot != reply.snapshot) return;
  Transfer& transfer = place->second;
  if (!transfer.is_met) {
    transfer.is_met = true;
    transfer.next_offset = reply.next_offset;
  } else if (reply.next_offset <= transfer.acknowledged) {
    return;  // A late reply, or a loss. In the second case, silence follows.
  } else if (reply.next_offset > transfer.next_offset) {  // Pieces from before a question arrived.
    transfer.next_offset = reply.next_offset;
    transfer.read = 0;
  }
  transfer.acknowledged = reply.next_offset;
  transfer.window.OnAcknowledged(reply.next_offset, context_.now);
  transfer.ask_at = context_.now + AnswerNs(from);
}

bool SnapshotSender::OnJobDone(const storage::SnapshotJobDone& done) {
  const auto place = std::find_if(transfers_.begin(), transfers_.end(),
                                  [&](const auto& each) { return each.second.read == done.id; });
  if (place == transfers_.end()) return false;
  auto& [to, transfer] = *place;
  if (!done.status.ok() || done.bytes.empty()) {
    files_.OnUnreadable(transfer.snapshot, done.status);
    transfers_.erase(place);
    return true;
  }
  transfer.read = 0;
  LOCKD_REACH(kSnapshotPieceSent);
  context_.raft->SendSnapshotChunk(
      to, {.snapshot = transfer.snapshot, .offset = transfer.next_offset, .bytes = done.bytes});
  transfer.next_offset += done.bytes.size();
  if (transfer.window.empty()) transfer.ask_at = context_.now + AnswerNs(to);
  transfer.window.OnSent(transfer.next_offset, context_.now);
  return true;
}

void SnapshotSender::OnTime(LocalTime now) {
  FollowTargets();
  ProtectWhatIsNeeded();
  for (auto& [to, transfer] : transfers_) GoOn(to, transfer, now);
}

void SnapshotSender::FollowTargets() {
  const std::vector<NodeId> targets = context_.raft->SnapshotTargets();
  std::erase_if(transfers_, [&](const auto& each) {
    const bool has_ended = !std::binary_search(targets.begin(), targets.end(), each.first);
    if (has_ended) catching_up_.insert(each.first);
    return has_ended;
  });
  needs_snapshot_ = false;
  for (const NodeId target : targets) {
    const auto place = transfers_.find(target);
    if (place != transfers_.end() && StaysWithItsSnapshot(target, place->second)) continue;
    const std::optional<raft::SnapshotId> newest = files_.Newest(context_.raft->first_index());
    if (!newest) {
      needs_snapshot_ = true;
      transfers_.erase(target);
    } else if (place == transfers_.end() || place->second.snapshot != *newest) {
      transfers_[target] = Transfer();
      transfers_[target].snapshot = *newest;
    }
  }
}

// A follower that is away and has nothing yet is offered the newest snapshot, and so holds nothing
// back.
bool SnapshotSender::StaysWithItsSnapshot(NodeId to, const Transfer& transfer) const {
  return (transfer.acknowledged > 0 || context_.raft->HasHeardOf(to)) &&
         files_.IsKept(transfer.snapshot) &&
         transfer.snapshot.base.index + 1 >= context_.raft->first_index();
}

void SnapshotSender::ProtectWhatIsNeeded() {
  const raft::Raft& raft = *context_.raft;
  // The match index is zero if the member was removed, or this node no longer leads.
  std::erase_if(catching_up_, [&](NodeId member) {
    const raft::Index match = raft.MatchIndexOf(member);
    return match + 1 < raft.first_index() || match >= files_.newest_index();
  });
  files_.being_sent.clear();
  files_.needed_after.reset();
  if (disk_space_.is_low()) {
    // A node that refuses clients writes too little to reach its next snapshot, so it makes up for
    // a postponed compaction now.
    const std::vector<raft::SnapshotId>& kept = files_.kept();
    if (kept.size() > 1 && kept[kept.size() - 2].base.index >= raft.first_index()) {
      files_.OnFinished(kept, *context_.raft);
    }
    return;
  }
  if (!MayLogGrow()) return;
  const auto need = [this](raft::Index after) {
    files_.needed_after = std::min(after, files_.needed_after.value_or(after));
  };
  for (const NodeId member : catching_up_) need(raft.MatchIndexOf(member));
  for (const auto& [to, transfer] : transfers_) {
    files_.being_sent.push_back(transfer.snapshot);
    need(transfer.snapshot.base.index);
  }
}

// The next chance to compact comes with the next snapshot. The disk must have ample room until
// then, because without its reserve the leader would refuse clients.
bool SnapshotSender::MayLogGrow() const {
  const uint64_t grown = files_.uncompacted_disk_bytes;
  return grown < context_.options.catch_up_log_bytes_max &&
         disk_space_.free_bytes().value_or(UINT64_MAX) >
             context_.options.disk_reserve_bytes + 2 * grown;
}

void SnapshotSender::GoOn(NodeId to, Transfer& transfer, LocalTime now) {
  if (transfer.read != 0) return;
  if (transfer.awaits_reply() && now >= transfer.ask_at) {
    transfer.is_met = false;
    transfer.window = SnapshotWindow();
    transfer.ask_at = now + AnswerNs(to);
    context_.raft->SendSnapshotChunk(
        to, {.snapshot = transfer.snapshot, .offset = transfer.acknowledged, .bytes = {}});
  }
  if (!transfer.can_send() || !pace_.IsDue(now)) return;
  const size_t bytes_max = std::min(kPieceBytes, context_.options.snapshot_piece_bytes_max);
  const auto bytes = static_cast<size_t>(
      std::min<uint64_t>(transfer.snapshot.bytes - transfer.next_offset, bytes_max));
  pace_.Spent(bytes, now);
  transfer.read = files_.Start(storage::SnapshotRead{
      .id = 0, .snapshot = transfer.snapshot, .offset = transfer.next_offset, .bytes_max = bytes});
}

// A follower writes each piece before it answers, and reads all of them again before it installs.
int64_t SnapshotSender::AnswerNs(NodeId from) const {
  const int64_t round_trip_ms = peer_links_.delays().RoundTripMs(from).value_or(0);
  return (peer_links_.delays().election_ms_max() + 2 * round_trip_ms) * kNanosPerMilli;
}

LocalTime SnapshotSender::NextWakeup() const {
  LocalTime next = kNeverLocal;
  for (const auto& [to, transfer] : transfers_) {
    if (transfer.read != 0) continue;
    if (transfer.awaits_reply()) next = std::min(next, transfer.ask_at);
    if (transfer.can_send()) next = std::min(next, pace_.NextWakeup());
  }
  return next;
}

}  // namespace lockd::node
