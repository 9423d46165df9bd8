// Servers: the nodes of one target for one measurement. They start with empty data on free loopback
// ports. The destructor kills the processes and removes the data.
//
// Threading: the main thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVERS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVERS_H_

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tools/lockbench/compare/drivers/driver.h"
#include "tools/lockbench/compare/measure/process.h"
#include "tools/lockbench/compare/measure/services.h"
#include "tools/lockbench/compare/plan.h"

namespace lockd::compare {

// The file in the output directory that receives the output of all nodes.
inline constexpr char kServersLog[] = "servers.log";

class Servers {
 public:
  // The data is in `out`/data.
  Servers(Target target, size_t nodes, std::filesystem::path out);
  ~Servers();

  // Blocks until all nodes know their leader and have created their files.
  absl::Status Start();
  // Restarts the killed leader, without waiting for it to be ready.
  absl::Status RestartLeader() { return StartNode(leader_); }
  // Fills in `options.ports` and returns an open driver. Retries until the leader serves.
  absl::StatusOr<std::unique_ptr<Driver>> Connect(DriverOptions options);

  [[nodiscard]] Process& leader() { return processes_[leader_]; }
  // These return sums over all nodes.
  [[nodiscard]] int64_t CpuNs() const;
  [[nodiscard]] int64_t ResidentBytes() const;

 private:
  absl::Status StartNode(size_t node);
  absl::Status FindLeader();
  absl::Status AwaitQuietDisk();
  // Repeats `attempt` until it succeeds. Returns an error if a node exits, a stop signal arrives,
  // or a minute has passed.
  absl::Status Retry(int pause_ms, absl::FunctionRef<absl::Status()> attempt);
  void RemoveData() const;

  Target target_;
  std::filesystem::path out_;
  std::vector<NodePorts> ports_;
  std::vector<Process> processes_;
  size_t started_ = 0;
  size_t leader_ = 0;
};

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_SERVERS_H_
