// SnapshotWriter: the content of a snapshot, in pieces, while the tables go on changing.
//
// It walks the slabs of sessions and locks, a bounded number of looks for each piece. What it comes
// to show is the state as it was when the writer was made, because the tables tell it of each
// change before they make it, and a thing that changes ahead of the walk is encoded then and there:
//
//        written            ahead
//   ────────────────────┬───────────────────────────
//   slot 0, 1, 2, ...   │at_   changes here are saved first, as an image under their place
//                       ▼
//   content:  live things of then, and images, merged in the order of their places
//
// So the content does not depend on what happened meanwhile: it is the one that would have been
// written at once. Six things have a place: a session, each of its replies and outcomes, how a hold
// ended, each hold of a lock, each of its waiters. Each is saved at most once, before it changes or
// goes for the first time, and Apply pays for what it touches: a keep-alive for one session record,
// a grant from a queue of a million for one hold and one waiter.
//
// What is newer than the snapshot tells by its number: session ids, tokens and queue positions are
// draws of one counter, ends of holds have numbers of their own, and replies and outcomes carry the
// table's era. It is passed over, also in a slot that was used again. So is a waiter that has left
// a queue and joined one with its old position, which the writer has to remember.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_WRITER_H_
#define LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_WRITER_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "server/state/snapshot/snapshot_content_format.h"
#include "server/state/tables/cluster_metadata.h"
#include "server/state/tables/hold_ends.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/session_table.h"
#include "server/state/types.h"

namespace lockd::state {

class SnapshotWriter {
 public:
  // The tables outlive the writer.
  SnapshotWriter(const ClusterRecord& cluster, const ClusterMetadata& metadata,
                 const Digest& digest, const SessionTable* sessions, const HoldEnds* hold_ends,
                 const LockTable* locks);

  // LockDatabase::NextSnapshotPiece says what it does.
  [[nodiscard]] bool NextPiece(size_t bytes_max, std::string* piece);

  // -- told by the tables, before the change --
  // Anything of the session's own record; or it is forgotten.
  void BeforeSessionChanges(SessionSlot slot);
  // A reply or an outcome is dropped, or replaced by another.
  void BeforeReplyGoes(SessionSlot slot, const Reply& reply);
  void BeforeOutcomeGoes(SessionSlot slot, Sequence acquire, const KeptOutcome& outcome);
  void BeforeHoldEndGoes(HoldEnds::RecordSlot id);
  void BeforeHoldChanges(HoldSlot hold);
  void BeforeHoldEnds(HoldSlot hold);
  void BeforeWaiterGoes(WaiterSlot waiter);
  void OnWaiterQueued(WaiterSlot waiter);  // after the change

  // -- how much work it is, for tests --
  // Of one piece. A look is at one record, or at 64 slots that nobody uses.
  static constexpr size_t kLooksMax = 8'192;
  [[nodiscard]] size_t looks_of_last_piece() const { return looks_; }
  [[nodiscard]] size_t image_count() const { return images_.size(); }
  // All that were ever saved.
  [[nodiscard]] uint64_t images_saved() const { return images_saved_; }

 private:
  // In the order of the content. The number: of a reply or outcome its sequence, of a hold its
  // first token, of a waiter its position, of how a hold ended the one in its table, else 0. Ends
  // of holds stand behind the sessions, as if they were those of one more, at `sessions_end_`.
  struct Place {
    RecordKind section = RecordKind::kSession;  // kSession, kLock, kEnd
    uint32_t slot = 0;  // the index of a SessionSlot or of a LockSlot, depending on `section`
    RecordKind kind = RecordKind::kSession;
    uint64_t number = 0;
    // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is the compiler's.
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  [[nodiscard]] bool IsOld(uint64_t number) const { return number <= last_number_; }
  template <typename Fields>
  void Save(const Place& place, Fields fields);

  // These add to `metadata_`.
  template <typename Fields>
  void Queue(RecordKind kind, Fields fields);
  void QueueChunks(const StoredPolicy& policy);
  void QueuePolicy(const PolicyRecord& record);

  // One look: writes at most one record, or moves on.
  void Step();
  template <typename T>
  [[nodiscard]] bool IsAtSlotInUse(const Slab<T>& slab, uint32_t end);
  void StepSession();
  void StepReply();
  void StepOutcome();
  void StepHoldEnd();
  void StepLock();
  // Writes the record of the lock at `at_`, which had waiters but no holds.
  void WriteFreeLock();
  void StepWaiter();
  void StepEnd();
  // The session at `at_`, if it is there and not newer.
  [[nodiscard]] const Session* OldSession() const;
  // The next waiter of the lock at `at_`, by position; nullptr: the others are newer.
  [[nodiscard]] const WaiterRecord* OldWaiter() const;
  // Whether an image is the next of this slot and kind, seen that a live thing has `live_number`.
  [[nodiscard]] bool IsImageNext(uint64_t live_number) const;
  void WriteImage();
  // Before the first change of this hold, or at its end.
  void SaveHold(const HoldRecord& hold);

  const SessionTable* const sessions_;
  const HoldEnds* const hold_ends_;
  const LockTable* const locks_;
  // As of the beginning.
  const uint16_t version_;
  const uint64_t last_number_;
  const uint64_t last_hold_end_;
  const uint32_t sessions_end_;
  const uint32_t locks_end_;
  const EndRecord end_;

  // The payloads of the records before the sessions that are not written yet. The chunks of a
  // policy are shared with the state, so that beginning a snapshot does not copy them.
  std::deque<std::pair<RecordKind, std::shared_ptr<const std::string>>> metadata_;
  Place at_;  // all places before have been written
  HoldEnds::RecordSlot next_hold_end_;
  // The next of the holds, then of the waiters, of the lock at `at_`; the last ones may be newer
  // than the snapshot.
  HoldSlot next_hold_ = kNoRecord;
  WaiterSlot next_waiter_ = kNoRecord;
  absl::btree_map<Place, std::string> images_;  // records, none before `at_`
  // By slot, the names of the locks whose waiters have images. A waiter's record lacks the name.
  absl::btree_map<uint32_t, std::string> queue_names_;
  absl::btree_set<uint64_t> requeued_;  // old positions of new records
  bool is_lock_unwritten_ = false;      // nothing of the lock at `at_` has been written
  std::string ready_;                   // written, and not in a piece yet
  bool is_complete_ = false;            // the end record is written
  size_t looks_ = 0;
  uint64_t images_saved_ = 0;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_WRITER_H_
