// LockTable: held locks, their holds, and the queues of those that wait for them.
//
// A lock has a record only while it has holds or waiters; afterwards, nothing is
// left of its name. The table keeps records, chains, the name index and the digest consistent; it
// does not decide. The classes in server/state/apply do.
//
//   name index ──► LockRecord {name}
//                     ├─ first_hold ────► HoldRecord ◄──► ...              ascending first tokens
//                     ├─ first_waiter ──► WaiterRecord ◄──► WaiterRecord   ascending positions
//                     └─ modes ─────────► ModeCounts {holds, first waiter} for each mode
//
// A lock that was only ever asked for in exclusive mode has no ModeCounts: one hold at most, and
// whoever waits first is next. In general it may be the first waiter of any mode, or the request
// that converts a hold: one at most waits at a lock, and stands in no chain.
//
// An absent waiter stands in the queue, but not in the chain of its mode, so no decision about a
// grant sees it. Its lock always has ModeCounts.
//
// A hold of several names has a record for each. The last name's stands for the whole, and leads to
// the others, its parts.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_LOCK_TABLE_H_
#define LOCKD_SERVER_STATE_TABLES_LOCK_TABLE_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/state/containers/folder_index.h"
#include "server/state/containers/index_map.h"
#include "server/state/containers/ordered_chains.h"
#include "server/state/containers/slab.h"
#include "server/state/containers/slot_set.h"
#include "server/state/containers/young_slots.h"
#include "server/state/digest.h"
#include "server/state/lock_modes.h"
#include "server/state/tables/semaphore_sizes.h"
#include "server/state/tables/slots.h"
#include "server/state/types.h"

namespace lockd::state {

// A lock's name: short ones inside the record, long ones beside it.
class LockName {
 public:
  LockName() = default;
  LockName(const LockName&) = delete;
  LockName& operator=(const LockName&) = delete;
  ~LockName();

  // Once.
  void Set(absl::string_view name);
  [[nodiscard]] absl::string_view view() const;
  [[nodiscard]] size_t size() const { return length_; }

 private:
  static constexpr size_t kInlineBytes = 42;
  [[nodiscard]] char* long_name() const;

  uint16_t length_ = 0;
  char bytes_[kInlineBytes];  // or, for a longer name, a pointer to it
};

struct ModeCounts;
using ModeCountsSlot = Slot<ModeCounts>;

struct HoldRecord {
  SessionId session;
  Sequence acquire;
  FencingToken token;
  ClusterTime granted_at;
  WallTime granted_wall;
  HoldSpec spec;
  SessionSlot session_slot = kNoRecord;
  LockSlot lock = kNoRecord;
  HoldSlot previous = kNoRecord;
  HoldSlot next = kNoRecord;
  DeadlineHandle deadline_handle = kNoRecord;  // of the hold's maximum, or of when its names open
  HoldSlot next_part = kNoRecord;              // of a hold of several names, or of what is reserved

  [[nodiscard]] HoldState state() const { return spec.more ? spec.more->state : HoldState::kHeld; }
  [[nodiscard]] bool is_closed() const { return state() == HoldState::kClosed; }
  [[nodiscard]] bool is_part() const { return spec.more && spec.more->is_part; }
  [[nodiscard]] bool is_revoked() const { return spec.more && !spec.more->revoked_until.is_zero(); }
  // Its owner wants to know when it is in somebody's way, which it has not been yet.
  [[nodiscard]] bool awaits_mark() const {
    return spec.more && spec.more->wants_notice && !spec.more->is_wanted &&
           spec.more->state == HoldState::kHeld && !spec.more->is_part;
  }
  // Returns true if its claim leaves no room for another session's hold.
  [[nodiscard]] bool is_sole() const {
    return spec.mode == LockMode::kExclusive ||
           (spec.mode == LockMode::kPermits && spec.more->permits == spec.more->of);
  }
  // The one that it was granted with: whatever it is converted to, it keeps its place in the order
  // of holds and of deadlines.
  [[nodiscard]] FencingToken first_token() const {
    return spec.more && !spec.more->first_token.is_zero() ? spec.more->first_token : token;
  }
  // Whether it can get another mode: neither of several names nor of permits.
  [[nodiscard]] bool is_convertible() const {
    return !is_part() && next_part == kNoRecord && spec.mode != LockMode::kPermits;
  }
  // When the maximum is reached, as the server counts it; of a revoked one, when it is freed at the
  // latest; of a closed one, when its names open.
  [[nodiscard]] ClusterTime deadline() const {
    if (state() == HoldState::kClosed) return spec.more->closed_until;
    if (is_revoked()) return spec.more->revoked_until;
    return spec.max_hold_ms == 0 ? kNeverCluster : granted_at + ServerDurationMs(spec.max_hold_ms);
  }
};

// The chains of its holds and waiters (chain.h) begin here. It has no hold only between free and
// grant. From feature level 3 on, that may last for several entries (granter.h), or while all
// its waiters are absent.
struct LockRecord {
  HoldSlot first_hold = kNoRecord;
  WaiterSlot first_waiter = kNoRecord;
  uint32_t waiter_count = 0;
  ModeCountsSlot modes = kNoRecord;
  LockName name;
};

// What a held lock weighs: this, up to 21 bytes of the name index, 11 of the folder indexes and 24
// of its session's acquires, for a name of up to 42 bytes. The design allows 250.
static_assert(sizeof(LockRecord) + sizeof(HoldRecord) <= 152);

struct ModeCounts {
  // BitOf each mode in which somebody holds the lock.
  [[nodiscard]] uint32_t held_modes() const;

  std::array<uint32_t, kLockModeEnd> holds{};
  std::array<WaiterSlot, kLockModeEnd> first_waiter;  // that is present
  std::array<uint32_t, kLockModeEnd> absent_waiters{};
  uint32_t closed_holds = 0;           // included in `holds`
  uint64_t permits = 0;                // held
  HoldSlot first_granted = kNoRecord;  // the oldest hold that is not only reserved
  // The hold that waits for another mode, and the request for it. Both or none.
  HoldSlot converting = kNoRecord;
  WaiterSlot conversion = kNoRecord;
};

struct WaiterRecord {
  SessionId session;
  Sequence acquire;
  uint64_t position = 0;
  // The position with which it arrived, if it has drawn another since at feature level 6; or 0.
  uint64_t first_position = 0;
  ClusterTime deadline = kNeverCluster;
  // When it came to this name; kNeverCluster: before feature level 2.
  ClusterTime queued_at = kNeverCluster;
  HoldSpec spec;  // its mode and permits are those for this name
  SessionSlot session_slot = kNoRecord;
  LockSlot lock = kNoRecord;
  WaiterSlot previous = kNoRecord;
  WaiterSlot next = kNoRecord;
  // The chain of those that wait for the lock in the same mode.
  WaiterSlot previous_alike = kNoRecord;
  WaiterSlot next_alike = kNoRecord;
  DeadlineHandle deadline_handle = kNoRecord;
  HoldSlot reserved = kNoRecord;  // the first of the holds of names that it has taken
  bool is_absent = false;         // It then has no reservations, and is no conversion.

  // It has the lock, and waits for another mode.
  [[nodiscard]] bool is_conversion() const { return spec.more && !spec.more->converts.is_zero(); }
  [[nodiscard]] bool has_one_name() const { return reserved == kNoRecord && names() == 1; }
  // Names that it has not taken yet.
  [[nodiscard]] uint64_t names() const { return spec.more ? 1 + spec.more->also.size() : 1; }
};

// What a session asks for at one name.
struct Demand {
  SessionId session;
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;  // as in Claim
  uint64_t of = 0;
};
[[nodiscard]] inline Demand DemandOf(SessionId session, const Claim& claim) {
  return {session, claim.mode, claim.permits, claim.of};
}
[[nodiscard]] inline Demand DemandOf(SessionId session, const HoldSpec& spec) {
  return {session, spec.mode, spec.more->permits, spec.more->of};
}

class SnapshotWriter;

class LockTable {
 public:
  // `digest` outlives the table.
  LockTable(DigestSum* digest, const HashKey& hash_key)
      : digest_(digest),
        names_(this, hash_key),
        queues_(&waiters_, hash_key.low),
        mode_queues_(&waiters_, hash_key.low) {}

  [[nodiscard]] HashedName Hash(absl::string_view name) const { return names_.Hash(name); }
  [[nodiscard]] const NameIndex<LockTable, LockRecord>& names() const { return names_; }
  // Returns kNoRecord if the lock has neither holds nor waiters.
  [[nodiscard]] LockSlot Find(const HashedName& name) const {
    found_ = {names_.Find(name), name.hash};
    return found_.lock;
  }
  [[nodiscard]] LockSlot Find(absl::string_view name) const { return Find(Hash(name)); }
  // The lock's hold with this token; kNoRecord when it has none.
  [[nodiscard]] HoldSlot FindHold(LockSlot lock, FencingToken token) const;
  [[nodiscard]] const LockRecord& operator[](LockSlot lock) const { return locks_[lock]; }
  [[nodiscard]] const HoldRecord& hold(HoldSlot hold) const { return holds_[hold]; }
  [[nodiscard]] const WaiterRecord& waiter(WaiterSlot waiter) const { return waiters_[waiter]; }
  [[nodiscard]] const Slab<LockRecord>& slab() const { return locks_; }
  // These four indexes are in neither the digest nor a snapshot. The first has the locks with
  // waiters, and the second the locks of which a hold is or was closed.
  [[nodiscard]] const SlotSet<LockRecord>& contended() const { return contended_; }
  [[nodiscard]] const SlotSet<LockRecord>& ever_closed() const { return ever_closed_; }
  [[nodiscard]] const FolderIndex& lock_folders() const { return lock_folders_; }
  [[nodiscard]] const FolderIndex& hold_folders() const { return hold_folders_; }

  // Whether a new request can take the name at once: it is compatible with all holds, and nobody
  // whom it would pass waits.
  [[nodiscard]] bool IsOpenTo(LockSlot lock, const Demand& demand) const;
  // Returns the length of the longest prefix of `claims` that a new request can take at once.
  [[nodiscard]] size_t CountOpen(SessionId session, const std::vector<Claim>& claims) const;
  // Of those that wait and could take the name now, the conversion, or else the one with the
  // smallest position; kNoRecord: there is none.
  [[nodiscard]] WaiterSlot NextToTake(LockSlot lock) const;
  // Whether a claim of its name conflicts with its mode, or lacks permits of which it has some.
  [[nodiscard]] bool IsInTheWay(HoldSlot hold, const Demand& demand) const;
  // The same of any request that waits there; of those for permits, only the first one counts.
  [[nodiscard]] bool IsWaitedFor(HoldSlot hold) const;
  // Whether the lock's other holds let this one have another mode. Who waits does not matter.
  [[nodiscard]] bool CanConvert(HoldSlot hold, LockMode mode) const;
  // The waiting request that converts a hold of this lock; kNoRecord: there is none.
  [[nodiscard]] WaiterSlot ConversionAt(LockSlot lock) const {
    const ModeCountsSlot modes = locks_[lock].modes;
    return modes == kNoRecord ? kNoRecord : modes_[modes].conversion;
  }
  // The same of one hold.
  [[nodiscard]] WaiterSlot ConversionOf(HoldSlot hold) const {
    const ModeCountsSlot modes = locks_[holds_[hold].lock].modes;
    const bool waits = modes != kNoRecord && modes_[modes].converting == hold;
    return waits ? modes_[modes].conversion : kNoRecord;
  }
  [[nodiscard]] uint64_t HoldsOf(LockSlot lock) const;
  // Returns true if all holds of a held lock are closed.
  [[nodiscard]] bool IsClosed(LockSlot lock) const;
  // The smallest first token of its holds, reserved ones aside.
  [[nodiscard]] FencingToken FloorOf(LockSlot lock) const;

  // A record for a name that has none; it must be held before the command is over.
  LockSlot Create(const HashedName& name);
  LockSlot FindOrCreate(absl::string_view name);
  // Of a lock that is neither held nor waited for.
  void Erase(LockSlot lock);

  // `hold` has all but lock, previous and next; its token is above those of the lock's others.
  HoldSlot AddHold(LockSlot lock, const HoldRecord& hold);
  void RemoveHold(HoldSlot hold);
  // Another value, or another state; the mode stays.
  void ChangeHold(HoldSlot hold, HoldExtras extras);
  // The hold goes by another acquire and has another mode, and perhaps a later token. It keeps its
  // place among the others.
  void ConvertHold(HoldSlot hold, Sequence acquire, LockMode mode, FencingToken token);
  // `waiter` has all but lock, previous and next. Its position decides its place.
  WaiterSlot Enqueue(LockSlot lock, const WaiterRecord& waiter);
  // `waiter` converts this hold, the only one of its lock that waits for that.
  WaiterSlot AddConversion(HoldSlot hold, const WaiterRecord& waiter);
  void RemoveWaiter(WaiterSlot waiter);

  void set_hold_deadline_handle(HoldSlot hold, DeadlineHandle handle) {
    holds_[hold].deadline_handle = handle;
  }
  void set_waiter_deadline_handle(WaiterSlot waiter, DeadlineHandle handle) {
    waiters_[waiter].deadline_handle = handle;
  }
  void set_session_slot(HoldSlot hold, SessionSlot slot) { holds_[hold].session_slot = slot; }
  void set_next_part(HoldSlot hold, HoldSlot part) { holds_[hold].next_part = part; }
  void set_reserved(WaiterSlot waiter, HoldSlot hold) { waiters_[waiter].reserved = hold; }

  // From now on, a claim of permits must also fit the sizes that other sessions' holds state.
  void EnforceSizes() { enforces_sizes_ = true; }

  // From here on the writer is told what changes, before it does; until it is nullptr again.
  void set_snapshot(SnapshotWriter* snapshot) { snapshot_ = snapshot; }

  [[nodiscard]] uint64_t hold_count() const { return holds_.live_count(); }
  [[nodiscard]] uint64_t waiter_count() const { return waiters_.live_count(); }
  // Names that waiters have not taken yet.
  [[nodiscard]] uint64_t waiting_names() const { return waiting_names_; }
  // Records of holds of several names, beside that of the last one, and of reserved names.
  [[nodiscard]] uint64_t part_count() const { return part_count_; }
  // Of the values of all holds and waiters.
  [[nodiscard]] uint64_t value_bytes() const { return value_bytes_; }

  // Hashing and copying a record takes time in proportion to its size. Its *bulk* expresses this in
  // units of clean-up: one for each 256 bytes of its names and value, or 0 below 512 bytes. Each
  // further name of a request counts as 128 more bytes.
  [[nodiscard]] uint64_t BulkOf(const HoldRecord& hold) const {
    return BulkOf(hold.lock, hold.spec);
  }
  [[nodiscard]] uint64_t BulkOf(const WaiterRecord& waiter) const {
    return BulkOf(waiter.lock, waiter.spec);
  }
  // Return the bulk of the records that ending a hold or a wait removes, plus that of the first
  // waiter at each freed name, which may be granted next.
  [[nodiscard]] uint64_t BulkOfEnding(HoldSlot hold) const;
  [[nodiscard]] uint64_t BulkOfEnding(WaiterSlot waiter) const;
  // Returns the bulk of all holds and waiters.
  [[nodiscard]] uint64_t bulk() const { return bulk_; }

  // The holds and waiters that the running sum lacks (young_slots.h).
  void AddYoungTo(DigestSum* digest) const;
  void SumYoung();

  // -- for invariants.h --
  [[nodiscard]] const Slab<ModeCounts>& mode_slab() const { return modes_; }
  [[nodiscard]] const Slab<HoldRecord>& hold_slab() const { return holds_; }
  [[nodiscard]] const Slab<WaiterRecord>& waiter_slab() const { return waiters_; }
  [[nodiscard]] const SemaphoreSizes& sizes() const { return sizes_; }
  [[nodiscard]] bool enforces_sizes() const { return enforces_sizes_; }
  // Names in the index.
  [[nodiscard]] uint64_t name_count() const { return names_.size(); }
  // What all holds and waiters contribute to the digest.
  void AddTo(DigestSum* digest) const;

 private:
  static constexpr size_t kBulkyBytesMin = 512;

  friend class NameIndex<LockTable, LockRecord>;
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h
  [[nodiscard]] absl::string_view NameOf(LockSlot lock) const { return locks_[lock].name.view(); }
  // Makes them if there are none.
  ModeCounts& ModesOf(LockSlot lock);
  [[nodiscard]] bool Fits(LockSlot lock, const Demand& demand) const;
  // Whether a request in this mode has to let the lock's waiting conversion go first.
  [[nodiscard]] bool IsBehindConversion(const ModeCounts& modes, LockMode mode) const;
  WaiterSlot AddWaiter(LockSlot lock, const WaiterRecord& waiter);
  // Where the first one is that waits in this mode. Of a lock without ModeCounts a copy, which
  // `spare` holds: there it is the first of all.
  WaiterSlot* FirstAlike(LockRecord& record, LockMode mode, WaiterSlot* spare);

  [[nodiscard]] uint64_t BulkOf(LockSlot lock, const HoldSpec& spec) const {
    const size_t name_bytes = locks_[lock].name.size();
    return !spec.more && name_bytes < kBulkyBytesMin ? 0 : BulkOfLarge(name_bytes, *spec.more);
  }
  [[nodiscard]] static uint64_t BulkOfLarge(size_t name_bytes, const HoldExtras& more);
  // Counts a record that is about to become young, after summing the young ones if they are too
  // bulky.
  void AddYoungBulk(uint64_t bulk);

  // Before a record changes or goes: takes it out of the running sum.
  void MakeHoldYoung(HoldSlot hold);
  void MakeWaiterYoung(WaiterSlot waiter);

  DigestSum* digest_;
  YoungSlots<HoldRecord> young_holds_;
  YoungSlots<WaiterRecord> young_waiters_;
  Slab<LockRecord> locks_;
  Slab<HoldRecord> holds_;
  Slab<WaiterRecord> waiters_;
  Slab<ModeCounts> modes_;
  NameIndex<LockTable, LockRecord> names_;
  OrderedChains<WaiterRecord, &WaiterRecord::previous, &WaiterRecord::next> queues_;
  OrderedChains<WaiterRecord, &WaiterRecord::previous_alike, &WaiterRecord::next_alike>
      mode_queues_;
  SlotSet<LockRecord> contended_;
  SlotSet<LockRecord> ever_closed_;
  FolderIndex lock_folders_;
  FolderIndex hold_folders_;
  // What Find found last. A release finds its lock and erases it, with one hash.
  mutable struct {
    LockSlot lock = kNoRecord;
    uint32_t hash = 0;
  } found_;
  // Holds of locks with ModeCounts, by token and lock: there may be many of one lock.
  IndexMap<std::pair<uint64_t, LockSlot>, HoldSlot> holds_by_token_;
  SemaphoreSizes sizes_;
  bool enforces_sizes_ = false;
  uint64_t waiting_names_ = 0;
  uint64_t part_count_ = 0;
  uint64_t value_bytes_ = 0;
  uint64_t bulk_ = 0;
  uint64_t young_bulk_ = 0;  // an upper bound
  SnapshotWriter* snapshot_ = nullptr;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_LOCK_TABLE_H_
