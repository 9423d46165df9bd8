// Runs programs that use lockd's public classes on a FakeCluster, with faults drawn from one seed.
// The cluster simulation (simulation.h) covers the client only up to the session state machine.
// This one covers the layers above it. A broken invariant aborts the process.
//
// Threading: one run at a time.
#ifndef LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_
#define LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_

#include <cstdint>
#include <map>
#include <string>

namespace lockd::sim {

// The number of occurrences of each kind of event.
using ProgramCounts = std::map<std::string, uint64_t>;

ProgramCounts RunPrograms(uint64_t seed);

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_
