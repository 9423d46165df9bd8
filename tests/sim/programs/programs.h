// Programs that use lockd's public classes on a FakeCluster, with faults, all from one seed.
// The simulation of clusters (simulation.h) ends at the session's machine. This one runs what is
// built on top of it. A broken invariant ends the process.
//
// Threading: one run at a time.
#ifndef LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_
#define LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_

#include <cstdint>
#include <map>
#include <string>

namespace lockd::sim {

// How often each kind of thing has happened.
using ProgramCounts = std::map<std::string, uint64_t>;

ProgramCounts RunPrograms(uint64_t seed);

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_PROGRAMS_PROGRAMS_H_
