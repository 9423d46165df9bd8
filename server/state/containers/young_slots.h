// YoungSlots: the slots of a slab whose records are not in the digest's running sum yet.
//
// Most holds and replies live for a millisecond, and the digest is read once in a thousand entries.
// So a record that is made or changed is only noted here, and most are gone before anybody hashes
// them. A slot stays young when its record goes, and so is the next record in it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_YOUNG_SLOTS_H_
#define LOCKD_SERVER_STATE_CONTAINERS_YOUNG_SLOTS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/state/containers/slot.h"

namespace lockd::state {

// Of each kind. To hash so many takes a fraction of a millisecond.
inline constexpr size_t kYoungRecordsMax = 2'048;

template <typename T>
class YoungSlots {
 public:
  [[nodiscard]] bool Has(Slot<T> slot) const {
    return WordOf(slot) < bits_.size() && (bits_[WordOf(slot)] & BitOf(slot)) != 0;
  }
  [[nodiscard]] bool is_full() const { return slots_.size() >= kYoungRecordsMax; }
  [[nodiscard]] const std::vector<Slot<T>>& slots() const { return slots_; }

  // One that is not young.
  void Add(Slot<T> slot) {
    if (WordOf(slot) >= bits_.size()) bits_.resize(WordOf(slot) + 1);
    bits_[WordOf(slot)] |= BitOf(slot);
    slots_.push_back(slot);
  }
  void Clear() {
    for (const Slot<T> slot : slots_) bits_[WordOf(slot)] = 0;
    slots_.clear();
  }

 private:
  static size_t WordOf(Slot<T> slot) { return slot.index() / 64; }
  static uint64_t BitOf(Slot<T> slot) { return uint64_t{1} << (slot.index() % 64); }

  std::vector<Slot<T>> slots_;
  std::vector<uint64_t> bits_;  // by slot
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_YOUNG_SLOTS_H_
