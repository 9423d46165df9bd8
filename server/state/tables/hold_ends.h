// HoldEnds: how the last exclusive holds have ended, of the names where that was no release. Who
// gets such a lock next may have to clean up after its last owner.
//
//   Remember ──► newest ... oldest ──► forgotten: after an hour, or for want of room
//                    └──► forgotten: somebody was told, and has released the lock
//
// At most kHoldEndsMax names are remembered. When the oldest one has to go for a newer one, nothing
// is certain for an hour of any name that is not here.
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
    uint64_t number =
        0;  // ascends in the order in which they were remembered; each node has its own
    RecordSlot previous = kNoRecord;
    RecordSlot next = kNoRecord;
  };
  // What is known of a name. Of several names, the greatest one counts: it was remembered last.
  struct Known {
    uint64_t number = 0;
    HoldEnd end = HoldEnd::kReleased;
    // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is the compiler's.
    friend auto operator<=>(const Known&, const Known&) = default;
  };

  // `digest` outlives the table.
  HoldEnds(DigestSum* digest, const HashKey& hash_key) : digest_(digest), names_(this, hash_key) {}

  // Then nothing but releases is known of any name.
  [[nodiscard]] bool empty() const { return first_ == kNoRecord && !lost_at_.has_value(); }
  [[nodiscard]] Known Find(absl::string_view name, ClusterTime now) const;

  // Instead of what was known of this name. `at` never decreases.
  void Remember(absl::string_view name, HoldEnd end, ClusterTime at);
  // The last hold was released.
  void Forget(absl::string_view name);
  // What is too old: some of it, if it is much.
  void ForgetOld(ClusterTime now);
  // One of another name had to go for want of room; the last one of them ended at this time.
  void set_lost_at(std::optional<ClusterTime> at);

  // From here on the writer is told what goes, before it does; until it is nullptr again.
  void set_snapshot(SnapshotWriter* snapshot) { snapshot_ = snapshot; }

  // -- for snapshots and invariants.h --
  [[nodiscard]] RecordSlot first() const { return first_; }  // the oldest; kNoRecord: there is none
  [[nodiscard]] const Record& operator[](RecordSlot id) const { return records_[id]; }
  [[nodiscard]] const Slab<Record>& slab() const { return records_; }
  [[nodiscard]] std::optional<ClusterTime> lost_at() const { return lost_at_; }
  // When the last one of all ended.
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
  RecordSlot first_ = kNoRecord;  // of their chain (chain.h)
  uint64_t last_number_ = 0;
  std::optional<ClusterTime> lost_at_;
  SnapshotWriter* snapshot_ = nullptr;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_HOLD_ENDS_H_
