// Replication: the part of a node that drives Raft. It recovers the replica at the start, proposes,
// writes and applies entries, and gains and loses the leadership. It calls the other four parts,
// and none of them calls it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_
#define LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <tuple>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/time.h"
#include "server/node/clients/clients.h"
#include "server/node/context.h"
#include "server/node/health/health.h"
#include "server/node/housekeeping.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/feature_levels.h"
#include "server/node/replication/hand_over.h"
#include "server/node/replication/leader_choice.h"
#include "server/node/replication/log_writer.h"
#include "server/node/replication/member_changes.h"
#include "server/node/replication/proposer.h"
#include "server/node/replication/setting_changes.h"
#include "server/node/replication/startup.h"
#include "server/node/replication/timing.h"
#include "server/node/snapshots/snapshots.h"

namespace lockd::node {

class Replication {
 public:
  // All arguments must outlive this object.
  Replication(NodeContext& context, Housekeeping& housekeeping, Peers& peers, Health& health,
              Clients& clients, Snapshots& snapshots)
      : context_(context),
        housekeeping_(housekeeping),
        peers_(peers),
        health_(health),
        clients_(clients),
        snapshots_(snapshots) {}

  // Call once, before anything else. Sets `context.raft`, and begins the recovery.
  void Start(raft::RecoveredLog log, const std::optional<raft::SnapshotId>& snapshot);

  // Returns the age of the oldest log write in flight, or zero.
  [[nodiscard]] int64_t write_age_ns() const { return log_writer_.in_flight_ns(); }
  // Returns why this leader cannot bootstrap the cluster yet, or "".
  [[nodiscard]] const std::string& obstacle() const { return proposer_.bootstrap_obstacle(); }
  [[nodiscard]] int64_t suppressed_ms() const { return proposer_.suppressed_ms(); }
  [[nodiscard]] const FeatureLevels& feature_levels() const { return feature_levels_; }
  [[nodiscard]] LeaderChoice& leader_choice() { return leader_choice_; }
  [[nodiscard]] auto handlers() {
    return std::tie(hand_over_, member_changes_, feature_levels_, setting_changes_);
  }

  // -- Inputs --
  // Call after a peer's hello. `participated` is Formation::participates() before that hello.
  void OnHello(bool participated);
  void OnMessage(raft::Message&& message);
  // Call when a link has closed or a dial was refused.
  void SuspectLeaderIfGone();
  void OnWriteDone(const storage::LogWriteDone& done);
  void OnReadDone(storage::LogReadDone done);
  // Takes a chunk of the snapshot to start from. Requires `context.is_loading`.
  void OnSnapshotRead(const storage::SnapshotJobDone& done);
  void OnStop();

  // -- The loop iteration --
  // Lets a single bootstrap member campaign when its founding delay is over.
  void FoundIfDue();
  // Advances the cluster time and Raft's ticks.
  void BeginTurn();
  // Replaces the state if a snapshot from the leader is complete.
  void InstallReceivedSnapshot();
  // Measures delays, and acts on the choice of the leader and on the members' feature levels.
  void Housekeep();
  // Applies, proposes and carries out Raft's output until Raft has nothing more to do.
  void Pump();
  // Finishes a leadership transfer, and what has waited for it.
  void EndTurn();
  [[nodiscard]] LocalTime NextWakeup(Timers timers) const;

 private:
  [[nodiscard]] raft::Raft& raft() const { return *context_.raft; }

  void OnStartupDone();
  void ReportPeerTerms();
  void BeginParticipating();
  void FinishStop();

  void MeasureDelays();
  void CarryOut(raft::Ready ready);
  [[nodiscard]] bool HasMoreToApplyThan(size_t bytes_max) const;
  void ApplyCommitted();
  void Apply(const raft::Entry& entry);

  void CheckStillLeads();
  void CheckLeadership();
  void BeginLeading();
  void StopLeading();
  void FailClientRequests();

  NodeContext& context_;
  Housekeeping& housekeeping_;
  Peers& peers_;
  Health& health_;
  Clients& clients_;
  Snapshots& snapshots_;
  const Formation& formation_ = peers_.formation();
  PeerLinks& peer_links_ = peers_.links();
  ClientLinks& connections_ = clients_.links();

  const Timing timing_{context_.options};
  LogWriter log_writer_{context_,           formation_, health_.disk_space(), health_.slow_disk(),
                        snapshots_.files(), peer_links_};
  Startup startup_{context_, timing_, peers_, snapshots_.files(), log_writer_};
  LeaderChoice leader_choice_{
      context_,    formation_,         health_.disk_space(), health_.slow_disk(),
      peer_links_, health_.addresses()};
  HandOver hand_over_{context_, connections_, peer_links_.delays(), timing_, leader_choice_};
  MemberChanges member_changes_{context_, peers_, connections_, hand_over_};
  FeatureLevels feature_levels_{context_, formation_, connections_};
  SettingChanges setting_changes_{context_, connections_};
  Proposer proposer_{context_,
                     formation_,
                     log_writer_,
                     {clients_.group_commit(), clients_.keep_alives(), member_changes_,
                      feature_levels_, setting_changes_}};

  std::deque<raft::Entry> committed_;  // and not applied yet
  // What this iteration has applied. Its limit lets a node read its sockets while it catches up.
  size_t applied_bytes_ = 0;
  LocalTime ticked_until_ = context_.now;  // Raft has received the ticks up to this time
  bool is_write_done_ = false;             // a write has completed since the last iteration
  bool is_cut_short_ = false;  // the last iteration ended although Raft may have had more work

  // A leader starts serving when it has applied this entry.
  std::optional<raft::Index> serve_from_;
  // Operators' actions up to this entry are not logged or audited again: this node had the entry
  // when it started, or another node led when the entry was committed.
  raft::Index audited_through_;
  bool must_fail_requests_ = false;  // leadership is lost, and clients have not been notified yet
  bool is_stop_requested_ = false;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_
