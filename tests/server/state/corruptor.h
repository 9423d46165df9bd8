// LockDatabaseCorruptor: reaches into a database and breaks it, so that a test sees an invariant
// trip. A friend of the classes of server/state; nothing else may be one.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SERVER_STATE_CORRUPTOR_H_
#define LOCKD_TESTS_SERVER_STATE_CORRUPTOR_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/state/lock_database.h"

namespace lockd::state {

struct LockDatabaseCorruptor {
  explicit LockDatabaseCorruptor(LockDatabase& d) : db(d) { db.tables_.SumYoung(); }

  // -- records --
  Session& session(SessionId id) {
    return db.tables_.sessions.sessions_[db.tables_.sessions.Find(id)];
  }
  LockSlot lock_id(absl::string_view name) { return db.tables_.locks.Find(name); }
  LockRecord& lock(absl::string_view name) { return db.tables_.locks.locks_[lock_id(name)]; }
  // The oldest of a lock.
  HoldSlot hold_id(absl::string_view name) { return lock(name).first_hold; }
  HoldRecord& hold(absl::string_view name) { return db.tables_.locks.holds_[hold_id(name)]; }
  // Another one beside it; nobody asks whether it may be there.
  HoldRecord& AddHold(absl::string_view name) {
    HoldRecord hold;
    hold.token = FencingToken(++db.tables_.last_number);
    return db.tables_.locks.holds_[db.tables_.locks.AddHold(lock_id(name), hold)];
  }
  void RemoveHold(absl::string_view name) { db.tables_.locks.RemoveHold(hold_id(name)); }
  HoldSlot AllocateHold() { return db.tables_.locks.holds_.Allocate(); }
  // The first, second, ... in the queue of a lock.
  WaiterSlot waiter_id(absl::string_view name, int place) {
    WaiterSlot id = lock(name).first_waiter;
    for (; place > 0; --place) id = db.tables_.locks.waiters_[id].next;
    return id;
  }
  WaiterRecord& waiter(absl::string_view name, int place) {
    return db.tables_.locks.waiters_[waiter_id(name, place)];
  }
  ModeCounts& modes(absl::string_view name) { return db.tables_.locks.ModesOf(lock_id(name)); }
  WaiterSlot AllocateWaiter() { return db.tables_.locks.waiters_.Allocate(); }

  // -- indexes and counters --
  IndexMap<SessionId, SessionSlot>& by_id() { return db.tables_.sessions.by_id_; }
  IndexMap<Nonce, SessionSlot>& by_nonce() { return db.tables_.sessions.by_nonce_; }
  void EraseName(absl::string_view name) {
    db.tables_.locks.names_.Erase(db.tables_.locks.Hash(name), lock_id(name));
  }
  FolderIndex& lock_folders() { return db.tables_.locks.lock_folders_; }
  FolderIndex& hold_folders() { return db.tables_.locks.hold_folders_; }
  uint64_t& kept_count() { return db.tables_.sessions.kept_count_; }
  uint64_t& outcome_count() { return db.tables_.sessions.outcome_count_; }

  // -- the rest --
  HoldEnds& hold_ends() { return db.tables_.hold_ends; }
  HoldEnds::Record& hold_end(absl::string_view name) {
    return db.tables_.hold_ends.records_[db.tables_.hold_ends.FindRecord(name)];
  }
  // Without telling the hold.
  void AddWanted(SessionId id, Sequence acquire) {
    db.tables_.sessions.AddWanted(db.tables_.sessions.Find(id), acquire);
  }
  ClusterTime& time() { return db.tables_.time; }
  uint64_t& counter() { return db.tables_.last_number; }
  uint64_t& unanswered_opens() { return db.tables_.unanswered_opens; }
  uint32_t& feature_level() { return db.tables_.cluster.feature_level_; }
  void LowerLevelTo(uint32_t level) {
    feature_level() = level;
    db.tables_.locks.enforces_sizes_ = false;
  }
  std::vector<Member>& members() { return db.tables_.cluster.members_; }
  NodeId& last_node_id() { return db.tables_.cluster.last_node_id_; }
  std::vector<LockSlot>& freed() { return db.context_.freed_locks(); }
  void ClearBacklog() { db.granter_.backlog_.clear(); }
  SemaphoreSizes& sizes() { return db.tables_.locks.sizes_; }
  RestoreDelay& restore_delay() { return db.tables_.restore_delay; }
  DeadlineQueue& deadlines() { return db.tables_.deadlines; }
  void SwapFirstDeadlines() {
    std::swap(db.tables_.deadlines.heap_[0], db.tables_.deadlines.heap_[1]);
  }
  // Without telling the digest.
  void Renew(SessionId id, ClusterTime deadline) {
    session(id).deadline = deadline;
    db.tables_.deadlines.Move(session(id).deadline_handle, deadline);
  }

  LockDatabase& db;
};

}  // namespace lockd::state

#endif  // LOCKD_TESTS_SERVER_STATE_CORRUPTOR_H_
