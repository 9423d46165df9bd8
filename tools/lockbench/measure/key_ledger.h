// KeyLedger: the last grants and releases of each key, as the logical clients saw them. It finds
// two owners at once, and the release that a waiter has waited for.
//
// It checks tokens as a protected resource would. Holds that exclude each other must be seen in the
// order of their tokens, and none may be seen while an earlier one lasts.
//
// Only the first kKeysMax keys are followed. With Zipf keys these are the most wanted ones.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_KEY_LEDGER_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_KEY_LEDGER_H_

#include <chrono>
#include <cstdint>
#include <span>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/lock_mode.h"

namespace lockd::lockbench {

class KeyLedger {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Keys = std::span<const uint64_t>;
  static constexpr uint64_t kKeysMax = 1'000'000;

  explicit KeyLedger(uint64_t keys);

  // The mode is kShared or kExclusive. False: a grant that excludes this one, and is not older, has
  // been seen before.
  [[nodiscard]] bool Grant(Keys keys, LockMode mode, FencingToken token);
  // For a hold that still lasts: a newer grant that excludes it has been seen.
  [[nodiscard]] bool IsOvertaken(Keys keys, LockMode mode, FencingToken token) const;
  void Release(Keys keys, LockMode mode, Time now);
  // Of holds that exclude this mode. The clock's epoch: there was none.
  [[nodiscard]] Time LastConflictingRelease(Keys keys, LockMode mode) const;

 private:
  struct Last {
    FencingToken token;
    Time release;
  };
  struct Key {
    Last of_all;
    Last of_writers;
  };

  [[nodiscard]] Last LastConflicting(Keys keys, LockMode mode) const;

  std::vector<Key> keys_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_KEY_LEDGER_H_
