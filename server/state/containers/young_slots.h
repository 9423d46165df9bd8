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

namespace lockd::state {

// Of each kind. To hash so many takes a fraction of a millisecond.
inline constexpr size_t kYoungRecordsMax = 2'048;

class YoungSlots {
 public:
  [[nodiscard]] bool Has(uint32_t slot) const {
    return slot / 64 < bits_.size() && (bits_[slot / 64] & BitOf(slot)) != 0;
  }
  [[nodiscard]] bool is_full() const { return slots_.size() >= kYoungRecordsMax; }
  [[nodiscard]] const std::vector<uint32_t>& slots() const { return slots_; }

  // One that is not young.
  void Add(uint32_t slot) {
    if (slot / 64 >= bits_.size()) bits_.resize(slot / 64 + 1);
    bits_[slot / 64] |= BitOf(slot);
    slots_.push_back(slot);
  }
  void Clear() {
    for (const uint32_t slot : slots_) bits_[slot / 64] = 0;
    slots_.clear();
  }

 private:
  static uint64_t BitOf(uint32_t slot) { return uint64_t{1} << (slot % 64); }

  std::vector<uint32_t> slots_;
  std::vector<uint64_t> bits_;  // by slot
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_YOUNG_SLOTS_H_
