// PeerDelays: measures the round trip to every peer, and keeps what the peers' probes report.
//
// Each node sends each peer a probe every five to ten heartbeats. A probe echoes the timestamp of
// the last one in the other direction, so it needs no reply. Probes pass through both event loops,
// so a starved node looks far away. The intervals are random, because a node with a CPU quota runs
// in a fixed rhythm.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_PEER_DELAYS_H_
#define LOCKD_SERVER_NODE_PEERS_PEER_DELAYS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "absl/functional/function_ref.h"
#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/raft.pb.h"
#include "server/node/peers/recent_delays.h"
#include "server/node/types.h"

namespace lockd::node {

class PeerDelays {
 public:
  explicit PeerDelays(const NodeOptions& options)
      : self_(options.node_id), heartbeat_ms_(options.heartbeat_ms), random_(~options.seed) {}

  void OnSync(int64_t took_ns) { syncs_.Add(took_ns); }
  // The probe counts as received at the next OnTime().
  void OnProbe(NodeId from, const pb::PeerProbe& probe);
  // Returns true if probes have arrived since the last call.
  bool OnTime(LocalTime now);

  // Returns true if it is time to send probes, and schedules the next ones.
  [[nodiscard]] bool TakeDue();
  [[nodiscard]] LocalTime next_due() const { return next_due_; }
  // Returns a probe with the timestamps and the sync time.
  [[nodiscard]] pb::PeerProbe ProbeFor(NodeId peer) const;

  // These return null or nullopt for a peer that is silent, or too old to send probes.
  [[nodiscard]] const pb::PeerProbe* LastProbeOf(NodeId peer) const;
  [[nodiscard]] std::optional<int64_t> RoundTripMs(NodeId node) const;
  [[nodiscard]] std::optional<int64_t> MedianRoundTripMs(NodeId node) const;
  [[nodiscard]] std::optional<int64_t> SyncMs(NodeId node) const;

 private:
  static constexpr int64_t kIntervalHeartbeatsMax = 10;

  struct Peer {
    pb::PeerProbe probe;
    bool is_new = false;  // `probe` arrived after the last OnTime()
    LocalTime received_at;
    RecentDelays round_trips;
  };

  // Returns null unless the next probe of this peer is still to be expected.
  [[nodiscard]] const Peer* FindHeard(NodeId node) const;
  // The same, and the peer also hears this node.
  [[nodiscard]] const Peer* FindMeasured(NodeId node) const;

  const NodeId self_;
  const int64_t heartbeat_ms_;
  Random random_;
  LocalTime now_;
  LocalTime next_due_;
  RecentDelays syncs_;
  std::map<NodeId, Peer> peers_;
};

// Returns the delay of the fastest majority, or nullopt if the delays of too few voters are known.
[[nodiscard]] std::optional<int64_t> MajorityDelayMs(
    const raft::Configuration& configuration,
    absl::FunctionRef<std::optional<int64_t>(NodeId)> delay_ms);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_PEER_DELAYS_H_
