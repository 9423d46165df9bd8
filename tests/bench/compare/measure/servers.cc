#include "tests/bench/compare/measure/servers.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/time.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {

Servers::Servers(Target target, Profile profile, size_t nodes, std::filesystem::path folder)
    : target_(std::move(target)),
      delays_(DelaysOf(profile)),
      folder_(std::move(folder)),
      processes_(nodes) {
  for (size_t node = 0; delays_.intercepts_syncs && node < nodes; ++node) {
    SlowDisk& disk = disks_.emplace_back(delays_.is_serial);
    // The ceiling probes its disk when it starts. The others start sooner without delays.
    if (target_.kind == Kind::kCeiling) disk.SetDelay(delays_.follower_sync_us);
  }
}

Servers::~Servers() {
  // After SIGKILL, PostgreSQL would leave shared memory behind.
  if (target_.kind == Kind::kPostgres) processes_.front().End(SIGQUIT);
  processes_.clear();
  RemoveData();
}

absl::Status Servers::Start() {
  absl::Status status = ChoosePorts();
  while (status.ok() && started_ < processes_.size()) {
    const size_t node = started_++;
    status = StartNode(node);
    if (status.ok()) status = Retry(5, [&] { return Dial(ports_[node].client).status(); });
  }
  if (status.ok()) status = Retry(50, [this] { return FindLeader(); });
  if (status.ok()) status = AwaitQuietDisk(250);
  return status.ok() ? AssignDelays() : status;
}

absl::Status Servers::Reuse() {
  ++reuses_;
  const absl::Status status = AwaitQuietDisk(100);
  return status.ok() ? AssignDelays() : status;
}

absl::Status Servers::ChoosePorts() {
  const absl::StatusOr<std::vector<uint16_t>> free = FreePorts(4 * processes_.size());
  if (!free.ok()) return free.status();
  if (delays_.round_trip_us > 0) network_.emplace(delays_.round_trip_us);
  for (auto port = free->begin(); port != free->end(); port += 4) {
    const bool has_one_port = target_.kind == Kind::kCeiling || IsRedisLike(target_.kind);
    const uint16_t peer = has_one_port ? port[0] : port[1];
    ports_.push_back({port[0], peer, port[2], network_.has_value() ? port[3] : peer});
    if (!network_.has_value()) continue;
    if (absl::Status s = network_->AddRoute(port[3], peer); !s.ok()) return s;
  }
  return network_.has_value() ? network_->Serve() : absl::OkStatus();
}

// A lockd node preallocates its next log segment in the background, which would slow all syncs.
// That node may also belong to other Servers.
absl::Status Servers::AwaitQuietDisk(int quiet_ms) {
  uintmax_t bytes_before = 0;
  return Retry(quiet_ms, [&] {
    uintmax_t bytes = 1;
    std::error_code error;
    std::filesystem::recursive_directory_iterator file(folder_.parent_path(), error);
    for (; file != end(file); file.increment(error)) {
      if (file->is_regular_file(error)) bytes += file->file_size(error);
    }
    return std::exchange(bytes_before, bytes) == bytes
               ? absl::OkStatus()
               : absl::UnavailableError("the data of idle servers keeps growing");
  });
}

absl::Status Servers::StartNode(size_t node) {
  const std::filesystem::path folder = folder_ / absl::StrCat(node + 1);
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error) return absl::UnavailableError(absl::StrCat(folder.string(), ": ", error.message()));
  return processes_[node].Start(PrepareNode(target_, ports_, node, folder), folder, log(),
                                disks_.empty() ? nullptr : &disks_[node]);
}

absl::Status Servers::FindLeader() {
  size_t leaders = 0;
  for (size_t node = 0; node < ports_.size(); ++node) {
    const NodeView view = AskRole(target_.kind, ports_, node);
    if (view.role == NodeRole::kNotReady) return absl::UnavailableError("a node knows no leader");
    if (view.role != NodeRole::kLeader) continue;
    leader_ = node;
    leader_view_ = view;
    ++leaders;
  }
  return leaders == 1 ? absl::OkStatus() : absl::UnavailableError("no leader");
}

// Looks for the leader again, because it may have changed while the servers were idle.
absl::Status Servers::AssignDelays() {
  absl::Status status = Retry(50, [this] { return FindLeader(); });
  for (size_t node = 0; node < disks_.size(); ++node) {
    disks_[node].SetDelay(node == leader_ ? delays_.leader_sync_us : delays_.follower_sync_us);
  }
  return status;
}

absl::Status Servers::CheckLeader() const {
  if (AskRole(target_.kind, ports_, leader_) == leader_view_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("node ", leader_ + 1, " did not stay the leader during the measurement"));
}

Observed Servers::Observe() const {
  Observed observed{.leader = leader_};
  for (const SlowDisk& disk : disks_) observed.syncs.push_back(disk.held());
  if (network_.has_value()) observed.traffic = network_->held();
  return observed;
}

absl::StatusOr<std::unique_ptr<Driver>> Servers::Connect(DriverOptions options) {
  for (const NodePorts& ports : ports_) options.ports.push_back(ports.client);
  std::swap(options.ports.front(), options.ports[leader_]);
  std::unique_ptr<Driver> driver;
  const absl::Status status = Retry(5, [&] {
    driver = NewDriver(target_.kind, options);
    return driver->Open();
  });
  if (!status.ok()) return status;
  return driver;
}

std::vector<std::string> Servers::Endpoints() const {
  std::vector<std::string> endpoints;
  endpoints.reserve(ports_.size());
  for (const NodePorts& ports : ports_) endpoints.push_back(LoopbackAddress(ports.client));
  return endpoints;
}

absl::Status Servers::Retry(int pause_ms, absl::FunctionRef<absl::Status()> attempt) {
  const int64_t end_ns = NowNs() + 60'000 * kNanosPerMilli;
  while (StopSignal() == 0) {
    for (size_t node = 0; node < started_; ++node) {
      if (!processes_[node].is_running()) return absl::UnavailableError("a server exited");
    }
    absl::Status status = attempt();
    if (status.ok() || NowNs() > end_ns) return status;
    poll(nullptr, 0, pause_ms);  // third-party servers do not signal readiness
  }
  return absl::CancelledError("interrupted");
}

// Syncs afterwards, so that the removal does not slow down the next target.
void Servers::RemoveData() const {
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
  fsync(Descriptor(open(folder_.parent_path().c_str(), O_RDONLY | O_CLOEXEC)).fd());
}

int64_t Servers::CpuNs() const {
  int64_t sum = 0;
  for (const Process& process : processes_) sum += process.CpuNs();
  return sum;
}

int64_t Servers::ResidentBytes() const {
  int64_t sum = 0;
  for (const Process& process : processes_) sum += process.ResidentBytes();
  return sum;
}

}  // namespace lockd::compare
