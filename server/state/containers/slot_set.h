// SlotSet: a set of slots of one slab, as a bitmap. Adding and removing take a few instructions,
// and a search skips 64 absent slots at a time.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_SLOT_SET_H_
#define LOCKD_SERVER_STATE_CONTAINERS_SLOT_SET_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/state/containers/slot.h"

namespace lockd::state {

template <typename T>
class SlotSet {
 public:
  [[nodiscard]] bool Has(Slot<T> slot) const {
    return WordOf(slot) < words_.size() && (words_[WordOf(slot)] & BitOf(slot)) != 0;
  }
  void Add(Slot<T> slot) {
    if (WordOf(slot) >= words_.size()) words_.resize(WordOf(slot) + 1);
    words_[WordOf(slot)] |= BitOf(slot);
  }
  // The slot must be in the set.
  void Remove(Slot<T> slot) { words_[WordOf(slot)] &= ~BitOf(slot); }

  // All slots of the set have an index below this one.
  [[nodiscard]] uint64_t end_index() const { return uint64_t{64} * words_.size(); }
  // Returns the first index in [from, end) that is in the set. If there is none, returns the lesser
  // of `end` and end_index().
  [[nodiscard]] uint64_t Next(uint64_t from, uint64_t end) const {
    end = std::min(end, end_index());
    for (; from < end; from += 64 - from % 64) {
      const uint64_t ahead = words_[from / 64] >> (from % 64);
      if (ahead != 0) return std::min(end, from + static_cast<uint64_t>(std::countr_zero(ahead)));
    }
    return end;
  }
  // Like FolderIndex::Skip: returns `from` if it is in the set, and otherwise a higher index before
  // which none is.
  [[nodiscard]] uint64_t Skip(uint64_t from) const {
    return from < end_index() ? Next(from, from + kSkippedMax) : Slot<T>::kNoIndex;
  }

 private:
  // Passing over so many takes about as long as examining one record.
  static constexpr uint64_t kSkippedMax = 4'096;

  static size_t WordOf(Slot<T> slot) { return slot.index() / 64; }
  static uint64_t BitOf(Slot<T> slot) { return uint64_t{1} << (slot.index() % 64); }

  std::vector<uint64_t> words_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_SLOT_SET_H_
