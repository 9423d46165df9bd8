// Servers: the nodes of one target for one measurement, on free ports of loopback and with new
// data. Processes and data go with the object.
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

// The output of all nodes, in the folder of the results.
inline constexpr char kServersLog[] = "servers.log";

class Servers {
 public:
  // The data is in `out`/data.
  Servers(Target target, size_t nodes, std::filesystem::path out);
  ~Servers();

  // Returns when all nodes know their leader and have made their files.
  absl::Status Start();
  // Starts the leader again after it was killed, and returns at once.
  absl::Status RestartLeader() { return StartNode(leader_); }
  // An open driver; it gets the ports from here. Tries again while the leader does not serve.
  absl::StatusOr<std::unique_ptr<Driver>> Connect(DriverOptions options);

  [[nodiscard]] Process& leader() { return processes_[leader_]; }
  // Of all nodes together.
  [[nodiscard]] int64_t CpuNs() const;
  [[nodiscard]] int64_t ResidentBytes() const;

 private:
  absl::Status StartNode(size_t node);
  absl::Status FindLeader();
  absl::Status AwaitQuietDisk();
  // Until `attempt` succeeds, a node ends, or a minute is over.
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
