// Servers: the nodes of one target under one profile. They start with empty data on free loopback
// ports. The destructor kills the processes and removes the data.
//
// Threading: the main thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVERS_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVERS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tests/bench/compare/delays/slow_disk.h"
#include "tests/bench/compare/delays/slow_network.h"
#include "tests/bench/compare/drivers/driver.h"
#include "tests/bench/compare/measure/process.h"
#include "tests/bench/compare/measure/services.h"
#include "tests/bench/compare/plan.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

class Servers {
 public:
  // `folder` receives the data and the output of the nodes. Only other Servers may use its parent.
  Servers(Target target, Profile profile, size_t nodes, std::filesystem::path folder);
  ~Servers();

  // Blocks until all nodes know their leader and have created their files.
  absl::Status Start();
  // Prepares the started servers for another measurement.
  absl::Status Reuse();
  // Returns an error if there has been an election since Start or Reuse.
  absl::Status CheckLeader() const;
  // Restarts the killed leader, without waiting for it to be ready.
  absl::Status RestartLeader() { return StartNode(leader_); }
  // Fills in `options.ports` and returns an open driver. Retries until the leader serves.
  absl::StatusOr<std::unique_ptr<Driver>> Connect(DriverOptions options);

  [[nodiscard]] Process& leader() { return processes_[leader_]; }
  [[nodiscard]] uint16_t leader_port() const { return ports_[leader_].client; }
  [[nodiscard]] std::vector<std::string> Endpoints() const;  // of all nodes
  [[nodiscard]] std::filesystem::path log() const { return folder_ / "servers.log"; }
  // Returns the first of the keys that no earlier measurement has left locked.
  [[nodiscard]] uint64_t first_key() const { return reuses_ << 40; }
  // Returns what the profile has delayed so far.
  [[nodiscard]] Observed Observe() const;
  // These return sums over all nodes.
  [[nodiscard]] int64_t CpuNs() const;
  [[nodiscard]] int64_t ResidentBytes() const;

 private:
  absl::Status ChoosePorts();
  absl::Status StartNode(size_t node);
  absl::Status FindLeader();
  absl::Status AssignDelays();
  absl::Status AwaitQuietDisk(int quiet_ms);
  // Repeats `attempt` until it succeeds. Returns an error if a node exits, a stop signal arrives,
  // or a minute has passed.
  absl::Status Retry(int pause_ms, absl::FunctionRef<absl::Status()> attempt);
  void RemoveData() const;

  Target target_;
  Delays delays_;
  std::filesystem::path folder_;
  std::vector<NodePorts> ports_;
  std::deque<SlowDisk> disks_;  // by node; empty unless the profile intercepts syncs
  std::optional<SlowNetwork> network_;
  std::vector<Process> processes_;
  size_t started_ = 0;
  size_t leader_ = 0;
  NodeView leader_view_;
  uint64_t reuses_ = 0;
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_SERVERS_H_
