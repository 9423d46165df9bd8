// LockMode: which other holders a lock admits at the same time.
//
//                              IS   IX   S    U    SIX  X    permits
//   kIntentShared              yes  yes  yes  yes  yes  -    -
//   kIntentExclusive           yes  yes  -    -    -    -    -
//   kShared                    yes  -    yes  yes  -    -    -
//   kUpdate                    yes  -    yes  -    -    -    -
//   kSharedIntentExclusive     yes  -    -    -    -    -    -
//   kExclusive                 -    -    -    -    -    -    -
//   kPermits                   -    -    -    -    -    -    yes, while there are enough
//
// The intent modes are for locks that form a tree, such as a table and its rows. To lock a row,
// hold the table with an intent: kIntentShared to read the row, kIntentExclusive to write it. A
// client that needs the whole table then locks only the table, and waits for the row holders whose
// intents conflict with its mode. WithParents (lock_tree.h) derives the intents from the names.
//
// Clients, servers and tools all use the table kLockModes. To add a mode, append an enumerator, a
// row, and a value of LockMode in lock.proto.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_LOCK_MODE_H_
#define LOCKD_PROTOCOL_BASE_LOCK_MODE_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd {

// The order is part of the wire, log and snapshot formats; see EncodeLockMode.
enum class LockMode : uint8_t {
  kExclusive,              // one writer and no other holder
  kShared,                 // any number of readers
  kUpdate,                 // one reader that intends to write, together with other readers
  kIntentShared,           // reads some children of the resource
  kIntentExclusive,        // writes some children of the resource
  kSharedIntentExclusive,  // reads the whole resource and writes some children
  kPermits,                // some of a semaphore's permits
};

// Returns the bit that represents `mode` in a set of modes. The mode must be valid.
[[nodiscard]] constexpr uint32_t BitOf(LockMode mode) {
  return uint32_t{1} << static_cast<uint8_t>(mode);
}

struct LockModeRow {
  LockMode mode;
  absl::string_view name;  // in flags, JSON and messages
  absl::string_view abbreviation;
  uint32_t feature_level;    // the lowest level at which a cluster accepts the mode
  uint32_t compatible_with;  // the set of modes that other holders may have at the same time
};

// Indexed by mode.
inline constexpr auto kLockModes = [] {
  using Mode = LockMode;
  using Row = LockModeRow;
  // Compatibility is symmetric, so each pair of modes is listed once, in the later row.
  std::array rows = {
      Row{Mode::kExclusive, "exclusive", "X", 1, 0},
      Row{Mode::kShared, "shared", "S", 2, BitOf(Mode::kShared)},
      Row{Mode::kUpdate, "update", "U", 2, BitOf(Mode::kShared)},
      Row{Mode::kIntentShared, "intent-shared", "IS", 2,
          BitOf(Mode::kShared) | BitOf(Mode::kUpdate) | BitOf(Mode::kIntentShared)},
      Row{Mode::kIntentExclusive, "intent-exclusive", "IX", 2,
          BitOf(Mode::kIntentShared) | BitOf(Mode::kIntentExclusive)},
      Row{Mode::kSharedIntentExclusive, "shared-intent-exclusive", "SIX", 2,
          BitOf(Mode::kIntentShared)},
      Row{Mode::kPermits, "permits", "permits", 2, BitOf(Mode::kPermits)},
  };
  for (Row& row : rows) {
    for (const Row& other : rows) {
      if ((other.compatible_with & BitOf(row.mode)) != 0) row.compatible_with |= BitOf(other.mode);
    }
  }
  return rows;
}();

static_assert(
    [] {
      for (size_t i = 0; i < kLockModes.size(); ++i) {
        if (static_cast<size_t>(kLockModes[i].mode) != i) return false;
      }
      return true;
    }(),
    "kLockModes needs one row for each LockMode, in the order of the enumerators");

// Returns the row of `mode`, or nullptr if the value is not a valid mode.
[[nodiscard]] constexpr const LockModeRow* FindLockMode(LockMode mode) {
  const auto index = static_cast<size_t>(mode);
  return index < kLockModes.size() ? &kLockModes[index] : nullptr;
}

// Returns the name of the mode, such as "exclusive" or "intent-shared".
[[nodiscard]] constexpr absl::string_view ToString(LockMode mode) {
  const auto index = static_cast<size_t>(mode);
  return index < kLockModes.size() ? kLockModes[index].name : "?";
}

// Returns true if one holder in mode `a` and another in mode `b` may hold a lock at the same time.
// Two holders of permits also need enough permits. An invalid mode is compatible with nothing.
[[nodiscard]] constexpr bool AreCompatible(LockMode a, LockMode b) {
  const auto index = static_cast<size_t>(a);
  return index < kLockModes.size() && static_cast<size_t>(b) < kLockModes.size() &&
         (kLockModes[index].compatible_with & BitOf(b)) != 0;
}

// Returns true if a conversion is a downgrade: every mode that is compatible with `from` is also
// compatible with `to`. A downgrade never waits. Returns false if either mode is invalid.
[[nodiscard]] constexpr bool IsDown(LockMode from, LockMode to) {
  const LockModeRow* const before = FindLockMode(from);
  const LockModeRow* const after = FindLockMode(to);
  return before != nullptr && after != nullptr &&
         (before->compatible_with & ~after->compatible_with) == 0;
}

// Frames, logs, snapshots and digests number the modes from 1, because Protocol Buffers reserves 0
// for an unset field. Neither function validates its argument. An invalid number, including 0,
// decodes to an invalid mode, which FindLockMode detects.
[[nodiscard]] constexpr uint8_t EncodeLockMode(LockMode mode) {
  return static_cast<uint8_t>(static_cast<uint8_t>(mode) + 1);
}
[[nodiscard]] constexpr LockMode DecodeLockMode(uint8_t number) {
  return static_cast<LockMode>(static_cast<uint8_t>(number - 1));
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_LOCK_MODE_H_
