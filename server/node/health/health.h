// HealthMonitor finds the problems that make this node or its cluster unusable, or soon will, and
// adds them to status replies together with the liveness of the members.
//
// Most problems are derived from the node's state when a status is requested. The driver reports
// those that only it can see, such as an expired certificate, through reported().
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_HEALTH_H_
#define LOCKD_SERVER_NODE_HEALTH_HEALTH_H_

#include <bitset>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/health/catch_up.h"
#include "server/node/health/client_addresses.h"
#include "server/node/health/digest_monitor.h"
#include "server/node/health/follower_progress.h"
#include "server/node/health/leader_watch.h"
#include "server/node/health/member_liveness.h"
#include "server/node/health/problems.h"
#include "server/node/health/steady_problems.h"
#include "server/node/peers/peer_links.h"

namespace lockd::node {

class HealthMonitor {
 public:
  // A follower that lacks more entries than this is reported as lagging.
  static constexpr uint64_t kLagEntriesMax = 10'000;

  // All arguments must outlive this object.
  HealthMonitor(NodeContext& context, const LeaderWatch& leader_watch, PeerLinks& peer_links,
                const DigestMonitor& digests)
      : context_(context),
        peer_links_(peer_links),
        digests_(digests),
        liveness_(context, leader_watch, peer_links),
        progress_(context, leader_watch, peer_links),
        addresses_(context, peer_links) {}

  // Call regularly while this node takes part in the cluster.
  void OnTime(LocalTime now) {
    if (now >= next_sample_at_) Sample();
  }
  void OnMessage(const raft::Message& message) {
    catch_up_.OnMessage(message);
    if (const auto* reply = std::get_if<raft::SnapshotChunkReply>(&message.body)) {
      progress_.OnSnapshotReply(message.from, *reply);
    }
  }
  // Call after a probe, whose result should not wait for the next sample.
  void PublishFindings();
  [[nodiscard]] ClientAddresses& addresses() { return addresses_; }
  [[nodiscard]] Problems& reported() { return reported_; }

  // Adds the problems to `status`, and the liveness to the members that it already lists.
  void Fill(pb::StatusReply* status) const;

 private:
  static constexpr int64_t kSampleMs = 250;

  void Sample();
  void LogChanges(const Problems& problems);
  // Returns the problems that are also sampled, in order to log them or to keep them steady.
  [[nodiscard]] Problems SampledProblems() const;
  void FindSlowFailover(Problems* problems) const;
  void FindFollowerProblems(Problems* problems) const;
  void FindLeaderProblems(Problems* problems) const;
  void FindMemberProblems(Problems* problems) const;
  void FindDiskProblems(Problems* problems) const;
  // Returns, for example, "node 2 at b:7421, node 3 at c:7421", or "" if no member is down.
  [[nodiscard]] std::string DownMembers() const;

  NodeContext& context_;
  PeerLinks& peer_links_;
  const DigestMonitor& digests_;
  MemberLiveness liveness_;
  FollowerProgress progress_;
  ClientAddresses addresses_;
  CatchUp catch_up_;
  SteadyProblems steady_;
  std::bitset<kProblemKindCount> is_logged_;
  Problems reported_;
  LocalTime next_sample_at_;
  raft::Index sampled_commit_;
  LocalTime committed_at_;  // when `sampled_commit_` last changed
  // Since when this leader has had uncommitted entries without committing any.
  std::optional<LocalTime> stalled_since_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_HEALTH_H_
