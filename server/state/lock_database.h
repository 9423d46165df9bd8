// LockDatabase: the replicated state machine. It holds the sessions, locks, waiters and deadlines,
// and the metadata of the cluster.
//
// Apply is the only way to change the state. It is deterministic: the same entries in the same
// order give the same results, events and digest on every replica, regardless of hash seeds, clocks
// and builds. It cannot fail, because every replica refuses an invalid command in the same way.
// Each entry goes through these steps (docs/internals/state.md has the complete rules):
//
//   1. The time advances to that of the entry. From now on, everything whose deadline has come is
//      dead, whether or not it has been cleaned up.
//   2. Grants that exceeded the previous entry's budget are made.
//   3. Dead sessions, holds and waiters are cleaned up in (deadline, id) order.
//   4. The commands are applied in order. Each one frees locks first, and then hands them over.
//   5. Holds that block a waiter and asked for a notice are marked as wanted.
//
// The work besides the commands is limited by Settings::cleanup_holds_max. If some is left,
// HasBacklog() returns true, and the leader appends empty entries until it is done.
//
// This class orders the steps and serves reads. The data is in server/state/tables, and the rules
// are in server/state/apply.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_LOCK_DATABASE_H_
#define LOCKD_SERVER_STATE_LOCK_DATABASE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "server/state/apply/absences.h"
#include "server/state/apply/apply_context.h"
#include "server/state/apply/contention_notices.h"
#include "server/state/apply/granter.h"
#include "server/state/apply/holds.h"
#include "server/state/apply/lock_commands.h"
#include "server/state/apply/releaser.h"
#include "server/state/apply/session_lifecycle.h"
#include "server/state/apply/waiters.h"
#include "server/state/command.h"
#include "server/state/tables/tables.h"
#include "server/state/types.h"

namespace lockd::state {

class LockDatabase {
 public:
  // `hash_key` should be a secret of the node; it decides nothing that anybody can see.
  // `numbers_drawn` is where the counter of ids and tokens stands at the log's base: alike on all
  // replicas.
  explicit LockDatabase(const HashKey& hash_key = {}, uint64_t numbers_drawn = 0);
  ~LockDatabase();
  LockDatabase(const LockDatabase&) = delete;
  LockDatabase& operator=(const LockDatabase&) = delete;

  // Applies one log entry. `time` never decreases. `payload` is empty for a no-op (which only moves
  // time). Ends the process on a payload that this build does not understand: it must not be
  // skipped, and a newer build can go on from the same log.
  ApplyResult Apply(ClusterTime time, absl::string_view payload);

  // From the next entry on, ApplyResult::changes tells what has happened to locks; or does not.
  void set_records_changes(bool records) { records_changes_ = records; }

  // -- reads: of the state as applied, any replica, any time --
  // GetLock returns the holds of a name, oldest first. Dead holds appear as held, because they
  // still block the name. Reserved and delayed holds appear in those states, and a reserved one has
  // no token. A name without holds is free, and all fields except `previous` and `waiters` are
  // empty. In each hold:
  //
  //   value            appears at the last of the hold's names
  //   owner_id         of a hold that was delayed below feature level 7, appears only for as long
  //                    as its session is remembered
  //   granted_wall     is the wall time of the entry that granted or reserved the name
  //   expiration_wall  is the last applied wall time plus the cluster time that remains until the
  //                    earlier of the hold's and its session's deadline, or until a delay ends
  //
  // GetQueue returns a waiting conversion first, then the waiters by position. `waiting_ms` is the
  // time spent in this queue, or 0 for a request that joined it below feature level 2.
  //
  // ListSessions, SessionIsLive and SessionGraceMs see only live sessions. A session's `holds`
  // counts its held and reserved names. SessionHasEnded sees dead and ended sessions until they are
  // forgotten.
  [[nodiscard]] ClusterTime time() const { return tables_.time; }
  [[nodiscard]] WallTime wall_time() const { return tables_.wall_time; }
  [[nodiscard]] LockView GetLock(absl::string_view name, size_t holds_max = kHoldsShownMax) const;
  // A page of the locks with this prefix that have holds or waiters, each with its oldest hold:
  // at most `count_max`, from `cursor` (0: the start).
  // Returns the next cursor, 0 at the end. Order is unspecified; a lock held during the whole
  // listing is seen exactly once. One call looks at a bounded number of records, so a page may be
  // empty and not the last. With `rights`, what they do not allow to read is passed over like any
  // name with another prefix: not even the cursor tells of it. With `scan_budget`, the call
  // examines at most that many records, and subtracts the number that it examined.
  // If the caller may read the whole prefix, an index passes over the names in other folders.
  // `only_closed` lists only the locks whose oldest hold is closed.
  uint64_t ListLocks(absl::string_view prefix, uint64_t cursor, size_t count_max,
                     std::vector<LockView>* locks, const Rights* rights = nullptr,
                     size_t* scan_budget = nullptr, bool only_closed = false) const;
  // Like ListLocks, but returns one view for each hold. The holds of a lock are
  // neither adjacent nor ordered. If `is_whole_name`, `prefix` is the name of one lock.
  uint64_t ListHolds(absl::string_view prefix, bool is_whole_name, uint64_t cursor,
                     size_t count_max, std::vector<LockView>* holds, const Rights& rights,
                     size_t* scan_budget) const;
  // The first of those that wait for this lock, in order.
  [[nodiscard]] std::vector<WaiterView> GetQueue(absl::string_view name, size_t count_max) const;
  uint64_t ListSessions(uint64_t cursor, size_t count_max, std::vector<SessionView>* sessions,
                        size_t* scan_budget = nullptr) const;
  [[nodiscard]] bool SessionIsLive(SessionId session) const;
  // Over, and kept for a while: what became of its requests can still be found out.
  [[nodiscard]] bool SessionHasEnded(SessionId session) const;
  // Returns true if an open with this nonce would find a session.
  [[nodiscard]] bool HasSessionWith(absl::string_view nonce) const;
  // Returns what an OpenAndAcquire has to carry, or 0 below feature level 5.
  [[nodiscard]] uint64_t open_index() const {
    return feature_level() >= 5 ? 1 + tables_.unanswered_opens : 0;
  }
  // Who has opened it; empty: anonymous, or no session.
  [[nodiscard]] absl::string_view PrincipalOf(SessionId session) const;
  // For these, an empty `principal` is the anonymous one. UsageOf and QuotaOf are one look-up each.
  // ValueOfLimit returns the current value of a setting, or of that principal's quota.
  [[nodiscard]] Usage UsageOf(const std::string& principal) const;
  [[nodiscard]] QuotaLimits QuotaOf(absl::string_view principal) const;
  [[nodiscard]] uint64_t ValueOfLimit(LimitKind limit, absl::string_view principal) const;
  // Returns the principals that use anything, in order of their names.
  [[nodiscard]] const Accounts& accounts() const { return tables_.sessions.accounts(); }
  // Whether this mutation has taken effect: a repeat only gets the reply.
  [[nodiscard]] bool HasReply(SessionId session, Sequence sequence) const;
  // The session's disconnect grace; 0: none, or no live session.
  [[nodiscard]] int64_t SessionGraceMs(SessionId session) const;
  // Return the units of clean-up that ending a session, or one of its acquires, would now cost one
  // entry. Return 0 if it does not exist.
  [[nodiscard]] uint64_t UnitsOfEnding(SessionId session) const;
  [[nodiscard]] uint64_t UnitsOfEnding(SessionId session, Sequence acquire) const;
  // Returns false if ending any acquire costs only one unit.
  [[nodiscard]] bool has_large_records() const {
    return tables_.locks.part_count() > 0 || tables_.locks.bulk() > 0;
  }
  // Return the number of outcomes and of marked holds that the reply to an attach reports.
  [[nodiscard]] size_t OutcomeCount(SessionId session) const;
  [[nodiscard]] size_t MarkCount(SessionId session) const;
  // The acquire that this name is held under, with this token; zero: there is none.
  [[nodiscard]] Sequence AcquireOf(absl::string_view name, FencingToken token) const;
  // Its acquires up to this one whose outcomes wait to be acknowledged singly: the first of them,
  // at most as many as a command can acknowledge.
  [[nodiscard]] std::vector<Sequence> OutcomesThrough(SessionId session, Sequence through) const;
  // Names, as the limits count them: including what is dead and not cleaned up.
  [[nodiscard]] uint64_t session_count() const { return tables_.sessions.live_count(); }
  [[nodiscard]] uint64_t lock_count() const { return tables_.locks.hold_count(); }
  // Unlike lock_count(), this counts a shared name once, and no delayed or reserved one. It visits every hold.
  [[nodiscard]] uint64_t CountHeldLocks() const;
  [[nodiscard]] uint64_t waiter_count() const { return tables_.locks.waiting_names(); }

  // What a session's owner has to know of its holds, ascending: acquires that an operator has
  // ended, until it confirms that; and the first of those that somebody waits for.
  [[nodiscard]] std::vector<Sequence> RevokedAcquires(SessionId session) const;
  [[nodiscard]] std::vector<Sequence> WantedAcquires(SessionId session, size_t count_max) const;

  // -- for the leader --
  // The earliest armed deadline (session, wait, hold, kept ended session, RestoreDelay),
  // kNeverCluster when none: while one is armed the leader keeps appending time entries.
  [[nodiscard]] ClusterTime NextDeadline() const;
  // Whether dead things are left to clean up after the last Apply.
  [[nodiscard]] bool HasBacklog() const;

  // -- the cluster's own record --
  // Returns zero before Bootstrap.
  [[nodiscard]] ClusterId cluster_id() const { return tables_.cluster.id(); }
  [[nodiscard]] uint32_t feature_level() const { return tables_.cluster.feature_level(); }
  [[nodiscard]] const Settings& settings() const { return tables_.cluster.settings(); }
  // Returns the members in ascending order of node id.
  [[nodiscard]] const std::vector<Member>& members() const { return tables_.cluster.members(); }
  // Never null, and never changed: a new policy is another object.
  [[nodiscard]] const std::shared_ptr<const PolicyRecord>& policy() const {
    return tables_.cluster.policy();
  }
  [[nodiscard]] bool has_policy() const { return tables_.cluster.has_policy(); }
  [[nodiscard]] bool IsOverrideUsed(uint64_t file_hash) const {
    return tables_.cluster.IsOverrideUsed(file_hash);
  }
  // The highest id that any member ever had, zero before Bootstrap. Ids are not used again.
  [[nodiscard]] NodeId last_node_id() const { return tables_.cluster.last_node_id(); }
  // Whether apply would take this change now; if not, why. InvalidArgument: it makes no sense in
  // itself. FailedPrecondition: not with the members there are.
  [[nodiscard]] absl::Status CheckChange(const ChangeMembers& change) const {
    return tables_.cluster.CheckChange(change);
  }

  // -- snapshots: the state as it is at BeginSnapshot, whatever Apply does meanwhile --
  // A snapshot is a stream of bytes (snapshot_content_format.h), taken in pieces between two
  // Applies. Beginning copies no records. A piece has at most `bytes_max` bytes and is a bounded
  // amount of work, so it may be shorter, or empty, and not be the last. While a snapshot is under
  // way, Apply saves what it changes for the first time.
  void BeginSnapshot();  // none is under way
  // Replaces `*piece`. True: that was the last, and no snapshot is under way any more.
  [[nodiscard]] bool NextSnapshotPiece(size_t bytes_max, std::string* piece);
  void CancelSnapshot();  // if one is under way
  [[nodiscard]] bool is_in_snapshot() const { return snapshot_ != nullptr; }

  // -- to make a new cluster of it (refounding.h); not while a node works on it. O(n) --
  // Returns when what was held is freed, on the cluster's clock.
  ClusterTime PrepareRefounding();

  // Order-independent digest of everything above and of all sessions, replies, locks and waiters.
  [[nodiscard]] Digest digest() const { return tables_.digest(); }
  // Ends the process when one of the rules of invariants.h is broken. O(n): tests, simulator.
  void CheckInvariants() const;

  // -- read-only access to the parts, mainly for invariants.h --
  [[nodiscard]] const Tables& tables() const { return tables_; }
  [[nodiscard]] const SessionTable& sessions() const { return tables_.sessions; }
  [[nodiscard]] const LockTable& locks() const { return tables_.locks; }
  [[nodiscard]] const HoldEnds& hold_ends() const { return tables_.hold_ends; }
  [[nodiscard]] const DeadlineQueue& deadlines() const { return tables_.deadlines; }
  [[nodiscard]] uint64_t last_number() const { return tables_.last_number; }
  [[nodiscard]] const ContentionNotices& notices() const { return notices_; }
  [[nodiscard]] const Waiters& waiters() const { return waiters_; }
  [[nodiscard]] const Granter& granter() const { return granter_; }
  [[nodiscard]] bool is_applying() const { return !context_.is_idle(); }
  // Returns true if the last entry's clean-up handled every deadline that was due.
  [[nodiscard]] bool cleaned_all() const { return cleaned_all_; }
  // nullptr: no snapshot is under way.
  [[nodiscard]] const SnapshotWriter* snapshot() const { return snapshot_.get(); }

 private:
  friend class SnapshotLoader;          // builds a database up from records
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  void PrefetchNames(absl::string_view payload);
  // Handles the deadlines that have come, within the entry's budget.
  void CleanUp();
  // Passes a valid command to the part that applies it.
  template <typename C>
  CommandResult Dispatch(const C& command);
  CommandResult Dispatch(const OpenAndAcquire& command);
  CommandResult Dispatch(const Refound& command);
  CommandResult Dispatch(const RaiseTokenFloor& command);
  CommandResult Dispatch(const StagePolicy& command);
  template <typename C>
  CommandResult ApplyToCluster(const C& command);
  void BeginLevel7();

  // Each part uses only the parts above it.
  Tables tables_;
  ApplyContext context_{tables_};
  ContentionNotices notices_{tables_, context_};
  Holds holds_{tables_, context_, notices_};
  Waiters waiters_{tables_, context_, notices_, holds_};
  Granter granter_{tables_, context_, holds_, waiters_};
  Releaser releaser_{tables_, context_, notices_, holds_, waiters_};
  Absences absences_{tables_, context_, waiters_, granter_};
  SessionLifecycle session_lifecycle_{tables_, context_, waiters_, releaser_, granter_, absences_};
  LockCommands lock_commands_{tables_, context_, notices_, holds_, waiters_, releaser_, granter_};

  BatchReader batch_;  // a member, so that it keeps its buffers between entries
  bool records_changes_ = false;
  bool cleaned_all_ = true;                   // read only by the invariants
  std::unique_ptr<SnapshotWriter> snapshot_;  // reads `tables_`
};

}  // namespace lockd::state
#endif  // LOCKD_SERVER_STATE_LOCK_DATABASE_H_
