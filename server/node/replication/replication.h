// Node::Impl: owns the parts of a node, passes each input to the part that handles it, and calls
// the parts in the right order in each loop iteration. It also handles the events that concern many
// parts at once: applying an entry, gaining or losing leadership, and stopping.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_
#define LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_

#include <cstdint>
#include <optional>
#include <string>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "server/node/clients/access/connection_quota.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/access/policy_changes.h"
#include "server/node/clients/access/quota_gate.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/access/usage_requests.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/history/hold_monitor.h"
#include "server/node/clients/history/last_ends.h"
#include "server/node/clients/history/lock_tally.h"
#include "server/node/clients/history/watch_requests.h"
#include "server/node/clients/history/watches.h"
#include "server/node/clients/intake.h"
#include "server/node/clients/relays.h"
#include "server/node/clients/requests/answers.h"
#include "server/node/clients/requests/command_requests.h"
#include "server/node/clients/requests/freshness.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/reads.h"
#include "server/node/context.h"
#include "server/node/diagnostics.h"
#include "server/node/health/digest_monitor.h"
#include "server/node/health/health.h"
#include "server/node/health/leader_watch.h"
#include "server/node/housekeeping.h"
#include "server/node/node.h"
#include "server/node/peers/peer_links.h"
#include "server/node/peers/peers.h"
#include "server/node/replication/apply_queue.h"
#include "server/node/replication/feature_levels.h"
#include "server/node/replication/hand_over.h"
#include "server/node/replication/leader_choice.h"
#include "server/node/replication/log_writer.h"
#include "server/node/replication/member_changes.h"
#include "server/node/replication/own_job_ids.h"
#include "server/node/replication/proposer.h"
#include "server/node/replication/setting_changes.h"
#include "server/node/replication/startup.h"
#include "server/node/replication/timing.h"
#include "server/node/request_router.h"
#include "server/node/snapshots/snapshot_backup.h"
#include "server/node/snapshots/snapshots.h"
#include "server/node/status.h"
#include "server/node/types.h"

namespace lockd::node {

class Node::Impl {
 public:
  Impl(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
       RecoveredSnapshots snapshots);

  // node.h documents these functions.
  void OnClientFrame(ConnectionId connection, const FrameView& frame);
  void OnClientPartial(ConnectionId connection);
  void OnClientClosed(ConnectionId connection);
  void OnPeerFrame(PeerLinkId link, const FrameView& frame);
  void OnPeerClosed(PeerLinkId link);
  void OnPeerRefused(NodeId peer);
  void OnWriteDone(const storage::LogWriteDone& done);
  void OnReadDone(storage::LogReadDone done);
  void OnSnapshotJobDone(const storage::SnapshotJobDone& done);
  void TakeSnapshot() { snapshots_.RequestSnapshot(); }
  void OnTime(LocalTime now, WallTime wall_now);
  void OnStop();
  void TakeActions(NodeActions* actions);
  [[nodiscard]] Diagnostics insight(const Credentials& asker) const;
  [[nodiscard]] HealthMonitor& health() { return health_; }
  [[nodiscard]] int64_t suppressed_ms() const { return proposer_.suppressed_ms(); }

  // Node passes some inputs directly to these parts.
  NodeContext context;
  ClientLinks connections{context};
  Intake intake{context.budget};
  PeerLinks peer_links{context.options, context.formation, context.outbox};
  Relays relays{context, connections, peer_links};

 private:
  [[nodiscard]] raft::Raft& raft() { return *context.raft; }
  [[nodiscard]] const raft::Raft& raft() const { return *context.raft; }
  [[nodiscard]] bool participates() const {
    return startup_.is_done() && context.formation.participates();
  }

  // -- Joining and leaving the cluster --
  void OnStartupDone();
  void ReportPeerTerms();
  void BeginParticipating();
  void SuspectLeaderIfGone();
  void FinishStop();

  // -- One loop iteration --
  void DoChoresBeforePump();
  void MeasureDelays();
  void Pump();
  void CarryOut(raft::Ready ready);
  void ApplyCommitted();
  void Apply(const raft::Entry& entry);
  void RecordChanges(raft::Index index, std::string changes);
  void OnStateReplaced();
  void DoChoresAfterPump();
  void PublishProgress();
  void LogWaitingReason();
  void CheckSoleVoter();
  [[nodiscard]] LocalTime NextWakeup() const;
  [[nodiscard]] LocalTime NextChore() const;

  // -- Leadership --
  void CheckStillLeads();
  void CheckLeadership();
  void BeginLeading();
  void StopLeading();
  void FailClientRequests();

  const Timing timing_{context.options};
  Housekeeping chores_;
  OwnJobIds job_ids_;
  Membership membership_{context};
  Startup startup_{context, timing_, membership_, job_ids_};
  LogWriter log_writer_{context, peer_links, job_ids_};
  ApplyQueue apply_queue_;
  DigestMonitor digests_{context, peer_links};
  LeaderWatch leader_watch_{context};
  HealthMonitor health_{context, leader_watch_, peer_links, digests_};
  Freshness freshness_;
  KeepAliveCollector keep_alives_;
  GroupCommit group_commit_{context.options};
  Gate gate_{context, connections};
  Tenants tenants_{context, connections.journal()};
  ConnectionQuota connection_quota_{context, connections, tenants_};
  ChangeHistory history_;
  LockTally tally_;
  std::optional<HoldMonitor> hold_monitor_;
  LastEnds last_ends_{history_};
  Watches watches_{history_};
  Reads reads_{context, connections, gate_, last_ends_};
  LeaderChoice leader_choice_{context, peer_links, health_.addresses()};
  HandOver hand_over_{context, connections, peer_links.delays(), timing_, leader_choice_};
  MemberChanges member_changes_{context, connections, peer_links, hand_over_};
  FeatureLevels feature_levels_{context, connections};
  SettingChanges setting_changes_{context, connections};
  Proposer proposer_{
      context,
      log_writer_,
      {group_commit_, keep_alives_, member_changes_, feature_levels_, setting_changes_}};
  Snapshots snapshots_{context, connections, peer_links, gate_};
  Answers answers_{context, connections, tenants_};
  CommandRequests commands_{context, connections, answers_, group_commit_, keep_alives_};
  QuotaGate quota_gate_{context, connections, tenants_, connection_quota_, commands_};
  UsageRequests usage_{context, connections, gate_, tenants_, connection_quota_};
  PolicyChanges policy_changes_{context, connections, peer_links, commands_, group_commit_};
  StatusRequests status_{context, connections, feature_levels_, tally_, health_};
  WatchRequests watch_requests_{context, connections, gate_, watches_};
  RequestRouter<CommandRequests, Reads, HandOver, MemberChanges, FeatureLevels, SettingChanges,
                SnapshotBackup, StatusRequests, WatchRequests, PolicyChanges, UsageRequests>
      router_{context,         connections,     quota_gate_,      gate_,
              keep_alives_,    commands_,       reads_,           hand_over_,
              member_changes_, feature_levels_, setting_changes_, snapshots_.backup(),
              status_,         watch_requests_, policy_changes_,  usage_};

  LocalTime now_;
  LocalTime ticked_until_;      // Raft has received the ticks up to this time
  bool is_write_done_ = false;  // a write has completed since the last iteration
  bool is_cut_short_ = false;   // the last iteration ended although Raft may have had more work

  // A leader starts serving when it has applied this entry.
  std::optional<raft::Index> serve_from_;
  // Operators' actions up to this entry are not logged or audited again: this node had the entry
  // when it started, or another node led when the entry was committed.
  raft::Index audited_through_;
  bool must_fail_requests_ = false;  // leadership is lost, and clients have not been notified yet
  bool is_stop_requested_ = false;
  std::string logged_waiting_reason_;
  std::string logged_sole_voter_refusal_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_REPLICATION_H_
