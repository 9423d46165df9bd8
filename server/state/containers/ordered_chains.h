// OrderedChains keeps chains (chain.h) in the order of their records' `position`.
//
// Nearly every record is appended. To insert one elsewhere without walking a long chain, a sorted
// index lists a sample of the records, and the walk starts at the nearest of them. The sample
// differs between replicas, and affects only the speed.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_ORDERED_CHAINS_H_
#define LOCKD_SERVER_STATE_CONTAINERS_ORDERED_CHAINS_H_

#include <cstdint>
#include <iterator>
#include <utility>

#include "absl/container/btree_map.h"
#include "server/state/containers/chain.h"

namespace lockd::state {

template <typename T, Slot<T> T::*kPrevious, Slot<T> T::*kNext>
class OrderedChains {
 public:
  // `records` must outlive this object. `salt` hides the sample from clients.
  OrderedChains(Slab<T>* records, uint64_t salt) : records_(*records), salt_(salt) {}

  // `chain` is a number that identifies the chain at `first`, which has at most `length` records.
  void Insert(uint64_t chain, uint64_t length, Slot<T>* first, Slot<T> id) {
    const uint64_t position = records_[id].position;
    const bool is_last =
        *first == kNoRecord || records_[records_[*first].*kPrevious].position < position;
    const Slot<T> next = is_last ? kNoRecord : FirstAfter(chain, *first, position);
    InsertIntoChain<T, kPrevious, kNext>(records_, first, next, id);
    if (length > kUnsampledLengthMax && IsSampled(position)) sample_[{chain, position}] = id;
  }

  void Remove(uint64_t chain, Slot<T>* first, Slot<T> id) {
    const uint64_t position = records_[id].position;
    if (!sample_.empty() && IsSampled(position)) sample_.erase({chain, position});
    RemoveFromChain<T, kPrevious, kNext>(records_, first, id);
  }

 private:
  static constexpr uint64_t kUnsampledLengthMax = 64;

  // Fibonacci hashing selects one position in 16.
  [[nodiscard]] bool IsSampled(uint64_t position) const {
    return ((position ^ salt_) * 0x9e3779b97f4a7c15) >> 60 == 0;
  }

  [[nodiscard]] Slot<T> FirstAfter(uint64_t chain, Slot<T> first, uint64_t position) const {
    const auto after = sample_.lower_bound({chain, position});
    const bool has_earlier = after != sample_.begin() && std::prev(after)->first.first == chain;
    Slot<T> id = has_earlier ? std::prev(after)->second : first;
    while (records_[id].position < position) id = records_[id].*kNext;
    return id;
  }

  Slab<T>& records_;
  const uint64_t salt_;
  absl::btree_map<std::pair<uint64_t, uint64_t>, Slot<T>> sample_;  // by chain and position
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_ORDERED_CHAINS_H_
