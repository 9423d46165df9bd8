// DiskTiming: how long the calls to a simulated disk take. The fault injector sets its fields.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_DISK_TIMING_H_
#define LOCKD_TESTS_SIM_DISK_TIMING_H_

#include <algorithm>
#include <cstdint>
#include <utility>

#include "protocol/base/random.h"
#include "tests/sim/scheduler.h"

namespace lockd::sim {

struct DiskTiming {
  // Every call takes between a half and one and a half of each of these longer.
  Time latency = 0;   // of a network volume
  Time slowdown = 0;  // of this disk alone
  bool is_slow = false;

  // These affect only the log.
  bool serializes_syncs = false;
  Time stall = 0;  // of the next call, which later ones overtake
  Time hangs_until = 0;

  [[nodiscard]] Time Draw(Random* random) const {
    Time time = static_cast<Time>(random->Between(80, 400)) * kMicros;
    if (random->Chance(1, 200)) time += static_cast<Time>(random->Between(1, 20)) * kMillis;
    if (is_slow) time += static_cast<Time>(random->Between(50, 1'000)) * kMillis;
    const auto added = static_cast<uint64_t>(latency + slowdown);
    if (added != 0) time += static_cast<Time>(random->Between(added / 2, added + added / 2));
    return time;
  }

  // Returns when a call to the log ends that begins at `now`. Earlier calls end at `busy_until`.
  [[nodiscard]] Time DrawEnd(Random* random, Time now, Time busy_until) {
    const Time begin = std::max({now, hangs_until, serializes_syncs ? busy_until : now});
    return begin + Draw(random) + std::exchange(stall, 0);
  }
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_DISK_TIMING_H_
