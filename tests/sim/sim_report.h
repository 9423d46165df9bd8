// SimReport: the statistics of one simulation, or the sum of several.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_SIM_REPORT_H_
#define LOCKD_TESTS_SIM_SIM_REPORT_H_

#include <cstdint>

#include "protocol/base/reach.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/scheduler.h"

namespace lockd::sim {

// Add sums every field except the hash.
struct SimReport {
  uint64_t hash = 0;
  Time simulated = 0;
  uint64_t events = 0;
  uint64_t committed = 0;
  uint64_t acquires = 0;
  uint64_t operations = 0;  // acquires and releases
  uint64_t grants = 0;
  uint64_t reads = 0;  // linearizable, answered
  uint64_t works = 0;  // fenced writes accepted
  uint64_t stale_writes_refused = 0;
  uint64_t watched_events = 0;
  uint64_t channels_dropped = 0;  // because too much waited for their windows
  uint64_t losses = 0;
  uint64_t nodes_lost = 0;  // nodes whose disks were permanently rejected
  uint64_t fault_occasions = 0;
  FaultCounts faults{};
  ReachCounters marks{};  // of this run

  void Add(const SimReport& other);
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_REPORT_H_
