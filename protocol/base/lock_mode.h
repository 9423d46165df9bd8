// LockMode: who else may hold the same lock at the same time.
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
// hold the table with an intent: kIntentShared to read the row, kIntentExclusive to write it. Then
// somebody who wants the whole table asks for the table alone, and waits for all who use its rows.
// WithParents (lock_tree.h) derives the intents from the names.
//
// Every mode but kExclusive needs a cluster at feature level 2. An older one refuses the request,
// and the acquire ends with kInvalid.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_LOCK_MODE_H_
#define LOCKD_PROTOCOL_BASE_LOCK_MODE_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd {

enum class LockMode : uint8_t {
  kExclusive,              // one writer, and nobody else
  kShared,                 // readers
  kUpdate,                 // one reader that is going to write, beside the other readers
  kIntentShared,           // reads parts of it
  kIntentExclusive,        // writes parts of it
  kSharedIntentExclusive,  // reads all of it and writes parts
  kPermits,                // some of a semaphore's permits
};

// "exclusive", "shared", "update", "intent-shared", "intent-exclusive", "shared-intent-exclusive",
// "permits".
[[nodiscard]] absl::string_view ToString(LockMode mode);

// The table above: whether two may hold a lock at the same time, one in each mode.
[[nodiscard]] constexpr bool AreCompatible(LockMode a, LockMode b) {
  constexpr size_t kModes = 7;
  constexpr bool kNo = false;
  constexpr bool kYes = true;
  constexpr std::array<std::array<bool, kModes>, kModes> kTable = {{
      // X    S     U     IS    IX    SIX   permits
      {kNo, kNo, kNo, kNo, kNo, kNo, kNo},       // kExclusive
      {kNo, kYes, kYes, kYes, kNo, kNo, kNo},    // kShared
      {kNo, kYes, kNo, kYes, kNo, kNo, kNo},     // kUpdate
      {kNo, kYes, kYes, kYes, kYes, kYes, kNo},  // kIntentShared
      {kNo, kNo, kNo, kYes, kYes, kNo, kNo},     // kIntentExclusive
      {kNo, kNo, kNo, kYes, kNo, kNo, kNo},      // kSharedIntentExclusive
      {kNo, kNo, kNo, kNo, kNo, kNo, kYes},      // kPermits
  }};
  return kTable.at(static_cast<size_t>(a)).at(static_cast<size_t>(b));
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_LOCK_MODE_H_
