// Health: the part of a node that monitors its disk, the leader, the members and the digests. It
// finds the problems that make this node or its cluster unusable, or soon will, and adds them to
// status replies together with the liveness of the members. README.md shows how to add one.
//
// Most problems are derived from the node's state when a status is requested. The driver reports
// those that only it can see, such as an expired certificate, through reported().
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_HEALTH_H_
#define LOCKD_SERVER_NODE_HEALTH_HEALTH_H_

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/health/catch_up.h"
#include "server/node/health/client_addresses.h"
#include "server/node/health/digest_monitor.h"
#include "server/node/health/disk_space.h"
#include "server/node/health/leader_watch.h"
#include "server/node/health/member_liveness.h"
#include "server/node/health/one_way_links.h"
#include "server/node/health/problems.h"
#include "server/node/health/slow_disk.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_links.h"
#include "server/node/peers/peers.h"

namespace lockd::node {

// SteadyProblems keeps the problems that compare a value with a threshold from flapping. Alerts
// need that, because they fire only if a problem lasts.
//
// A problem normally ends with its cause. If it returns within kMemoryMs, it stays until its cause
// has been absent for kHoldMs.
class SteadyProblems {
 public:
  static constexpr int64_t kMemoryMs = 30'000;
  static constexpr int64_t kHoldMs = 10'000;

  // Call several times a second.
  void Sample(LocalTime now, const Problems& problems) {
    for (size_t i = 0; i < histories_.size(); ++i) {
      History& history = histories_[i];
      const std::string& message = problems.Get(kIds[i]);
      if (!message.empty()) {
        if (!history.is_present) {
          history.has_returned =
              !history.message.empty() && now < AddMs(history.seen_at, kMemoryMs);
        }
        history.message = message;
        history.seen_at = now;
      }
      history.is_present = !message.empty();
    }
  }

  // Adds the problems that stay although their cause is absent.
  void Hold(LocalTime now, Problems* problems) const {
    for (size_t i = 0; i < histories_.size(); ++i) {
      const History& history = histories_[i];
      const bool stays = history.has_returned && now < AddMs(history.seen_at, kHoldMs);
      if (stays && problems->Get(kIds[i]).empty()) problems->Set(kIds[i], history.message);
    }
  }

 private:
  // None of these makes a node unusable, so holding them keeps no client away.
  static constexpr ProblemId kIds[] = {
      "member_lagging",       "member_stalled", "address_unreachable",
      "failover_slow",        "disk_stalled",   "disk_slow",
      "limit_reached",        "limit_near",     "connection_limit_reached",
      "connection_limit_near"};

  struct History {
    std::string message;  // the last one
    LocalTime seen_at;
    bool is_present = false;
    bool has_returned = false;
  };

  std::array<History, std::size(kIds)> histories_;
};

class Health {
 public:
  // A follower that lacks more entries than this is reported as lagging.
  static constexpr uint64_t kLagEntriesMax = 10'000;

  // Both arguments must outlive this object.
  Health(NodeContext& context, Peers& peers) : context_(context), peers_(peers) {}

  [[nodiscard]] DiskSpace& disk_space() { return disk_space_; }
  [[nodiscard]] const DiskSpace& disk_space() const { return disk_space_; }
  [[nodiscard]] SlowDisk& slow_disk() { return slow_disk_; }
  [[nodiscard]] LeaderWatch& leader_watch() { return leader_watch_; }
  [[nodiscard]] DigestMonitor& digests() { return digests_; }
  [[nodiscard]] ClientAddresses& addresses() { return addresses_; }
  [[nodiscard]] OneWayLinks& one_way_links() { return one_way_links_; }
  [[nodiscard]] Problems& reported() { return reported_; }

  // Call for each Raft message, before Raft handles it.
  void OnMessage(const raft::Message& message);
  void OnAddressProbed(NodeId member, std::string error);
  // Sets why the last attempt to take a snapshot failed, or "" if it succeeded.
  void set_snapshot_failure(std::string reason) { snapshot_failure_ = std::move(reason); }

  // -- The loop iteration --
  // Notices a write that hangs, and logs when the disk becomes slow or recovers. `in_flight_ns` is
  // the age of the oldest write in flight, or zero.
  void CheckDisk(int64_t in_flight_ns);
  // Updates what the hellos say about this node's disk.
  void PublishDiskState();
  void Housekeep();
  // A node in a cluster does housekeeping about once in a heartbeat interval anyway. That is often
  // enough for all timers of this part. One that must be more punctual returns its time here.
  [[nodiscard]] LocalTime NextWakeup(Timers /*timers*/) const { return kNeverLocal; }

  // Adds the problems to `status`, and the liveness to the members that it already lists.
  void Fill(pb::StatusReply* status) const;

 private:
  static constexpr int64_t kSampleMs = 250;

  void Sample();
  void PublishFindings();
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
  Peers& peers_;
  const Formation& formation_ = peers_.formation();
  PeerLinks& peer_links_ = peers_.links();
  DiskSpace disk_space_{context_.options.disk_reserve_bytes};
  SlowDisk slow_disk_{context_.options.slow_disk_ms};
  DigestMonitor digests_{context_, peer_links_};
  LeaderWatch leader_watch_{context_, formation_, peer_links_.delays()};
  MemberLiveness liveness_{context_, formation_, leader_watch_, peer_links_};
  OneWayLinks one_way_links_{context_, peers_, liveness_};
  ClientAddresses addresses_{context_.options, formation_, peer_links_};
  CatchUp catch_up_;
  SteadyProblems steady_;
  std::bitset<kProblemKindCount> is_logged_;
  bool is_disk_logged_as_slow_ = false;
  Problems reported_;
  std::string snapshot_failure_;
  LocalTime next_sample_at_;
  raft::Index sampled_commit_;
  LocalTime committed_at_;  // when `sampled_commit_` last changed
  // Since when this leader has had uncommitted entries without committing any.
  std::optional<LocalTime> stalled_since_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_HEALTH_H_
