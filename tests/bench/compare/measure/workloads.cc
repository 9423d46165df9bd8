#include "tests/bench/compare/measure/workloads.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/time.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/measure/loads.h"
#include "tests/bench/compare/measure/servers.h"
#include "tests/bench/compare/measure/thread_cycles.h"
#include "tools/lockbench/process_info.h"

namespace lockd::compare {
namespace {

constexpr uint32_t kConnections = 8;

double Quotient(int64_t a, int64_t b) {
  return static_cast<double>(a) / static_cast<double>(b);
}

// Implements the workloads. Each workload returns at its first failure. Ok() stores that failure,
// and Run() returns it.
class Bench {
 public:
  Bench(const Step& step, const Settings& settings, Servers& servers)
      : step_(step),
        warm_up_ms_(settings.warm_up.count()),
        measured_ms_(settings.measured.count()),
        servers_(servers) {}

  absl::StatusOr<Figures> Run(bool are_servers_new) {
    const bool is_ready =
        are_servers_new ? Ok(servers_.Start()) && WarmUpJava() : Ok(servers_.Reuse());
    if (is_ready) RunWorkload(static_cast<uint32_t>(step_.load));
    if (!status_.ok()) return status_;
    return figures_;
  }

 private:
  void RunWorkload(uint32_t load) {
    switch (step_.workload) {
      case Workload::kUncontended:
        return Uncontended(std::min(load, kConnections), load);
      case Workload::kPipelined:
        return Uncontended(1, load);
      case Workload::kLockable:
        return ThreadsOfOneClient(load, 1, NewLockableCaller);
      case Workload::kSharedSession:
        return ThreadsOfOneClient(load, 1, NewSessionCaller);
      case Workload::kThreads:
        if (step_.target.kind == Kind::kLockd || step_.target.kind == Kind::kLockdSingle) {
          return ThreadsOfOneClient(load, load, NewSessionCaller);
        }
        return ThreadsWithOwnConnections(load);
      case Workload::kConnections:
        return Uncontended(load, load);
      case Workload::kContended:
        return Contended(load);
      case Workload::kRate:
        return Rate(load);
      case Workload::kCommand:
        return Command();
      case Workload::kKeepAlive:
        return KeepAlive(load);
      case Workload::kRenewal:
        return Renewal(load);
      case Workload::kKill:
        return Failover(load, &Process::Kill);
      case Workload::kFreeze:
        return Failover(load, &Process::Freeze);
      case Workload::kRestart:
        return Restart(load);
      case Workload::kTurns:
        return Turns(load);
    }
  }

  void Uncontended(uint32_t connections, uint32_t in_flight) {
    const auto driver = Connect({.connections = connections, .clients = in_flight});
    if (driver == nullptr) return;
    Cycles load(*driver, servers_.first_key());
    MeasureClosedLoop(*driver, load, "cycles", "acquire");
    // The calls in flight would otherwise take CPU time from the next measurement.
    driver->OnDone([](uint32_t) {});
    if (status_.ok()) Ok(driver->AwaitCalls(in_flight));
  }

  // Each session has its own connection.
  void ThreadsOfOneClient(uint32_t threads, uint32_t sessions,
                          std::unique_ptr<Caller> (*new_caller)(BlockingSession)) {
    BlockingClient client({.endpoints = {LoopbackAddress(servers_.leader_port())}, .quiet = true});
    std::vector<std::unique_ptr<Caller>> callers;
    for (uint32_t opened = 0; opened < sessions; ++opened) {
      const absl::StatusOr<BlockingSession> session = client.OpenSession();
      if (!Ok(session.status())) return;
      for (uint32_t i = 0; i < threads / sessions; ++i) callers.push_back(new_caller(*session));
    }
    MeasureThreads(std::move(callers));
  }

  void ThreadsWithOwnConnections(uint32_t threads) {
    std::vector<std::unique_ptr<Caller>> callers;
    while (callers.size() < threads) {
      std::unique_ptr<Driver> driver = Connect({.is_blocking = true});
      if (driver == nullptr) return;
      callers.push_back(NewDriverCaller(std::move(driver)));
    }
    MeasureThreads(std::move(callers));
  }

  void Contended(uint32_t waiters) {
    const auto driver = Connect({.connections = waiters, .clients = waiters});
    if (driver == nullptr) return;
    HandOvers load(*driver, servers_.first_key());
    MeasureClosedLoop(*driver, load, "hand_overs", "hand_over");
  }

  void Rate(uint32_t cycles_per_s) {
    const auto driver = Connect({.connections = kConnections, .clients = 256});
    if (driver == nullptr) return;
    PacedCycles load(*driver, cycles_per_s, servers_.first_key());
    if (!Ok(load.RunFor(warm_up_ms_))) return;
    MeasureLoad(load.latencies(), "cycles", "acquire", [&] { return load.RunFor(measured_ms_); });
  }

  // The endpoints rotate, because a user does not know which node leads.
  void Command() {
    lockbench::LatencyRecorder latencies;
    std::vector<std::string> endpoints = servers_.Endpoints();
    std::string key;
    uint64_t next_key = servers_.first_key();
    const auto run_for = [&](int64_t ms) {
      const int64_t end_ns = NowNs() + ms * kNanosPerMilli;
      absl::Status status;
      while (status.ok() && NowNs() < end_ns) {
        if (StopSignal() != 0) return absl::CancelledError("interrupted");
        MakeKey(next_key++, key);
        std::rotate(endpoints.begin(), endpoints.begin() + 1, endpoints.end());
        std::vector<std::string> command = LockCommand(step_.target.kind, endpoints, key);
        const int64_t began_ns = NowNs();
        status = RunCommand(std::move(command), servers_.log());
        latencies.Record(NowNs() - began_ns);
      }
      return status;
    };
    if (!Ok(run_for(warm_up_ms_))) return;
    MeasureLoad(latencies, "commands", "command", [&] { return run_for(measured_ms_); });
    figures_.erase("driver_cpu_per_1000_ms");  // it omits the commands
  }

  void KeepAlive(uint32_t in_flight) {
    const auto driver = Connect({.connections = kConnections, .clients = 10'000});
    if (driver == nullptr || !Ok(OpenSessions(*driver))) return;
    KeepAlives load(*driver, in_flight);
    MeasureClosedLoop(*driver, load, "keep_alives", "keep_alive");
  }

  // Measures for a whole TTL, to include the server's check of every session's deadline.
  void Renewal(uint32_t sessions) {
    const auto driver =
        Connect({.connections = kConnections, .clients = sessions, .ttl_ms = kRenewalTtlMs});
    if (driver == nullptr) return;
    Renewals load(*driver, kRenewalTtlMs / 3);
    if (!Ok(load.RunPeriods(2))) return;
    MeasureLoad(load.latencies(), "keep_alives", "keep_alive", [&] { return load.RunPeriods(3); });
  }

  // Measures the time from the fault to the first grant. Only acquires that were sent after the
  // fault count, because the old leader may have granted earlier ones.
  void Failover(uint32_t idle_sessions, void (Process::*blow)()) {
    std::unique_ptr<Driver> idle;
    const auto driver = Connect({.connections = kConnections, .clients = 16});
    if (driver == nullptr) return;
    if (idle_sessions > 0) {
      idle = NewLockdRawDriver({.ports = driver->options().ports,
                                .connections = kConnections,
                                .clients = idle_sessions});
      if (!Ok(idle->Open()) || !Ok(OpenSessions(*idle))) return;
    }
    const Cycles load(*driver);
    if (!Ok(driver->RunFor(warm_up_ms_))) return;
    const int64_t blow_ns = NowNs();
    (servers_.leader().*blow)();
    const int64_t gone_ns = NowNs();
    Ok(driver->RunUntil([&] { return load.newest_granted_ns() > gone_ns; }));
    figures_["first_lock_ms"] = Quotient(NowNs() - blow_ns, kNanosPerMilli);
  }

  void Restart(uint32_t locks) {
    auto driver = Connect({.connections = kConnections, .clients = 256});
    if (driver == nullptr || !Fill(*driver, locks, 1)) return;
    servers_.leader().Kill();
    const int64_t start_ns = NowNs();
    if (!Ok(servers_.RestartLeader())) return;
    driver = Connect({});
    if (driver == nullptr || !Ok(TakeLocks(*driver, locks, 1))) return;
    figures_["first_lock_ms"] = Quotient(NowNs() - start_ns, kNanosPerMilli);
  }

  // A node reports its longest loop iteration since startup, so the figure includes the fill phase.
  void Turns(uint32_t locks) {
    const auto driver = Connect({.connections = kConnections, .clients = 1'024});
    if (driver == nullptr || !Fill(*driver, locks, 3)) return;
    const std::vector<std::string> nodes = servers_.Endpoints();
    const Cycles load(*driver, locks);
    if (!Ok(driver->RunFor(measured_ms_)) || !TakeSnapshots(*driver, nodes)) return;
    BlockingClient client({.endpoints = nodes});
    double& longest_us = figures_["longest_turn_cpu_us"];
    for (const std::string& node : nodes) {
      const absl::StatusOr<NodeStatus> status = client.GetStatus(node);
      if (!Ok(status.status())) return;
      longest_us = std::max(longest_us, static_cast<double>(status->longest_turn_cpu_us));
    }
  }

  // ---- Parts of several workloads

  bool Ok(const absl::Status& status) {
    status_.Update(status);
    return status_.ok();
  }

  std::unique_ptr<Driver> Connect(DriverOptions options) {
    absl::StatusOr<std::unique_ptr<Driver>> driver = servers_.Connect(std::move(options));
    return Ok(driver.status()) ? *std::move(driver) : nullptr;
  }

  bool WarmUpJava() {
    if (step_.target.kind != Kind::kZooKeeper) return true;
    const auto driver = Connect({.connections = kConnections, .clients = 256});
    if (driver == nullptr) return false;
    const Cycles load(*driver, uint64_t{1} << 63);  // it leaves locks behind
    return Ok(driver->RunFor(kJavaWarmUpMs));
  }

  bool Fill(Driver& driver, uint32_t locks, int64_t nodes) {
    const int64_t before = servers_.ResidentBytes();
    if (!Ok(TakeLocks(driver, 0, locks))) return false;
    figures_["memory_per_lock_bytes"] = Quotient(servers_.ResidentBytes() - before, nodes * locks);
    return true;
  }

  // Takes a snapshot on all nodes at once, while the driver's load continues.
  bool TakeSnapshots(Driver& driver, const std::vector<std::string>& nodes) {
    boost::asio::io_context context;
    Client client(context, {.endpoints = nodes, .quiet = true});
    size_t taken = 0;
    for (const std::string& node : nodes) {
      client.TakeSnapshot(node, {}, [&](const absl::StatusOr<SnapshotRecord>& snapshot) {
        Ok(snapshot.status());
        ++taken;
      });
    }
    return Ok(driver.RunUntil([&] {
      context.poll();
      return taken == nodes.size();
    }));
  }

  void MeasureThreads(std::vector<std::unique_ptr<Caller>> callers) {
    lockbench::LatencyRecorder latencies;
    ThreadCycles load(std::move(callers), servers_.first_key());
    // The first WAITAOF calls may have to wait for the report that replicas send once a second.
    const int64_t stall_ms = step_.target.kind == Kind::kValkeyReplicated ? 1'000 : 0;
    if (!Ok(load.RecordFor(warm_up_ms_ + stall_ms, latencies))) return;
    MeasureLoad(latencies, "cycles", "acquire",
                [&] { return load.RecordFor(measured_ms_, latencies); });
  }

  void MeasureClosedLoop(Driver& driver, Load& load, absl::string_view work,
                         absl::string_view latency) {
    if (!Ok(driver.RunFor(warm_up_ms_))) return;
    MeasureLoad(load.latencies(), work, latency, [&] { return driver.RunFor(measured_ms_); });
  }

  void MeasureLoad(lockbench::LatencyRecorder& latencies, absl::string_view work,
                   absl::string_view latency, absl::FunctionRef<absl::Status()> run) {
    latencies.Clear();
    const Observed before = servers_.Observe();
    int64_t server_ns = -servers_.CpuNs();
    int64_t driver_ns = -lockbench::ProcessCpuNs();
    int64_t wall_ns = -NowNs();
    if (!Ok(run())) return;
    wall_ns += NowNs();
    driver_ns += lockbench::ProcessCpuNs();
    server_ns += servers_.CpuNs();
    const Observed observed = servers_.Observe().Since(before);
    if (!Ok(servers_.CheckLeader())) return;

    const lockbench::LatencySummary summary = latencies.Summarize();
    const auto count = static_cast<int64_t>(summary.count);
    if (count == 0) return status_.Update(absl::UnavailableError("nothing was completed"));
    if (!Ok(CheckDelays(step_.profile, observed, summary.p50_us))) return;
    ReportDelays(observed, wall_ns);
    figures_[absl::StrCat(work, "_per_s")] = 1e9 * Quotient(count, wall_ns);
    figures_[absl::StrCat(latency, "_p50_us")] = static_cast<double>(summary.p50_us);
    figures_[absl::StrCat(latency, "_p99_us")] = static_cast<double>(summary.p99_us);
    // Microseconds per operation equal milliseconds per 1,000 operations.
    figures_["driver_cpu_per_1000_ms"] = Quotient(driver_ns, count) / 1e3;
    if (step_.target.kind == Kind::kPostgres) return;  // child processes do its work
    figures_["server_cpu_per_1000_ms"] = Quotient(server_ns, count) / 1e3;
    figures_["server_cpu_percent"] = 100 * Quotient(server_ns, wall_ns);
  }

  // The actual delays include the time that the delaying thread needs to wake up.
  void ReportDelays(const Observed& observed, int64_t wall_ns) {
    if (const Held& traffic = observed.traffic; traffic.count > 0) {
      figures_["round_trip_delay_us"] = 2 * Quotient(traffic.total_ns, traffic.count) / 1e3;
    }
    if (observed.syncs.empty()) return;
    const Held& syncs = observed.syncs[observed.leader];
    figures_["leader_sync_delay_us"] = Quotient(syncs.total_ns, syncs.count) / 1e3;
    figures_["leader_syncs_per_s"] = 1e9 * Quotient(syncs.count, wall_ns);
  }

  const Step& step_;
  const int64_t warm_up_ms_;
  const int64_t measured_ms_;
  Servers& servers_;
  absl::Status status_;
  Figures figures_;
};

}  // namespace

Measurer::Measurer(const Settings& settings, std::filesystem::path data)
    : settings_(settings), data_(std::move(data)) {
  RemoveAll();  // a killed run leaves its data behind
}

Measurer::~Measurer() {
  RemoveAll();
}

absl::StatusOr<Figures> Measurer::Measure(const Step& step, const std::filesystem::path& kept_log) {
  if (!step.CanShareServersWith(std::exchange(previous_, step))) servers_.clear();
  const size_t nodes = step.workload == Workload::kRestart ? 1 : NodesOf(step.target.kind);
  const std::string name = step.ServersName();
  const auto [found, is_new] =
      servers_.try_emplace(name, step.target, step.profile, nodes, data_ / name);
  absl::StatusOr<Figures> figures = Bench(step, settings_, found->second).Run(is_new);
  std::error_code ignored;
  if (!figures.ok() && StopSignal() == 0) {
    std::filesystem::rename(found->second.log(), kept_log, ignored);
  }
  if (!figures.ok() || !settings_.SharesServers()) servers_.erase(found);
  return figures;
}

void Measurer::RemoveAll() {
  servers_.clear();
  std::error_code ignored;
  std::filesystem::remove_all(data_, ignored);
}

}  // namespace lockd::compare
