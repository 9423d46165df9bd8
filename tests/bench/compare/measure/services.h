// The service-specific parts: starting a node, querying its role, and creating a driver.
//
// Threading: any.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVICES_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVICES_H_

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/bench/compare/drivers/driver.h"
#include "tests/bench/compare/plan.h"

namespace lockd::compare {

struct NodePorts {
  uint16_t client = 0;
  uint16_t peer = 0;
  uint16_t election = 0;
  uint16_t advertised = 0;  // what other nodes dial to reach `peer`
};

enum class NodeRole : uint8_t { kNotReady, kFollower, kLeader };

struct NodeView {
  NodeRole role = NodeRole::kNotReady;
  std::string term{};  // changes with every election

  friend bool operator==(const NodeView&, const NodeView&) = default;
};

// Returns the missing packages of this kind and how to install them, or an empty string.
[[nodiscard]] std::string MissingPackages(Kind kind);

// Writes the configuration of `cluster[node]` to `folder`, and returns the command that starts it.
// Every service uses its defaults, except that Redis and Valkey sync every write, like the others.
[[nodiscard]] std::vector<std::string> PrepareNode(const Target& target,
                                                   const std::vector<NodePorts>& cluster,
                                                   size_t node,
                                                   const std::filesystem::path& folder);

// Returns the command with which a shell user of lockd or etcd runs `true` under a lock.
[[nodiscard]] std::vector<std::string> LockCommand(Kind kind,
                                                   const std::vector<std::string>& endpoints,
                                                   const std::string& key);

// The node must already be listening.
[[nodiscard]] NodeView AskRole(Kind kind, const std::vector<NodePorts>& cluster, size_t node);

[[nodiscard]] std::unique_ptr<Driver> NewDriver(Kind kind, DriverOptions options);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVICES_H_
