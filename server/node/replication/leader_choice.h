// LeaderChoice: the rule that moves the leadership to a node that would serve clearly better.
//
// Every node reports its Fitness to its peers. A leader leaves if it is clearly worse than another
// voter. A node with a handicap also lets better nodes campaign first. docs/internals/raft.md
// explains why the leadership does not flap.
//
// Open connections survive the expiry of a certificate, but not a transfer. So a leader whose
// certificate has expired leaves only for a node that is known to have a usable one.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_LEADER_CHOICE_H_
#define LOCKD_SERVER_NODE_REPLICATION_LEADER_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/raft.pb.h"
#include "server/node/context.h"
#include "server/node/health/client_addresses.h"
#include "server/node/health/disk_space.h"
#include "server/node/health/slow_disk.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"

namespace lockd::node {

struct Fitness {
  // From best to worst. Peers cannot reach the client address of a hidden node. The certificate
  // of an expired node has expired or is revoked.
  enum class Handicap : uint8_t { kNone, kSlowDisk, kFullDisk, kHidden, kExpired };

  Handicap handicap = Handicap::kNone;
  // The usual round trip to a majority, including the event loops. Zero if it is unknown.
  int64_t majority_ms = 0;
};

class LeaderChoice {
 public:
  // All must outlive this object.
  LeaderChoice(NodeContext& context, const Formation& formation, const DiskSpace& disk_space,
               const SlowDisk& slow_disk, const PeerLinks& peer_links,
               const ClientAddresses& addresses)
      : context_(context),
        formation_(formation),
        disk_space_(disk_space),
        slow_disk_(slow_disk),
        peer_links_(peer_links),
        addresses_(addresses) {}

  // Call when an operator has asked that `node` lead `term`.
  void OnOperatorChoice(NodeId node, raft::Term term);
  // See Node::OnCertificateSeconds().
  void OnCertificateSeconds(uint32_t seconds) { certificate_seconds_ = seconds; }
  // Call when the measured delays may have changed.
  void OnMeasured();
  // Adds this node's part to a probe for `peer`.
  void Report(NodeId peer, pb::PeerProbe* probe) const;
  // Returns true once after an operator's choice. The operator may stop this node next.
  [[nodiscard]] bool TakeUrgentReport() { return std::exchange(has_urgent_report_, false); }

  // Returns true if `peer` reports that its certificate has expired or is revoked, unlike this node's.
  [[nodiscard]] bool HasWorseCertificate(NodeId peer) const {
    return CertificateSecondsOf(peer) == 0u && certificate_seconds_ != 0u;
  }
  // Returns true if other nodes should campaign before this one.
  [[nodiscard]] bool GivesWay() const;
  // Returns the best successor for a leader that has to leave, or zero if there is none.
  [[nodiscard]] NodeId BestSuccessor() const;
  // Returns the node to which this leader should transfer the leadership now, or zero.
  [[nodiscard]] NodeId BetterLeader() const;
  // Call when that transfer has begun. Logs the reason.
  void OnLeaving(NodeId successor);

 private:
  // How long a leader must have been slower. It gives the peers time to notice a common slowdown.
  static constexpr int64_t kEvidenceMs = 5'000;
  // A node that left because it was slow reports for a while the delay that it had as the leader.
  // That time grows with each departure, until the node has led for kRecoveryMs without the delay.
  static constexpr int64_t kMemoryMsMin = 40'000;
  static constexpr int64_t kMemoryMsMax = 600'000;
  static constexpr int64_t kRecoveryMs = 20'000;
  // Several times the longest loop iteration, so that the load of clients stays below it.
  static constexpr int64_t kMarginMsMin = 20;
  // A node that lacks only this many committed entries can take over at once.
  static constexpr uint64_t kCaughtUpEntries = 64;
  // Nodes that share a certificate see it expire at different times, because their clocks differ.
  static constexpr uint32_t kSuccessorSecondsMin = 60;

  // Returns nullopt for a peer that is silent or has no TLS.
  [[nodiscard]] std::optional<uint32_t> CertificateSecondsOf(NodeId peer) const;
  [[nodiscard]] bool IsClearlyWorse(const Fitness& a, const Fitness& b) const;
  [[nodiscard]] Fitness::Handicap OwnHandicap(bool has_slow_disk) const;
  [[nodiscard]] Fitness FitnessOf(NodeId peer) const;
  // Returns false if the nodes cannot test each other's client addresses, which then decide nothing.
  [[nodiscard]] bool IsAnyVoterReachable() const;
  // Returns the other voters to which clients can connect, in ascending order.
  [[nodiscard]] std::vector<NodeId> ReachableVoters() const;
  // Returns those of them that have disk space.
  [[nodiscard]] std::vector<NodeId> Candidates() const;
  [[nodiscard]] std::vector<NodeId> CandidatesBetterThan(const Fitness& own) const;
  [[nodiscard]] NodeId BestAmong(std::vector<NodeId> nodes) const;
  [[nodiscard]] bool IsSlowerThanAnother() const;
  [[nodiscard]] std::string WhyLeaving(NodeId successor) const;

  NodeContext& context_;
  const Formation& formation_;
  const DiskSpace& disk_space_;
  const SlowDisk& slow_disk_;
  const PeerLinks& peer_links_;
  const ClientAddresses& addresses_;
  std::optional<uint32_t> certificate_seconds_;  // nullopt without TLS
  int64_t majority_ms_ = 0;                      // as in Fitness
  LocalTime measured_at_;
  LocalTime followed_at_;  // the last measurement at which this node was not the leader
  int64_t evidence_ns_ =
      0;  // grows while this leader is slower than another node, and else shrinks
  int64_t remembered_ms_ = 0;
  int64_t memory_ms_ = 0;  // for how long it is reported
  LocalTime remembered_until_;
  // An operator's latest choice. If it is this node, the operator has accepted its delay of that time.
  NodeId chosen_;
  raft::Term chosen_term_;
  int64_t accepted_ms_ = 0;
  bool has_urgent_report_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_LEADER_CHOICE_H_
