// Proposer: decides what a leader appends to the log next, stamps it with the cluster time, and
// remembers which requests wait for it.
//
// ProposalPace decides when the next entry may be formed. In order of priority, Proposer proposes:
//
//   1. the Bootstrap or Refound command, if the cluster has no id yet, or the lowest feature level
//      at which this node serves, if the stored data is below it;
//   2. a change of the members, a member's registration, or a higher feature level;
//   3. a change of the settings;
//   4. keep-alives and clients' commands, or an empty entry that only advances the time.
//
// In each loop iteration, call BeginTurn(), then Propose() as often as needed, then EndTurn().
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_PROPOSER_H_
#define LOCKD_SERVER_NODE_REPLICATION_PROPOSER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/node/replication/cluster_clock.h"
#include "server/node/replication/feature_levels.h"
#include "server/node/replication/log_writer.h"
#include "server/node/replication/member_changes.h"
#include "server/node/replication/setting_changes.h"
#include "server/state/types.h"

namespace lockd::node {

class Proposer {
 public:
  // The units in which commands wait to be proposed.
  struct Sources {
    GroupCommit& commands;
    KeepAliveCollector& keep_alives;
    MemberChanges& member_changes;
    FeatureLevels& feature_levels;
    SettingChanges& setting_changes;
  };

  // All references must outlive this object.
  Proposer(NodeContext& context, const Formation& formation, const LogWriter& log_writer,
           const Sources& sources)
      : context_(context),
        formation_(formation),
        log_writer_(log_writer),
        sources_(sources),
        clock_(context.options.suppress_ms, context.options.turn_advance_ms_max) {}

  void OnElected();
  void OnDeposed() { bootstrap_obstacle_.clear(); }

  // Requires that `context.now` is up to date.
  void BeginTurn(WallTime wall_now);
  // Makes Propose() check for a change of the members, a registration or a higher feature level.
  // Call in each iteration that does housekeeping (housekeeping.h). If the leader cannot propose in
  // that iteration, the check stays due until it can.
  void ScheduleMemberCheck() { is_member_check_due_ = true; }
  // Proposes one entry, if this node leads and one is due. `has_housekeeping` is true in an
  // iteration that does housekeeping.
  void Propose(bool has_housekeeping);
  void EndTurn();
  // Call when an applied entry has granted a lock to a waiter.
  void OnLockHandedOver();

  // Call for each entry that is about to be applied. Returns the requests that wait for the results
  // of its commands, or an empty vector if this node did not propose the entry. Adds the waiters of
  // entries that another leader overwrote to `superseded`.
  [[nodiscard]] std::vector<Waiter> TakeWaiters(const raft::Entry& entry,
                                                std::vector<Waiter>* superseded);
  // Returns the waiters of all entries that are proposed but not applied.
  [[nodiscard]] std::vector<Waiter> TakeAllWaiters() { return pending_.TakeAll(); }

  // Returns when the next loop iteration is needed, or kNeverLocal.
  [[nodiscard]] LocalTime NextWakeup() const;
  // A restored cluster cannot start until the leader's wall clock is later than the time encoded in
  // the backup's newest token. Returns a message for the operator during that wait, or else "".
  [[nodiscard]] const std::string& bootstrap_obstacle() const { return bootstrap_obstacle_; }
  [[nodiscard]] int64_t suppressed_ms() const { return clock_.suppressed_ms(); }

 private:
  [[nodiscard]] raft::Raft& raft() const { return *context_.raft; }
  [[nodiscard]] bool is_transferring() const { return !raft().transfer_target().is_zero(); }

  [[nodiscard]] bool HasAppliedWholeLog() const;
  void ProposeMinLevel();
  void ProposeBootstrap();
  void ProposeRestore(state::Bootstrap founding);
  // These two return whether they proposed an entry.
  [[nodiscard]] bool ProposeMembers();
  [[nodiscard]] bool ProposeSettings();
  void ProposeCommand(const state::Command& command, Waiter waiter = Nobody{});
  void ProposeEntry(GroupCommit::Draft draft);

  [[nodiscard]] LocalTime NextAllowedEntry() const;
  [[nodiscard]] LocalTime CommandsDueAt() const;
  [[nodiscard]] bool IsTimeEntryDue() const;
  [[nodiscard]] LocalTime NextTimeEntry() const;
  [[nodiscard]] LocalTime NextServingWakeup() const;

  NodeContext& context_;
  const Formation& formation_;
  const LogWriter& log_writer_;
  const Sources sources_;
  ClusterClock clock_;
  PendingRequests pending_;
  WallTime wall_now_;
  LocalTime proposed_at_;  // of the last entry, or of the election
  LocalTime expects_release_until_;
  bool is_member_check_due_ = true;
  std::string bootstrap_obstacle_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_PROPOSER_H_
