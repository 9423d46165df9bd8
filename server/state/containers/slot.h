// Slot<T>: the typed 32-bit id of a record in a Slab<T>.
//
// Slots of different record types do not convert to each other or to integers, so a waiter's slot
// cannot be used to look up a hold. A slot's value depends on the history of the slab and differs
// between replicas. It must not affect any result, event or digest.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_SLOT_H_
#define LOCKD_SERVER_STATE_CONTAINERS_SLOT_H_

#include <compare>
#include <cstdint>
#include <limits>
#include <utility>

namespace lockd::state {

// The null value of every Slot type, as std::nullopt is for std::optional.
struct NoRecord {};
inline constexpr NoRecord kNoRecord{};

template <typename T>
class Slot {
 public:
  static constexpr uint32_t kNoIndex = std::numeric_limits<uint32_t>::max();

  constexpr Slot() = default;  // equal to kNoRecord
  // NOLINTNEXTLINE(google-explicit-constructor): kNoRecord converts to every Slot type.
  constexpr Slot(NoRecord) {}
  constexpr explicit Slot(uint32_t index) : index_(index) {}

  // Returns the position in the slab, for containers and for cursors that walk the slab.
  [[nodiscard]] constexpr uint32_t index() const { return index_; }

  // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is in compiler-generated code.
  friend constexpr auto operator<=>(Slot, Slot) = default;

  template <typename H>
  friend H AbslHashValue(H state, Slot slot) {
    return H::combine(std::move(state), slot.index_);
  }

 private:
  uint32_t index_ = kNoIndex;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_SLOT_H_
