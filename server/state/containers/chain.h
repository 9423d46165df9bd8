// Chain: an intrusive doubly linked list of slab records.
//
//   first ──► record ──next──► record ──next──► record     the last record has no `next`
//                │                                  ▲
//                └─────────────previous─────────────┘      the first points back to the last
//
// The owner stores only the slot of the first record, and appending and removing take constant
// time. Only these functions may write a record's `previous` and `next`. If a record is also in a
// second chain, pass that chain's members as template arguments.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_CHAIN_H_
#define LOCKD_SERVER_STATE_CONTAINERS_CHAIN_H_

#include "server/state/containers/slab.h"

namespace lockd::state {

// Returns the last record, or kNoRecord if the chain is empty.
template <typename T>
[[nodiscard]] Slot<T> LastOfChain(const Slab<T>& records, Slot<T> first) {
  return first == kNoRecord ? kNoRecord : records[first].previous;
}

template <typename T, Slot<T> T::*kPrevious = &T::previous, Slot<T> T::*kNext = &T::next>
void AppendToChain(Slab<T>& records, Slot<T>* first, Slot<T> id) {
  T& added = records[id];
  added.*kNext = kNoRecord;
  if (*first == kNoRecord) {
    added.*kPrevious = id;
    *first = id;
    return;
  }
  T& oldest = records[*first];
  added.*kPrevious = oldest.*kPrevious;
  records[oldest.*kPrevious].*kNext = id;
  oldest.*kPrevious = id;
}

// Inserts `id` before `next`, or at the end if that is kNoRecord.
template <typename T, Slot<T> T::*kPrevious = &T::previous, Slot<T> T::*kNext = &T::next>
void InsertIntoChain(Slab<T>& records, Slot<T>* first, Slot<T> next, Slot<T> id) {
  if (next == kNoRecord) return AppendToChain<T, kPrevious, kNext>(records, first, id);
  const Slot<T> previous = records[next].*kPrevious;
  records[id].*kPrevious = previous;
  records[id].*kNext = next;
  records[next].*kPrevious = id;
  (next == *first ? *first : records[previous].*kNext) = id;
}

template <typename T, Slot<T> T::*kPrevious = &T::previous, Slot<T> T::*kNext = &T::next>
void RemoveFromChain(Slab<T>& records, Slot<T>* first, Slot<T> id) {
  const T& gone = records[id];
  const Slot<T> previous = gone.*kPrevious;
  const Slot<T> next = gone.*kNext;
  records[next == kNoRecord ? *first : next].*kPrevious = previous;
  (id == *first ? *first : records[previous].*kNext) = next;
}

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_CHAIN_H_
