// StoredLog: the data of a cluster that was stopped below the lowest feature level at which nodes
// serve. It has sessions, holds and waiters, and each node has its own part of it.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_STORED_LOG_H_
#define LOCKD_TESTS_SIM_STORED_LOG_H_

#include <memory>
#include <vector>

#include "protocol/base/random.h"
#include "tests/sim/sim_node.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

// Writes such a log to the disks of the initial members, which have not been started yet.
// Returns its entries.
std::vector<raft::Entry> StoreOldLog(const std::vector<std::unique_ptr<SimNode>>& nodes,
                                     const Swarm& swarm, Random* random);

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_STORED_LOG_H_
