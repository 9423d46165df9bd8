// What differs between the services: how a node is started, how it tells its role, and the driver.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVICES_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVICES_H_

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tools/lockbench/compare/drivers/driver.h"
#include "tools/lockbench/compare/plan.h"

namespace lockd::compare {

struct NodePorts {
  uint16_t client = 0;
  uint16_t peer = 0;
  uint16_t election = 0;
};

enum class NodeRole : uint8_t { kNotReady, kFollower, kLeader };

// What must be installed before this kind can run; empty if nothing is missing.
[[nodiscard]] std::string MissingPackages(Kind kind);

// The command that starts `cluster[node]` in `folder`. Writes the files that it needs there.
// Settings are each service's defaults, except that Redis syncs every write as the others do.
[[nodiscard]] std::vector<std::string> PrepareNode(const Target& target,
                                                   const std::vector<NodePorts>& cluster,
                                                   size_t node,
                                                   const std::filesystem::path& folder);

// Of a node that listens.
[[nodiscard]] NodeRole AskRole(Kind kind, const std::vector<NodePorts>& cluster, size_t node);

[[nodiscard]] std::unique_ptr<Driver> NewDriver(Kind kind, DriverOptions options);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVICES_H_
