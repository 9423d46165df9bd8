// Tables: all replicated data of a LockDatabase, which is what a snapshot and the digest cover.
//
// Each table keeps its own records and indexes consistent. The rules that span several tables are
// in the classes of server/state/apply.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_TABLES_H_
#define LOCKD_SERVER_STATE_TABLES_TABLES_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/time.h"
#include "server/state/containers/keyed_hash.h"
#include "server/state/digest.h"
#include "server/state/tables/cluster_metadata.h"
#include "server/state/tables/deadline_queue.h"
#include "server/state/tables/hold_ends.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/session_table.h"
#include "server/state/tables/slots.h"

namespace lockd::state {

struct Tables {
  Tables(const HashKey& hash_key, uint64_t numbers_drawn)
      : last_number(numbers_drawn),
        locks(&running_digest, hash_key),
        hold_ends(&running_digest, hash_key) {}
  Tables(const Tables&) = delete;
  Tables& operator=(const Tables&) = delete;

  // Returns a new session id, queue position or fencing token. All come from one counter.
  [[nodiscard]] uint64_t NextNumber();
  // Returns the deadline of a lease that starts now, including the margin for clock drift.
  [[nodiscard]] ClusterTime LeaseFromNow(int64_t client_ms) const {
    return ClusterTime(time.value() + ServerDurationMs(client_ms));
  }
  // Returns the earliest armed deadline, or kNeverCluster if there is none.
  [[nodiscard]] ClusterTime NextDeadline() const { return deadlines.earliest_time(); }

  // A session or a hold is dead as soon as its deadline has come, even before it is cleaned up.
  [[nodiscard]] bool IsLive(SessionSlot session) const { return sessions[session].IsLiveAt(time); }
  [[nodiscard]] bool IsDead(const HoldRecord& hold) const { return hold.deadline() <= time; }
  // Returns the record that represents the whole of a multi-name hold, given any of its records.
  // The hold must not be a reservation.
  [[nodiscard]] HoldSlot WholeOf(HoldSlot hold) const;
  // Returns true if a restore has ended the hold's session.
  [[nodiscard]] bool IsRestored(const HoldRecord& hold) const;

  // Returns the owner id of the hold's session, or "" if it is no longer known.
  [[nodiscard]] const std::string& OwnerOf(const HoldRecord& hold) const {
    const SessionSlot session = sessions.Find(hold.session);
    return session != kNoRecord ? sessions[session].owner_id : *hold.spec.more->delayed_owner;
  }
  // Returns true if the hold is delayed, and its lock-delay lasts longer than its at-least.
  [[nodiscard]] bool IsLockDelay(const HoldRecord& hold) const;
  // Returns true while nothing may be granted after a restore.
  [[nodiscard]] bool is_restore_delayed() const { return time < restore_delay.until; }

  // Returns how the last writer's hold of `name` ended, as a holder is told that has the name alone
  // (`is_sole`) or not.
  [[nodiscard]] HoldEnds::Known LastEndOf(absl::string_view name, bool is_sole = true) const {
    return hold_ends.Find(name, time, cluster.feature_level(), is_sole);
  }

  // Hashes recently changed records into `running_digest` (young_slots.h).
  void SumYoung();

  // Returns the number of names that an acquire holds or has reserved.
  [[nodiscard]] uint64_t NamesOf(AcquireRef ref) const;
  // From feature level 3 on, large records cost more of an entry's budgets (LockTable::BulkOf).
  [[nodiscard]] bool charges_bulk() const {
    return locks.bulk() > 0 && cluster.feature_level() >= 3;
  }
  // Returns what ending this hold or wait costs in addition to its names.
  template <typename Record>
  [[nodiscard]] uint64_t BulkOfEnding(Slot<Record> slot) const {
    return charges_bulk() ? locks.BulkOfEnding(slot) : 0;
  }
  [[nodiscard]] uint64_t BulkOfEnding(AcquireRef ref) const {
    return ref.is_waiting() ? BulkOfEnding(ref.waiter()) : BulkOfEnding(ref.hold());
  }
  // Returns the digest of `sessions`, `locks` and `hold_ends`.
  [[nodiscard]] DigestSum DigestOfRecords() const;
  // Returns the digest of all replicated data.
  [[nodiscard]] Digest digest() const;

  // Makes the tables notify `snapshot` before each change. nullptr stops the notifications.
  void set_snapshot(SnapshotWriter* snapshot);

  ClusterTime time;               // of the current or last entry
  WallTime wall_time;             // of the last entry that had one; for display and RaiseTokenFloor
  uint64_t last_number;           // the last result of NextNumber
  uint64_t unanswered_opens = 0;  // counts the opens with `follows_unanswered`
  RestoreDelay restore_delay;
  ClusterMetadata cluster;
  DigestSum running_digest;  // maintained by the next three tables; it omits their young records
  SessionTable sessions{&running_digest};
  LockTable locks;
  HoldEnds hold_ends;
  DeadlineQueue deadlines;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_TABLES_H_
