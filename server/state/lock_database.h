// LockDatabase: the replicated tables. Sessions, locks, waiters, deadlines, and the one counter
// that ids and tokens come from.
//
// Apply(entry) is the only way in, and it is deterministic: the same entries in the same order give
// the same results, events and digest on every replica, whatever the hash seeds, clocks or builds.
// It cannot fail; a command that makes no sense is refused alike everywhere. Its order (README.md
// of server/ has all the rules):
//
//   1. time := the entry's cluster time. Everything with a deadline <= time is dead for every
//      purpose from here on (keep-alive, acquire, attach, grant), cleaned up or not.
//   2. Clean-up of what is dead, in (deadline, id) order, with a budget of
//      Settings::cleanup_holds_max. HasBacklog() tells the leader to append time entries until all
//      is done.
//   3. The commands, in order. One command, or one session's end, first frees all that it frees;
//      then those who wait are served in position order, each re-checked. That has a budget too:
//      what it leaves comes first in the next entry.
//   4. Holds that want notice and are waited for are marked, within a budget.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_LOCK_DATABASE_H_
#define LOCKD_SERVER_STATE_LOCK_DATABASE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "server/state/apply/deadlocks.h"
#include "server/state/command.h"
#include "server/state/digest.h"
#include "server/state/lock_changes.h"
#include "server/state/tables/deadline_queue.h"
#include "server/state/tables/hold_ends.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/session_table.h"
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
  [[nodiscard]] ClusterTime time() const { return time_; }
  [[nodiscard]] LockView GetLock(absl::string_view name) const;
  // A page of held locks with this prefix, each with its oldest hold, without values: at most
  // `count_max`, from `cursor` (0: the start).
  // Returns the next cursor, 0 at the end. Order is unspecified; a lock held during the whole
  // listing is seen exactly once. One call looks at a bounded number of records, so a page may be
  // empty and not the last. With `rights`, what they do not allow to read is passed over like any
  // name with another prefix: not even the cursor tells of it. With `scan_budget`, the call
  // examines at most that many records, and subtracts the number that it examined.
  uint64_t ListLocks(absl::string_view prefix, uint64_t cursor, size_t count_max,
                     std::vector<LockView>* locks, const Rights* rights = nullptr,
                     size_t* scan_budget = nullptr) const;
  // The first of those that wait for this lock, in order.
  [[nodiscard]] std::vector<WaiterView> GetQueue(absl::string_view name, size_t count_max) const;
  uint64_t ListSessions(uint64_t cursor, size_t count_max, std::vector<SessionView>* sessions,
                        size_t* scan_budget = nullptr) const;
  [[nodiscard]] bool SessionIsLive(SessionId session) const;
  // Over, and kept for a while: what became of its requests can still be found out.
  [[nodiscard]] bool SessionHasEnded(SessionId session) const;
  // Who has opened it; empty: anonymous, or no session.
  [[nodiscard]] absl::string_view PrincipalOf(SessionId session) const;
  // Whether this mutation has taken effect: a repeat only gets the reply.
  [[nodiscard]] bool HasReply(SessionId session, Sequence sequence) const;
  // The session's disconnect grace; 0: none, or no live session.
  [[nodiscard]] int64_t SessionGraceMs(SessionId session) const;
  // Names that it holds or has reserved, and its waits; 0: none, or no session.
  [[nodiscard]] uint64_t SessionAcquires(SessionId session) const;
  // How many names this acquire holds or has reserved: so many go with it.
  [[nodiscard]] uint64_t NamesOf(SessionId session, Sequence acquire) const;
  // Whether any acquire has more than one.
  [[nodiscard]] bool has_several_names() const { return locks_.part_count() > 0; }
  // The acquire that this name is held under, with this token; zero: there is none.
  [[nodiscard]] Sequence AcquireOf(absl::string_view name, FencingToken token) const;
  // Its acquires up to this one whose outcomes wait to be acknowledged singly: the first of them,
  // at most as many as a command can acknowledge.
  [[nodiscard]] std::vector<Sequence> OutcomesThrough(SessionId session, Sequence through) const;
  // Names, as the limits count them: including what is dead and not cleaned up.
  [[nodiscard]] uint64_t session_count() const { return sessions_.live_count(); }
  [[nodiscard]] uint64_t lock_count() const { return locks_.hold_count(); }
  [[nodiscard]] uint64_t waiter_count() const { return locks_.waiting_names(); }

  // What a session's owner has to know of its holds, ascending: acquires that an operator has
  // ended, until it confirms that; and the first of those that somebody waits for.
  [[nodiscard]] std::vector<Sequence> RevokedAcquires(SessionId session) const;
  [[nodiscard]] std::vector<Sequence> WantedAcquires(SessionId session, size_t count_max) const;

  // -- for the leader --
  // The earliest armed deadline (session, wait, hold, kept ended session), kNeverCluster when none:
  // while one is armed the leader keeps appending time entries.
  [[nodiscard]] ClusterTime NextDeadline() const;
  // Whether dead things are left to clean up after the last Apply.
  [[nodiscard]] bool HasBacklog() const;

  // -- the cluster's own record --
  [[nodiscard]] ClusterId cluster_id() const { return cluster_id_; }  // zero before Bootstrap
  [[nodiscard]] uint32_t feature_level() const { return feature_level_; }
  [[nodiscard]] const Settings& settings() const { return settings_; }
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }  // by node id
  // Never null, and never changed: a new policy is another object.
  [[nodiscard]] const std::shared_ptr<const PolicyRecord>& policy() const { return policy_; }
  [[nodiscard]] bool has_policy() const { return !policy_->policy.is_none(); }
  [[nodiscard]] bool IsOverrideUsed(uint64_t file_hash) const;
  // The highest id that any member ever had, zero before Bootstrap. Ids are not used again.
  [[nodiscard]] NodeId last_node_id() const { return last_node_id_; }
  // Whether apply would take this change now; if not, why. InvalidArgument: it makes no sense in
  // itself. FailedPrecondition: not with the members there are.
  [[nodiscard]] absl::Status CheckChange(const ChangeMembers& change) const;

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
  [[nodiscard]] Digest digest() const;
  // Ends the process when one of the rules of invariants.h is broken. O(n): tests, simulator.
  void CheckInvariants() const;

  // -- the inside, for invariants.h --
  [[nodiscard]] const SessionTable& sessions() const { return sessions_; }
  [[nodiscard]] const LockTable& locks() const { return locks_; }
  [[nodiscard]] const HoldEnds& hold_ends() const { return hold_ends_; }
  [[nodiscard]] const DeadlineQueue& deadlines() const { return deadlines_; }
  [[nodiscard]] DigestSum digest_sum() const;  // of the tables
  [[nodiscard]] const Dependences& dependences() const { return dependences_; }
  [[nodiscard]] uint64_t last_number() const { return counter_; }
  [[nodiscard]] bool is_applying() const { return events_ != nullptr || !freed_.empty(); }
  // Whether the last entry's clean-up had budget left, i.e. met nothing more that was due.
  [[nodiscard]] bool cleaned_all() const { return cleaned_all_; }
  [[nodiscard]] const absl::btree_set<std::pair<uint64_t, uint32_t>>& left_over() const {
    return left_over_;
  }
  [[nodiscard]] size_t unmarked_count() const { return unmarked_.size(); }
  // nullptr: no snapshot is under way.
  [[nodiscard]] const SnapshotWriter* snapshot() const { return snapshot_.get(); }

 private:
  friend class SnapshotLoader;          // builds a database up from records
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  // What the exactly-once rules say about a mutation before anything is changed.
  struct Admission {
    Refusal refusal = Refusal::kNone;
    uint32_t slot = kNoRecord;
    Sequence acknowledged_through;     // X', to be taken over if the command is not refused
    std::optional<ReplyValue> repeat;  // already executed: this is its reply
  };

  // -- lock_database_sessions.cc: sessions, their ends, clean-up --
  CommandResult Apply(const OpenSession& command);
  CommandResult Apply(const AttachSession& command);
  CommandResult Apply(const TakeOverSession& command);
  CommandResult Apply(const KeepAlives& command);
  CommandResult Apply(const CloseSession& command);
  CommandResult Apply(const EndSession& command);
  CommandResult Apply(const Disconnect& command);
  CommandResult Attach(uint32_t slot);

  [[nodiscard]] ClusterTime LeaseFromNow(int64_t client_ms) const {
    return ClusterTime(time_.value() + ServerDurationMs(client_ms));
  }
  [[nodiscard]] Refusal CheckConnection(uint32_t slot, ConnectionEpoch epoch) const;
  void CleanUp();
  void BeginEnd(uint32_t slot, SessionEndReason reason, ClusterTime deadline);
  // By a command, with a budget of its own.
  void EndNow(uint32_t slot, SessionEndReason reason);
  void ArmSession(uint32_t slot);
  // Removes acquires of an ended session while `*budget` lasts.
  void ContinueEnd(uint32_t slot, uint64_t* budget);
  // Of an ended session without acquires: keeps or forgets it.
  void SettleEnd(uint32_t slot);
  void ForgetSession(uint32_t slot);

  // -- lock_database_locks.cc: mutations --
  CommandResult Apply(const Acquire& command);
  CommandResult Apply(const Release& command);
  CommandResult Apply(const SetValue& command);
  CommandResult Apply(const Cancel& command);
  CommandResult Apply(const Reconcile& command);

  template <typename Result>
  [[nodiscard]] Admission Admit(const Mutation& mutation) const;
  // Takes over X' and what was acknowledged, then gives the repeated reply or executes.
  template <typename C>
  CommandResult Commit(const Admission& admission, const C& command);
  AcquireResult Execute(uint32_t slot, const Acquire& command);
  ReleaseResult Execute(uint32_t slot, const Release& command);
  SetValueResult Execute(uint32_t slot, const SetValue& command);
  CancelResult Execute(uint32_t slot, const Cancel& command);
  ReconcileResult Execute(uint32_t slot, const Reconcile& command);

  // -- lock_database_grants.cc: limits, holds, who is next --
  [[nodiscard]] static AcquireResult Outcome(AcquireOutcomeKind kind,
                                             LimitKind limit = LimitKind::kNone);
  [[nodiscard]] static AcquireResult Granted(const Grant& grant);
  // For so many names more.
  [[nodiscard]] LimitKind HoldLimit(uint32_t slot, uint64_t names) const;
  [[nodiscard]] LimitKind WaitLimit(uint32_t slot, uint64_t names) const;
  // How many of the names, from the first one on, a request can take now.
  [[nodiscard]] size_t CountOpen(const std::vector<Claim>& claims) const;
  [[nodiscard]] bool HoldIsDead(const HoldRecord& hold) const;
  [[nodiscard]] Grant GrantOf(uint32_t hold) const;

  // Of the name that `lock` is, which `spec` speaks of, of those after it, and of those that the
  // request has reserved.
  Grant GrantNames(uint32_t lock, uint32_t slot, Sequence acquire, const HoldSpec& spec,
                   uint32_t reserved = kNoRecord);
  // Of a new hold.
  Grant Begin(uint32_t hold);
  // Reserves the first `taken` names that the request has not taken yet, and lets it wait at the
  // next one. Returns how many waited there before.
  uint64_t WaitAt(uint32_t lock, WaiterRecord waiter, size_t taken);
  // What waits for an acquire that is not granted at once; its position comes with its queue.
  [[nodiscard]] WaiterRecord WaiterOf(uint32_t slot, const Acquire& command) const;
  // The same of one that has come to a name further on; unless it would wait for itself there.
  void WaitAtNext(WaiterRecord waiter, size_t taken);
  [[nodiscard]] uint32_t FindOrCreate(absl::string_view name);

  // `session_slot` is set, if it has a session; arms the maximum hold, or the wait.
  uint32_t AddHold(uint32_t lock, const HoldRecord& hold);
  uint32_t AddWaiter(uint32_t lock, const WaiterRecord& waiter);
  void ArmHold(uint32_t hold);

  // The hold ends: its names wait in `freed_` for HandOn, or stay closed for a time. Returns how
  // many there are. What was released `is_unused` if nobody has worked under it.
  uint64_t EndHold(uint32_t hold, HoldEnd end, bool is_unused = false);
  uint64_t FreeNames(uint32_t hold);
  uint64_t CloseNames(uint32_t hold, ClusterTime until);
  void ShareDeadline(uint32_t hold);
  // Of a closed hold. Returns how many there are.
  uint64_t OpenNames(uint32_t hold);
  // Serves those who wait for what was freed, in position order.
  void HandOn();
  // At the end of an entry.
  void TidyLeftOver();
  // The waiter at this position, if it is the one that can take the lock's name next.
  [[nodiscard]] uint32_t NextAt(uint64_t position, uint32_t lock) const;
  // Looks at a waiter that can take its name: it does, or is removed. Returns how many names more
  // it took in one go; nothing: it was removed.
  std::optional<uint64_t> TakeOrDrop(uint32_t waiter);
  // It goes, with what it had reserved. Returns how many names that was.
  uint64_t RemoveWaiter(uint32_t waiter);
  // It goes on to another queue, or has its last name.
  void LeaveQueue(uint32_t waiter);
  uint64_t FinishWaiter(uint32_t waiter, const AcquireResult& outcome);
  // Of an acquire that has just joined its first queue: if it waits for itself there, it leaves.
  // `cycle_` says how; unless that is inherited, and only a warning.
  bool LeavesCycle(uint32_t slot, Sequence acquire);
  // The same of any queue; nothing is changed.
  [[nodiscard]] std::vector<CycleStep> CycleOf(uint32_t slot, Sequence acquire);
  // A waiter whose session is dead, or else whose wait deadline has come.
  uint64_t DropDeadWaiter(uint32_t waiter);
  // By somebody's will. Returns its outcome, which is kTimedOut if that has come before.
  AcquireResult CancelWaiter(uint32_t waiter);

  // -- lock_database_marks.cc: what owners have to know, of their holds and of those before them --
  CommandResult Apply(const Unlock& command);
  UnlockResult UnlockHold(uint32_t part, bool is_now);
  // The record that stands for the whole of a hold of several names.
  [[nodiscard]] uint32_t WholeOf(uint32_t hold) const;
  // From now on its owner has it no longer, and others get it soon.
  void Revoke(uint32_t hold);
  // The owner no longer believes in what it does not list.
  void ConfirmRevoked(uint32_t slot, const Reconcile& command);
  // Remembers how a hold ended, or forgets how those before it did.
  void NoteEnd(uint32_t hold, HoldEnd end);
  // How the last exclusive hold of any name of this one ended.
  [[nodiscard]] HoldEnd PreviousOf(uint32_t hold) const;

  // -- lock_database_wanted.cc --
  // These keep `unmarked_`: for one name of a hold that awaits its mark, and for all of any hold.
  void AwaitMark(uint32_t part);
  void BeginAwaitingMark(uint32_t hold);
  void EndAwaitingMark(uint32_t hold);
  // By mode, then the oldest. kNoRecord: there is none.
  template <typename IsInTheWay>
  [[nodiscard]] uint32_t FirstUnmarked(uint32_t lock, IsInTheWay is_in_the_way) const;
  [[nodiscard]] uint32_t FirstWaitedFor(uint32_t lock) const;
  // The lock has a new hold, or its queue has changed.
  void NoteContention(uint32_t lock) {
    if (unmarked_.empty() || FirstWaitedFor(lock) == kNoRecord) return;
    to_mark_.insert(std::string(locks_[lock].name.view()));
  }
  void Mark(uint32_t hold);
  void MarkAndTell(uint32_t part);
  // Of a hold that awaits its mark. The grant tells it.
  void MarkAtGrant(uint32_t hold);
  // A try was refused this claim.
  void MarkForTry(const Claim& claim, uint32_t converted = kNoRecord);
  // At the end of an entry.
  void MarkForWaiters();

  // -- lock_database_conversions.cc --
  AcquireResult Convert(uint32_t slot, const Acquire& command);
  Grant ConvertHold(uint32_t hold, Sequence acquire, LockMode mode);
  // As TakeOrDrop, of the waiting conversion of a name.
  std::optional<uint64_t> FinishConversion(uint32_t waiter);
  // The hold ends, or changes otherwise: a request that waits for another mode of it goes.
  void DropConversionOf(uint32_t hold) {
    const uint32_t waiter = locks_.ConversionOf(hold);
    if (waiter != kNoRecord) [[unlikely]]
      DropConversion(waiter);
  }
  void DropConversion(uint32_t waiter);

  // -- lock_database_changes.cc: each while `changes_` is there --
  [[nodiscard]] LockChange ChangeOf(LockChangeKind kind, const HoldRecord& hold) const;
  // One for each of its names, in their order.
  void RecordHold(LockChangeKind kind, uint32_t hold, HoldEnd end = HoldEnd::kReleased);
  void RecordConversion(uint32_t hold, Sequence converts);
  void RecordValue(uint32_t hold);
  void RecordWaiter(LockChangeKind kind, uint32_t waiter);

  // -- lock_database.cc: the cluster's own record --
  CommandResult Apply(const Bootstrap& command);
  CommandResult Apply(const RegisterMember& command);
  CommandResult Apply(const SetSettings& command);
  CommandResult Apply(const SetFeatureLevel& command);
  CommandResult Apply(const ChangeMembers& command);

  // -- lock_database_policy.cc --
  CommandResult Apply(const SetPolicy& command);
  void AdoptPolicy(PolicyRecord record);
  [[nodiscard]] bool HasAllItsSessions(const std::string& principal) const;
  [[nodiscard]] const QuotaLimits& LimitsOf(const Session& session) const {
    return session.account->LimitsUnder(*policy_, *session.principal);
  }

  // -- refounding.cc --
  CommandResult Apply(const Refound& command);
  void EndForRefounding(uint32_t slot, ClusterTime delayed_until);

  void PrefetchNames(absl::string_view payload);
  void SumYoung();
  void AddChangesTo(DigestSum* sum) const;

  [[nodiscard]] uint64_t NextNumber();
  // With its oldest hold only, and no value.
  [[nodiscard]] LockView ViewOf(uint32_t lock) const;
  [[nodiscard]] HoldView ViewOf(const HoldRecord& hold) const;

  ClusterTime time_;
  WallTime wall_time_;  // of the last entry that had one; for people
  uint64_t counter_;    // the last number drawn
  ClusterId cluster_id_;
  uint32_t feature_level_ = 1;  // until the cluster is founded
  Settings settings_;
  std::vector<Member> members_;
  NodeId last_node_id_;
  std::shared_ptr<const PolicyRecord> policy_ = std::make_shared<PolicyRecord>();
  Digest policy_digest_;  // zero until one is set

  DigestSum digest_sum_;  // of the tables, but for their young records; digest() adds the rest
  SessionTable sessions_{&digest_sum_};
  LockTable locks_;
  HoldEnds hold_ends_;
  DeadlineQueue deadlines_;
  Dependences dependences_;

  // Within one Apply only.
  BatchReader batch_;
  std::vector<Event>* events_ = nullptr;
  std::string changes_room_;        // where they are written, so that the result allocates once
  std::string* changes_ = nullptr;  // also then: nobody asks for them
  std::vector<int64_t>* queue_waits_ms_ = nullptr;
  uint64_t cleaned_up_ = 0;       // by the entry that is being applied
  std::vector<uint32_t> freed_;   // locks that something has gone from, and not handed on yet
  uint64_t handing_on_left_ = 0;  // how many names more the entry may hand on
  uint64_t marks_left_ = 0;
  uint64_t cycle_looks_left_ = 0;
  std::vector<CycleStep> cycle_;  // of the acquire that is being executed

  // Who could be served, and was not for want of budget; also some who have gone since, never at
  // the beginning. It follows from the tables: what a snapshot does not have.
  using Candidate = std::pair<uint64_t, uint32_t>;  // position, lock
  absl::btree_set<Candidate> left_over_;
  // These follow from the tables, too. Each name of each hold that awaits its mark; and the names
  // at which such a hold is waited for, or was: never the first one.
  using UnmarkedKey = std::tuple<uint32_t, LockMode, FencingToken>;  // lock, mode, first token
  absl::btree_map<UnmarkedKey, uint32_t> unmarked_;
  absl::btree_set<std::string> to_mark_;

  bool cleaned_all_ = true;  // decides nothing
  bool records_changes_ = false;

  std::unique_ptr<SnapshotWriter> snapshot_;  // reads the tables
};

}  // namespace lockd::state
#endif  // LOCKD_SERVER_STATE_LOCK_DATABASE_H_
