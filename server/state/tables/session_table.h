// SessionTable: sessions with their leases, remembered replies and kept outcomes.
//
// It keeps records, indexes and the digest consistent; it does not decide. The classes in
// server/state/apply decide, and keep the deadlines and the locks in step with the sessions.
//
// The life of a record: live -> (End) ended -> (Forget) gone. "Dead" is not a state of the record:
// a live session whose effective deadline has come is dead whether anybody noticed or not.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_SESSION_TABLE_H_
#define LOCKD_SERVER_STATE_TABLES_SESSION_TABLE_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/state/containers/index_map.h"
#include "server/state/containers/sequence_map.h"
#include "server/state/containers/slab.h"
#include "server/state/containers/young_slots.h"
#include "server/state/digest.h"
#include "server/state/tables/accounts.h"
#include "server/state/tables/reply_window.h"
#include "server/state/tables/slots.h"
#include "server/state/types.h"

namespace lockd::state {

// What a live acquire of a session is at the moment: a waiter or a hold.
class AcquireRef {
 public:
  static AcquireRef Waiting(WaiterSlot waiter) { return AcquireRef(waiter.index() | kWaitingBit); }
  static AcquireRef Holding(HoldSlot hold) { return AcquireRef(hold.index()); }
  [[nodiscard]] bool is_waiting() const { return (bits_ & kWaitingBit) != 0; }
  // Requires is_waiting().
  [[nodiscard]] WaiterSlot waiter() const { return WaiterSlot(bits_ & ~kWaitingBit); }
  // Requires !is_waiting().
  [[nodiscard]] HoldSlot hold() const { return HoldSlot(bits_); }
  friend bool operator==(AcquireRef, AcquireRef) = default;

 private:
  static constexpr uint32_t kWaitingBit = uint32_t{1} << 31;
  explicit AcquireRef(uint32_t bits) : bits_(bits) {}
  uint32_t bits_;
};

using Nonce = std::array<char, kNonceBytes>;

// The final outcome of a queued acquire.
struct KeptOutcome {
  AcquireResult result;
  uint32_t era = 0;  // SessionTable::era() when it was added
};

// What a session's owner has to know of its holds.
struct HoldMarks {
  std::vector<Sequence> revoked;     // acquires that an operator has ended, ascending
  absl::btree_set<Sequence> wanted;  // somebody waits for these; it follows from the holds
};

struct Session {
  SessionId id;
  Nonce nonce{};
  std::string owner_id;
  Sparse<std::string> principal;  // as in OpenSession
  int64_t ttl_ms = 0;
  int64_t grace_ms = 0;
  int64_t confirm_within_ms = 0;  // as in OpenSession; 0 once the session is confirmed
  ConnectionEpoch epoch;
  ClusterTime deadline;                        // by TTL
  ClusterTime grace_deadline = kNeverCluster;  // armed by Disconnect and AbandonSession
  Sequence acknowledged_through;               // X: every reply is known to the client up to here
  // Unless it is zero, the waits from this acquire id on may not follow `is_absent` yet.
  Sequence sweep_from;
  bool is_absent = false;  // see apply/absences.h

  bool ended = false;
  SessionEndReason end_reason = SessionEndReason::kClosed;  // while it lives: this, or kRevoked
  ClusterTime kept_until;                                   // once ended
  bool settled = false;  // nothing is left of it but what it remembers, until `kept_until`

  // Waiting and holding acquires by acquire id; ordered, because ends and reconciliation go through
  // them in order.
  SequenceMap<AcquireRef> acquires;
  uint64_t waits = 0;          // how many of them wait
  uint64_t waiting_names = 0;  // names that these have not taken yet
  uint64_t holds = 0;          // names that the session holds or has reserved
  ReplyWindow replies;
  Sequence summed_through;  // replies above it are young, and then the session is
  // Final outcomes of queued acquires that were not acknowledged singly.
  SequenceMap<KeptOutcome> outcomes;

  DeadlineHandle deadline_handle = kNoRecord;  // DeadlineQueue's; always armed
  std::unique_ptr<HoldMarks> marks;            // nullptr: none, as nearly always
  Account* account = nullptr;                  // of its principal, while it is in the table

  // Returns how long the session lives after a renewal.
  [[nodiscard]] int64_t renewal_ms() const {
    return confirm_within_ms != 0 ? confirm_within_ms : ttl_ms;
  }
  [[nodiscard]] ClusterTime effective_deadline() const {
    return std::min(deadline, grace_deadline);
  }
  // What the session's entry in the DeadlineQueue is armed for.
  [[nodiscard]] ClusterTime armed_deadline() const {
    return settled ? kept_until : effective_deadline();
  }
  [[nodiscard]] bool IsLiveAt(ClusterTime now) const {
    return !ended && effective_deadline() > now;
  }
  // Whether its owner can still renew it, and come back to it.
  [[nodiscard]] bool IsRenewableAt(ClusterTime now) const {
    return IsLiveAt(now) && end_reason != SessionEndReason::kRevoked;
  }
  [[nodiscard]] const std::vector<Sequence>& revoked() const {
    return marks == nullptr ? kNoAcquires : marks->revoked;
  }
  static inline const std::vector<Sequence> kNoAcquires{};
  // Whether an ended session has anything left that somebody may want to find out.
  [[nodiscard]] bool remembers() const { return !replies.empty() || !outcomes.empty(); }
};

class SnapshotWriter;

class SessionTable {
 public:
  // `digest` outlives the table.
  explicit SessionTable(DigestSum* digest) : digest_(digest) {}

  // kNoRecord when unknown (never opened, or forgotten).
  [[nodiscard]] SessionSlot Find(SessionId id) const;
  void Prefetch(SessionId id) const { by_id_.Prefetch(id); }  // for a Find that comes soon
  // The session that has this nonce and has not ended; of several, the one that lives longest: all
  // others are dead.
  [[nodiscard]] SessionSlot FindByNonce(absl::string_view nonce) const;
  [[nodiscard]] const Session& operator[](SessionSlot slot) const { return sessions_[slot]; }
  [[nodiscard]] const Slab<Session>& slab() const { return sessions_; }

  SessionSlot Open(SessionId id, const OpenSession& command, ClusterTime deadline);
  void Renew(SessionSlot slot, ClusterTime deadline);
  // Another connection takes over: renews, raises the epoch, cancels a pending disconnect.
  void Attach(SessionSlot slot, ClusterTime deadline);
  // Later renewals give the session its full TTL.
  void Confirm(SessionSlot slot);
  void ArmGrace(SessionSlot slot, ClusterTime grace_deadline);
  void SetAbsence(SessionSlot slot, bool is_absent, Sequence sweep_from);
  // No other live session has this nonce.
  void ChangeNonce(SessionSlot slot, absl::string_view nonce);
  // It lives on until its deadline, and is not renewed any more.
  void Revoke(SessionSlot slot);
  // `deadline` is where its end stands in the order of clean-up.
  void End(SessionSlot slot, SessionEndReason reason, ClusterTime deadline, ClusterTime kept_until);
  // Of an ended session that has acquires: it keeps them until `deadline`, by a refounding.
  void PutOffEnd(SessionSlot slot, ClusterTime deadline);
  // Of an ended session without acquires that remembers something.
  void Settle(SessionSlot slot);
  // Of an ended session without acquires.
  void Forget(SessionSlot slot);
  // A session as a snapshot has it, without replies, outcomes and acquires; its id is unknown.
  SessionSlot Restore(Session session) { return Insert(std::move(session)); }
  void RestoreOutcome(SessionSlot slot, Sequence acquire, const AcquireResult& outcome) {
    InsertOutcome(slot, acquire, outcome);
  }

  // Raises X and drops the replies at or below it.
  void AcknowledgeThrough(SessionSlot slot, Sequence through);
  void AcknowledgeOutcomes(SessionSlot slot, const std::vector<Sequence>& acquires);
  void AddReply(SessionSlot slot, Sequence sequence, const ReplyValue& reply);
  // The final outcome of a queued acquire: kept until acknowledged singly, and given to repeats.
  void AddOutcome(SessionSlot slot, Sequence acquire, const AcquireResult& outcome);

  void AddAcquire(SessionSlot slot, Sequence acquire, AcquireRef ref);
  void RemoveAcquire(SessionSlot slot, Sequence acquire);
  // kNoRecord if the session has no hold of this acquire.
  [[nodiscard]] HoldSlot FindHold(SessionSlot slot, Sequence acquire) const;
  // Marks on its holds. What is not there may be removed.
  void AddRevoked(SessionSlot slot, Sequence acquire);
  void RemoveRevoked(SessionSlot slot, Sequence acquire);
  void AddWanted(SessionSlot slot, Sequence acquire);
  void RemoveWanted(SessionSlot slot, Sequence acquire);
  // Names that are held or reserved, and names that are waited for; less of them: negative.
  void CountHolds(SessionSlot slot, int64_t more) {
    sessions_[slot].holds += static_cast<uint64_t>(more);
    sessions_[slot].account->usage.holds += static_cast<uint64_t>(more);
  }
  void CountWaiting(SessionSlot slot, int64_t more) {
    sessions_[slot].waiting_names += static_cast<uint64_t>(more);
    sessions_[slot].account->usage.waiting_names += static_cast<uint64_t>(more);
  }
  void CountValueBytes(SessionSlot slot, int64_t more) {
    sessions_[slot].account->usage.value_bytes += static_cast<uint64_t>(more);
  }
  // `principal` is as in HoldExtras::delayed_by.
  void CountDelayed(const std::string& principal, int64_t more);

  // Returns the oldest settled session of the principal that has the most of them (of several, the
  // last by name), or kNoRecord if there is none.
  [[nodiscard]] SessionSlot SettledToEvict() const;
  void DropOutcomes(SessionSlot slot);

  void set_deadline_handle(SessionSlot slot, DeadlineHandle handle) {
    sessions_[slot].deadline_handle = handle;
  }

  [[nodiscard]] uint64_t live_count() const { return sessions_.live_count() - kept_count_; }
  [[nodiscard]] uint64_t kept_count() const { return kept_count_; }  // ended, not forgotten
  [[nodiscard]] uint64_t outcome_count() const { return outcome_count_; }
  [[nodiscard]] const Accounts& accounts() const { return accounts_; }
  // Returns the sessions that have a `sweep_from`. None of them has ended.
  [[nodiscard]] const absl::btree_set<SessionId>& unswept() const { return unswept_; }

  // From here on the writer is told what changes, before it does; until it is nullptr again.
  void set_snapshot(SnapshotWriter* snapshot) {
    snapshot_ = snapshot;
    if (snapshot != nullptr) ++era_;
  }
  // How many snapshots have begun: what is of the present era is too new for the one under way.
  [[nodiscard]] uint32_t era() const { return era_; }

  // What the running sum lacks (young_slots.h): of young sessions X, and their newest replies.
  void AddYoungTo(DigestSum* digest) const;
  void SumYoung();

  // -- for invariants.h --
  // Entries of the two indexes.
  [[nodiscard]] uint64_t id_count() const { return by_id_.size(); }
  [[nodiscard]] uint64_t nonce_count() const { return by_nonce_.size(); }
  // What all sessions contribute to the digest.
  void AddTo(DigestSum* digest) const;

 private:
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h

  SessionSlot Insert(Session session);
  // Adds a settled session to its account's list, or removes it.
  void ListSettled(SessionSlot slot, bool is_listed);
  void EraseIfUnused(const std::string& principal);
  // From the index, if this session is found by its nonce.
  void EraseNonce(SessionSlot slot);
  void InsertOutcome(SessionSlot slot, Sequence acquire, const AcquireResult& outcome);
  template <typename Change>
  void ChangeLease(SessionSlot slot, Change change);
  // Before X changes, or a young reply comes.
  void MakeYoung(SessionSlot slot) {
    if (!young_.Has(slot)) AddToYoung(slot);
  }
  void AddToYoung(SessionSlot slot);
  void DropReplies(SessionSlot slot, Sequence through);
  HoldMarks& MarksOf(SessionSlot slot);
  void DropEmptyMarks(SessionSlot slot);
  // Tell the snapshot under way, if there is one.
  void BeforeSessionChanges(SessionSlot slot);
  void BeforeReplyGoes(SessionSlot slot, const Reply& reply);
  void BeforeOutcomeGoes(SessionSlot slot, Sequence acquire, const KeptOutcome& outcome);

  DigestSum* digest_;
  Slab<Session> sessions_;
  YoungSlots<Session> young_;
  size_t young_replies_ = 0;
  IndexMap<SessionId, SessionSlot> by_id_;
  mutable SessionSlot found_ = kNoRecord;  // by Find, last: the commands of a session come together
  IndexMap<Nonce, SessionSlot> by_nonce_;
  Accounts accounts_;
  // The accounts that have settled sessions: how many, and a view of the key in `accounts_`.
  absl::btree_set<std::pair<size_t, absl::string_view>> by_settled_count_;
  absl::btree_set<SessionId> unswept_;
  uint64_t kept_count_ = 0;
  uint64_t outcome_count_ = 0;
  SnapshotWriter* snapshot_ = nullptr;
  uint32_t era_ = 0;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_SESSION_TABLE_H_
