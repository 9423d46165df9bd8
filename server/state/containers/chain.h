// Chain: records of a slab one after the other, in the order in which they came.
//
//   first ──► record ──next──► record ──next──► record     the last one has no next
//               │                                  ▲
//               └─────────────previous─────────────┘       the first one knows the last
//
// So the id of the first one is all that the owner keeps, and adding and removing look at few
// records, however long the chain is. A record has `previous` and `next`, which nobody else sets.
// If records stand in a second chain, its functions are told which members that one has.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_CHAIN_H_
#define LOCKD_SERVER_STATE_CONTAINERS_CHAIN_H_

#include "server/state/containers/slab.h"

namespace lockd::state {

// kNoRecord: the chain is empty.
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
