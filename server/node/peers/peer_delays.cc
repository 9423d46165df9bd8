#include "server/node/peers/peer_delays.h"

#include <algorithm>
#include <utility>

#include "consensus/raft/quorum.h"

namespace lockd::node {

void PeerDelays::OnProbe(NodeId from, const pb::PeerProbe& probe) {
  Peer& peer = peers_[from];
  peer.probe = probe;
  peer.is_new = true;
}

bool PeerDelays::OnTime(LocalTime now) {
  now_ = now;
  bool has_new = false;
  for (auto& [id, peer] : peers_) {
    if (!std::exchange(peer.is_new, false)) continue;
    has_new = true;
    peer.received_at = now;
    if (peer.probe.echo_ns() == 0) continue;
    // The subtraction is unsigned, because a peer can send any number.
    peer.round_trips.Add(
        static_cast<int64_t>(static_cast<uint64_t>(now.value()) - peer.probe.echo_ns()));
  }
  return has_new;
}

bool PeerDelays::TakeDue() {
  if (now_ < next_due_) return false;
  const auto longest_ms = static_cast<uint64_t>(kIntervalHeartbeatsMax * heartbeat_ms_);
  next_due_ = AddMs(now_, static_cast<int64_t>(random_.Between(longest_ms / 2, longest_ms)));
  return true;
}

pb::PeerProbe PeerDelays::ProbeFor(NodeId peer) const {
  pb::PeerProbe probe;
  probe.set_sent_ns(static_cast<uint64_t>(now_.value()));
  if (const Peer* heard = FindHeard(peer)) {
    probe.set_echo_ns(heard->probe.sent_ns() + static_cast<uint64_t>(now_ - heard->received_at));
  }
  probe.set_sync_ms(static_cast<uint32_t>(syncs_.lasting_ms()));
  probe.set_heartbeat_ms(static_cast<uint32_t>(heartbeat_ms_));
  return probe;
}

const PeerDelays::Peer* PeerDelays::FindHeard(NodeId node) const {
  const auto found = peers_.find(node);
  if (found == peers_.end()) return nullptr;
  const Peer& peer = found->second;
  const int64_t silence_ms =
      (kIntervalHeartbeatsMax + 2) * peer.probe.heartbeat_ms() + 2 * peer.round_trips.lasting_ms();
  return now_ <= AddMs(peer.received_at, silence_ms) ? &peer : nullptr;
}

const PeerDelays::Peer* PeerDelays::FindMeasured(NodeId node) const {
  const Peer* peer = FindHeard(node);
  return peer != nullptr && peer->probe.echo_ns() != 0 ? peer : nullptr;
}

const pb::PeerProbe* PeerDelays::LastProbeOf(NodeId peer) const {
  const Peer* heard = FindHeard(peer);
  return heard == nullptr ? nullptr : &heard->probe;
}

std::optional<int64_t> PeerDelays::RoundTripMs(NodeId node) const {
  if (node == self_) return 0;
  const Peer* peer = FindMeasured(node);
  if (peer == nullptr) return std::nullopt;
  return peer->round_trips.lasting_ms();
}

std::optional<int64_t> PeerDelays::MedianRoundTripMs(NodeId node) const {
  if (node == self_) return 0;
  const Peer* peer = FindMeasured(node);
  if (peer == nullptr) return std::nullopt;
  return peer->round_trips.MedianMs();
}

std::optional<int64_t> PeerDelays::SyncMs(NodeId node) const {
  if (node == self_) return syncs_.lasting_ms();
  const pb::PeerProbe* probe = LastProbeOf(node);
  if (probe == nullptr) return std::nullopt;
  return std::min<int64_t>(probe->sync_ms(), RecentDelays::kMsMax);
}

void PeerDelays::MeasureMajority(const raft::Configuration& configuration) {
  const auto round_trip = [this](NodeId id) { return RoundTripMs(id); };
  const auto sync = [this](NodeId id) { return SyncMs(id); };
  majority_round_trip_ms_ = MajorityDelayMs(configuration, round_trip).value_or(0);
  majority_sync_ms_ = MajorityDelayMs(configuration, sync).value_or(0);
}

std::optional<int64_t> MajorityDelayMs(const raft::Configuration& configuration,
                                       absl::FunctionRef<std::optional<int64_t>(NodeId)> delay_ms) {
  // ReachedByMajority() prefers high numbers, and returns zero if there are no voters.
  const uint64_t inverted = raft::ReachedByMajority(configuration, [delay_ms](NodeId node) {
    return static_cast<uint64_t>(INT64_MAX - delay_ms(node).value_or(INT64_MAX));
  });
  if (inverted == 0) return std::nullopt;
  return INT64_MAX - static_cast<int64_t>(inverted);
}

}  // namespace lockd::node
