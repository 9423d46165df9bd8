// HoldEnds: records how the last writer's hold of a name ended, unless it was released. The next
// holder's grant reports that end, because the holder may have to clean up after the previous one.
//
// Every holder is told the end of an exclusive hold. From feature level 7 on, the table also has the
// ends of *siblings*: writers that can share their name, such as holders of permits. Only a *sole*
// holder is told of those, because any other would clean up beside siblings that still work.
//
// A record is dropped when a later sole holder uses and releases the lock, or when the table exceeds
// kHoldEndsMax names. Below feature level 7, it also expires. If the oldest record is evicted for
// space, every name without a record is reported as kUnknown until an hour after the evicted hold
// ended. Without that bound, one crash of a large client would make all holders clean up for ever.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_HOLD_ENDS_H_
#define LOCKD_SERVER_STATE_TABLES_HOLD_ENDS_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/time.h"
#include "server/state/containers/index_map.h"
#include "server/state/containers/slab.h"
#include "server/state/digest.h"
#include "server/state/types.h"

namespace lockd::state {

class SnapshotWriter;

class HoldEnds {
 public:
  struct Record;
  using RecordSlot = Slot<Record>;
  struct Record {
    std::string name;
    HoldEnd end = HoldEnd::kUnknown;
    ClusterTime at;
    bool is_sibling = false;
    uint64_t number = 0;  // ascends in insertion order; local to this replica
    RecordSlot previous = kNoRecord;
    RecordSlot next = kNoRecord;
  };
  // The result of Find(). A more recent end compares greater, so the maximum over several names is
  // their most recent end. `number` is 0 if the name has no record.
  struct Known {
    uint64_t number = 0;
    HoldEnd end = HoldEnd::kReleased;
    // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is the compiler's.
    friend auto operator<=>(const Known&, const Known&) = default;
  };

  // `digest` must outlive the table.
  HoldEnds(DigestSum* digest, const HashKey& hash_key) : digest_(digest), names_(this, hash_key) {}

  // If true, Find() reports kReleased for every name.
  [[nodiscard]] bool empty() const { return first_ == kNoRecord && !lost_at_.has_value(); }
  [[nodiscard]] Known Find(absl::string_view name, ClusterTime now, uint32_t feature_level,
                           bool is_sole = true) const;

  // Records an end. It replaces any earlier record of `name`, except that a sibling's end leaves
  // that of an exclusive hold in place. `at` must never decrease. Returns true if the oldest record
  // was evicted to make room.
  bool Remember(absl::string_view name, HoldEnd end, ClusterTime at, bool is_sibling = false);
  // Removes the record of `name`, because its last hold was released.
  void Forget(absl::string_view name);
  // Removes a bounded number of expired records.
  void ForgetOld(ClusterTime now, uint32_t feature_level);
  // Sets the end time of the last record that was evicted for space.
  void set_lost_at(std::optional<ClusterTime> at);

  // Makes the table notify `snapshot` before it removes a record. nullptr stops the notifications.
  void set_snapshot(SnapshotWriter* snapshot) { snapshot_ = snapshot; }

  // -- for snapshots and invariants.h --
  [[nodiscard]] RecordSlot first() const { return first_; }  // the oldest record, or kNoRecord
  [[nodiscard]] const Record& operator[](RecordSlot id) const { return records_[id]; }
  [[nodiscard]] const Slab<Record>& slab() const { return records_; }
  [[nodiscard]] std::optional<ClusterTime> lost_at() const { return lost_at_; }
  // Returns the time of the most recent end, if any.
  [[nodiscard]] std::optional<ClusterTime> last_at() const {
    return first_ == kNoRecord ? lost_at_ : records_[records_[first_].previous].at;
  }
  [[nodiscard]] uint64_t last_number() const { return last_number_; }
  [[nodiscard]] RecordSlot FindRecord(absl::string_view name) const {
    return first_ == kNoRecord ? first_ : names_.Find(names_.Hash(name));
  }
  [[nodiscard]] uint64_t name_count() const { return names_.size(); }
  void AddTo(DigestSum* digest) const;

 private:
  friend class NameIndex<HoldEnds, Record>;
  friend struct LockDatabaseCorruptor;  // tests/server/state/corruptor.h
  [[nodiscard]] absl::string_view NameOf(RecordSlot id) const { return records_[id].name; }
  void Remove(RecordSlot id);

  DigestSum* digest_;
  Slab<Record> records_;
  NameIndex<HoldEnds, Record> names_;
  RecordSlot first_ = kNoRecord;  // the head of the chain (chain.h)
  uint64_t last_number_ = 0;
  std::optional<ClusterTime> lost_at_;
  SnapshotWriter* snapshot_ = nullptr;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_HOLD_ENDS_H_
