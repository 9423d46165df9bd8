// Node::Impl: what node.h promises, made of the parts beside it.
//
// node_impl.cc has the start, the inputs and the turn; node_leader.cc what only a leader does;
// node_members.cc how state, log and links come to have the same members; node_snapshots.cc how a
// snapshot becomes the state, and who works on them when; node_digests.cc what it does when
// replicas differ.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_NODE_IMPL_H_
#define LOCKD_SERVER_NODE_NODE_IMPL_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "consensus/raft/raft.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "server/node/access/gate.h"
#include "server/node/access/policy_changes.h"
#include "server/node/chores.h"
#include "server/node/cluster_clock.h"
#include "server/node/context.h"
#include "server/node/group_commit.h"
#include "server/node/insight.h"
#include "server/node/leader_watch.h"
#include "server/node/members/feature_levels.h"
#include "server/node/members/founding_search.h"
#include "server/node/members/hand_over.h"
#include "server/node/members/member_changes.h"
#include "server/node/node.h"
#include "server/node/peers/digest_watch.h"
#include "server/node/peers/digest_wire.h"
#include "server/node/peers/peer_links.h"
#include "server/node/request_router.h"
#include "server/node/requests/answers.h"
#include "server/node/requests/client_links.h"
#include "server/node/requests/command_requests.h"
#include "server/node/requests/freshness.h"
#include "server/node/requests/keep_alive_collector.h"
#include "server/node/requests/pending_requests.h"
#include "server/node/requests/reads.h"
#include "server/node/requests/relays.h"
#include "server/node/requests/setting_changes.h"
#include "server/node/requests/status.h"
#include "server/node/snapshots/snapshot_backup.h"
#include "server/node/snapshots/snapshot_load.h"
#include "server/node/snapshots/snapshot_receiver.h"
#include "server/node/snapshots/snapshot_sender.h"
#include "server/node/snapshots/snapshot_taker.h"
#include "server/node/timing.h"
#include "server/node/types.h"
#include "server/node/watches/watch_requests.h"
#include "server/node/watches/watches.h"
#include "server/state/types.h"

namespace lockd::node {

class Node::Impl {
 public:
  Impl(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
       RecoveredSnapshots snapshots);

  void OnClientFrame(ConnectionId connection, const FrameView& frame);
  void OnPeerFrame(PeerLinkId link, const FrameView& frame);
  void OnPeerClosed(PeerLinkId link);
  void OnPeerRefused(NodeId peer);
  void OnWriteDone(const storage::LogWriteDone& done);
  void OnReadDone(storage::LogReadDone done);
  void OnSnapshotJobDone(const storage::SnapshotJobDone& done);
  void TakeSnapshot() { taker_.Ask(); }
  void OnTime(LocalTime now, WallTime wall_now);
  void OnStop();
  void TakeActions(NodeActions* actions);
  [[nodiscard]] Insight insight(const Credentials& asker) const;

  NodeContext context;
  ClientLinks connections{context};
  Relays relays{context, connections};
  PeerLinks peer_links{context.options, context.formation, context.outbox};
  [[nodiscard]] int64_t suppressed_ms() const { return clock_.suppressed_ms(); }

 private:
  struct Write {
    uint64_t id = 0;
    std::vector<raft::Message> messages_once_durable;
  };

  [[nodiscard]] raft::Raft& raft() { return *context.raft; }
  [[nodiscard]] const raft::Raft& raft() const { return *context.raft; }
  [[nodiscard]] bool takes_part() const {
    return is_recovered() && context.formation.participates();
  }
  [[nodiscard]] bool leads() const { return !led_term_.is_zero(); }

  // -- start --
  // The state, then the membership: until both are known, the node takes part in nothing.
  [[nodiscard]] bool is_recovered() const { return !recovered_.has_value(); }
  void MakeRaft(raft::RecoveredLog recovered);
  void MakeIdleRaft();
  void SearchFounding();
  void FinishRecovery();
  void HearTerms();
  void Participate();

  // -- snapshots --
  void OnLoadJobDone(const storage::SnapshotJobDone& done);
  void CarryOutSnapshots(raft::Ready& ready);
  void InstallReceived();
  // The database is another one, after this entry.
  void RecordChangesAfter(raft::Index applied);
  void RunSnapshots();

  // -- the digest watch --
  void OnDigestMessage(const DigestMessage& message);
  void WatchDigests();
  void StopForDigest(const DigestPoint& majority, const state::Digest& own);

  // -- a turn --
  void Pump();
  void DoChoresBeforePump();
  void DoChoresAfterPump();
  void CheckStillLeads();
  void CheckLeadership();
  void BeginLeading();
  void StopLeading();
  void TellClients();
  void FinishStop();
  void CheckLeaderIsThere();
  void CarryOut(raft::Ready ready);
  void StartWrite(raft::WriteRequest write);
  void SaveClusterId();
  [[nodiscard]] bool SendsBeforeApplying() const;
  void ApplyCommitted();
  [[nodiscard]] bool HasTimeToApply(const raft::Entry& next) const;
  void Apply(const raft::Entry& entry);
  void Propose();
  void ProposeBootstrap();
  void ProposeRefound(state::Bootstrap founding);
  // True: an entry was proposed.
  [[nodiscard]] bool ProposeSettings();
  [[nodiscard]] bool IsTimeEntryDue() const;
  [[nodiscard]] LocalTime NextTimeEntry() const;
  void ProposeEntry(GroupCommit::Draft draft);
  [[nodiscard]] LocalTime NextWakeup() const;
  [[nodiscard]] LocalTime NextChore() const;
  [[nodiscard]] LocalTime NextLeaderWakeup() const;
  void NoteWaiting();
  void SayProgress();

  // -- members --
  void AdoptMembership();
  // False: this node is none of the members, and ends.
  [[nodiscard]] bool TakeOverMembers();
  void LeaveIfRemoved();
  void LeaveIfTooOld();
  void FollowConfigurations();
  void LookForMoves(const raft::RecoveredLog& recovered);
  // True: an entry was proposed.
  [[nodiscard]] bool ProposeMembers();

  const Timing timing_{context.options};
  ClusterClock clock_{context.options.suppress_ms, context.options.turn_advance_ms_max};
  KeepAliveCollector keep_alives_{context.options.keep_alive_pause_ms};
  GroupCommit group_commit_{context.options};
  PendingRequests pending_;
  Freshness freshness_;
  Gate gate_{context, connections};
  Watches watches_;
  Reads reads_{context, connections, gate_, watches_};
  HandOver hand_over_{context, connections, peer_links};
  MemberChanges member_changes_{context, connections, hand_over_};
  FeatureLevels feature_levels_{context, connections};
  SettingChanges setting_changes_{context, connections};
  SnapshotTaker taker_{context};
  SnapshotBackup backup_{context, connections, gate_, taker_};
  Answers answers_{context, connections};
  CommandRequests commands_{context, connections, answers_, group_commit_, keep_alives_};
  PolicyChanges policy_changes_{context, connections, peer_links, commands_, group_commit_};
  StatusRequests status_{context, connections, feature_levels_};
  WatchRequests watch_requests_{context, connections, gate_, watches_};
  RequestRouter<CommandRequests, Reads, HandOver, MemberChanges, FeatureLevels, SettingChanges,
                SnapshotBackup, StatusRequests, WatchRequests, PolicyChanges>
      router_{context, connections, gate_,           keep_alives_,    commands_,
              reads_,  hand_over_,  member_changes_, feature_levels_, setting_changes_,
              backup_, status_,     watch_requests_, policy_changes_};

  // The state is loaded from its snapshot, if there is one, and has the membership; else that is
  // looked for in the log.
  std::optional<SnapshotLoad> load_;
  FoundingSearch founding_search_;
  std::optional<raft::RecoveredLog> recovered_;  // until then

  SnapshotSender sender_{context};
  SnapshotReceiver receiver_{context};
  DigestWatch digest_watch_{context.options.node_id};
  LeaderWatch leader_watch_{context};

  LocalTime now_;
  WallTime wall_now_;
  LocalTime ticked_;  // up to here, time has been given to the core

  raft::Term led_term_;                    // the term in which this node leads; zero: none
  std::optional<raft::Index> serve_from_;  // serves once this is applied
  // What operators did up to here stands in some node's log for people already: this node had it
  // when it started, or another one led when it was committed.
  raft::Index told_through_;
  bool owes_clients_ = false;  // leads no more, and clients have not been told yet
  bool stop_is_asked_ = false;
  LocalTime proposed_at_;  // when an entry was last proposed

  Chores chores_;
  bool looks_at_members_ = true;  // a chore that waits until an entry can be proposed

  std::deque<Write> writes_;    // under way, in order
  bool is_write_done_ = false;  // since the last turn
  uint64_t own_jobs_ = 0;
  ClusterId saved_cluster_id_;  // in the directory, or on its way there
  std::deque<raft::Entry> to_apply_;
  size_t applied_bytes_ = 0;   // in this turn, and what counts as such
  bool is_cut_short_ = false;  // the core has, or may have, more than this turn was to do
  std::vector<state::Member> adopted_members_;
  // Why this node leaves in the next turn: what it still has to say goes out in this one.
  std::optional<std::string> leaving_;
  std::string noted_;
  std::string founding_waits_for_;  // empty: for nothing
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_NODE_IMPL_H_
