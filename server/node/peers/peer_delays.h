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
      : self_(options.node_id),
        heartbeat_ms_(options.heartbeat_ms),
        election_ms_min_(options.election_ms_min),
        election_ms_max_(options.election_ms_max),
        random_(~options.seed) {}

  void OnSync(int64_t took_ns) { syncs_.Add(took_ns); }
  // The probe counts as received at the next OnTime().
  void OnProbe(NodeId from, const pb::PeerProbe& probe);
  // Returns true if probes have arrived since the last call.
  bool OnTime(LocalTime now);

  // Returns true if it is time to send probes, and schedules the next ones.
  [[nodiscard]] bool TakeDue();
  [[nodiscard]] LocalTime NextWakeup() const { return next_due_; }
  // Returns a probe with the timestamps and the sync time.
  [[nodiscard]] pb::PeerProbe ProbeFor(NodeId peer) const;

  // These return null or nullopt for a peer that is silent.
  [[nodiscard]] const pb::PeerProbe* LastProbeOf(NodeId peer) const;
  [[nodiscard]] std::optional<int64_t> RoundTripMs(NodeId node) const;
  [[nodiscard]] std::optional<int64_t> MedianRoundTripMs(NodeId node) const;
  [[nodiscard]] std::optional<int64_t> SyncMs(NodeId node) const;

  // Updates the delays of the fastest majority, which are zero while they are unknown.
  void MeasureMajority(const raft::Configuration& configuration);
  [[nodiscard]] int64_t majority_round_trip_ms() const { return majority_round_trip_ms_; }
  [[nodiscard]] int64_t majority_sync_ms() const { return majority_sync_ms_; }
  // The configured timeouts, extended for a reply that crosses the network.
  [[nodiscard]] int64_t election_ms_min() const {
    return election_ms_min_ + 2 * majority_round_trip_ms_;
  }
  [[nodiscard]] int64_t election_ms_max() const {
    return election_ms_max_ + 2 * majority_round_trip_ms_;
  }
  // The same for an exchange that also waits for disks, such as an election.
  [[nodiscard]] int64_t campaign_ms() const { return election_ms_max() + 3 * majority_sync_ms_; }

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
  const int64_t election_ms_min_;
  const int64_t election_ms_max_;
  Random random_;
  LocalTime now_;
  LocalTime next_due_;
  RecentDelays syncs_;
  std::map<NodeId, Peer> peers_;
  int64_t majority_round_trip_ms_ = 0;
  int64_t majority_sync_ms_ = 0;
};

// Returns the delay of the fastest majority, or nullopt if the delays of too few voters are known.
[[nodiscard]] std::optional<int64_t> MajorityDelayMs(
    const raft::Configuration& configuration,
    absl::FunctionRef<std::optional<int64_t>(NodeId)> delay_ms);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_PEER_DELAYS_H_
