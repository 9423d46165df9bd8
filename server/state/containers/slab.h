// Slab: records in chunks, addressed by Slot<T>. A record never moves while it lives, growing
// never copies one, and a slot is half a pointer.
//
// Freed slots are used again, last freed first; so slots depend on history and must not show in
// anything that replicas compare. Chunks are kept for the life of the slab.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_SLAB_H_
#define LOCKD_SERVER_STATE_CONTAINERS_SLAB_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "protocol/base/check.h"
#include "server/state/containers/slot.h"

namespace lockd::state {

template <typename T>
class Slab {
 public:
  // Visits the live slots in ascending order. The current slot may be freed during the walk.
  class LiveSlots {
   public:
    explicit LiveSlots(const Slab* slab) : slab_(slab) { SkipFree(); }
    [[nodiscard]] LiveSlots begin() const { return *this; }
    [[nodiscard]] std::default_sentinel_t end() const { return {}; }
    bool operator==(std::default_sentinel_t) const { return index_ == slab_->end_index_; }
    Slot<T> operator*() const { return Slot<T>(index_); }
    void operator++() {
      ++index_;
      SkipFree();
    }

   private:
    void SkipFree() {
      while (index_ < slab_->end_index_ && !slab_->IsLive(Slot<T>(index_))) ++index_;
    }

    const Slab* slab_;
    uint32_t index_ = 0;
  };

  Slab() = default;
  Slab(const Slab&) = delete;
  Slab& operator=(const Slab&) = delete;
  ~Slab() {
    for (const Slot<T> slot : live_slots()) (*this)[slot].~T();
  }

  // Constructs a record from the arguments and returns its slot.
  template <typename... Args>
  Slot<T> Allocate(const Args&... args) {
    uint32_t index = free_head_;
    if (index != Slot<T>::kNoIndex) {
      std::memcpy(&free_head_, Place(index), sizeof(free_head_));
    } else {
      LOCKD_CHECK(end_index_ < Slot<T>::kNoIndex, "a slab is full");
      index = end_index_++;
      if (index / kChunkRecords == chunks_.size()) chunks_.emplace_back(new Chunk);
    }
    new (Place(index)) T(args...);
    LiveWord(index) |= LiveBit(index);
    ++live_count_;
    return Slot<T>(index);
  }

  void Free(Slot<T> slot) {
    const uint32_t index = slot.index();
    (*this)[slot].~T();
    LiveWord(index) &= ~LiveBit(index);
    std::memcpy(Place(index), &free_head_, sizeof(free_head_));
    free_head_ = index;
    --live_count_;
  }

  [[nodiscard]] T& operator[](Slot<T> slot) {
    return *std::launder(reinterpret_cast<T*>(Place(slot.index())));
  }
  [[nodiscard]] const T& operator[](Slot<T> slot) const { return const_cast<Slab&>(*this)[slot]; }

  [[nodiscard]] LiveSlots live_slots() const { return LiveSlots(this); }
  // Every slot that was ever allocated has an index below this one.
  [[nodiscard]] uint32_t end_index() const { return end_index_; }
  // The slot's index must be below end_index().
  [[nodiscard]] bool IsLive(Slot<T> slot) const {
    return (const_cast<Slab*>(this)->LiveWord(slot.index()) & LiveBit(slot.index())) != 0;
  }
  // Like IsLive, but accepts any slot, including kNoRecord.
  [[nodiscard]] bool Contains(Slot<T> slot) const {
    return slot.index() < end_index_ && IsLive(slot);
  }
  [[nodiscard]] uint32_t live_count() const { return live_count_; }
  // Returns the first live index in [from, end), but examines only the group of 64 indexes that
  // contains `from`. If none of those is live, returns the start of the next group, or `end`.
  [[nodiscard]] uint32_t NextLive(uint32_t from, uint32_t end) const {
    if (from >= end) return end;
    const uint64_t live = const_cast<Slab*>(this)->LiveWord(from) >> (from % 64);
    const uint32_t to_word_end = 64 - from % 64;
    const uint32_t ahead = live == 0 ? to_word_end : static_cast<uint32_t>(std::countr_zero(live));
    return std::min(end, from + ahead);
  }

 private:
  static constexpr uint32_t kChunkRecords = 1024;
  static_assert(sizeof(T) >= sizeof(uint32_t), "a free record holds the next free index");

  struct Chunk {
    std::array<uint64_t, kChunkRecords / 64> live{};
    // Left uninitialised: a chunk's pages are touched as its records come into use.
    alignas(T) std::byte records[sizeof(T) * kChunkRecords];
  };

  std::byte* Place(uint32_t index) {
    return chunks_[index / kChunkRecords]->records + sizeof(T) * (index % kChunkRecords);
  }
  uint64_t& LiveWord(uint32_t index) {
    return chunks_[index / kChunkRecords]->live[index % kChunkRecords / 64];
  }
  static uint64_t LiveBit(uint32_t index) { return uint64_t{1} << (index % 64); }

  std::vector<std::unique_ptr<Chunk>> chunks_;
  uint32_t end_index_ = 0;
  uint32_t free_head_ = Slot<T>::kNoIndex;
  uint32_t live_count_ = 0;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_SLAB_H_
