// KeyLedger: the last grant and release of each key, as the logical clients saw them. It detects
// two simultaneous owners, and finds the release that a waiter was waiting for.
//
// It checks fencing tokens as a protected resource would: conflicting holds must be observed in
// token order, and must not overlap.
//
// Only the first kKeysMax keys are tracked. With a Zipf distribution, these are the hottest keys.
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

  // Records a grant in mode kShared or kExclusive. Returns false if a conflicting grant with the
  // same or a higher token was recorded earlier.
  [[nodiscard]] bool Grant(Keys keys, LockMode mode, FencingToken token);
  // Returns true if a newer conflicting grant was recorded. Call it for a hold that is still held.
  [[nodiscard]] bool IsOvertaken(Keys keys, LockMode mode, FencingToken token) const;
  // Records when a hold has ended, or is planned to end. The latest time counts.
  void Release(Keys keys, LockMode mode, Time at);
  // Returns the time of the last release of a hold on `keys` that conflicts with `mode`, or the
  // clock's epoch if there was none.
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
