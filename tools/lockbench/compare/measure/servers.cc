#include "tools/lockbench/compare/measure/servers.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/time.h"
#include "tools/lockbench/compare/drivers/system.h"

namespace lockd::compare {

Servers::Servers(Target target, size_t nodes, std::filesystem::path out)
    : target_(std::move(target)), out_(std::move(out)), processes_(nodes) {}

Servers::~Servers() {
  processes_.clear();
  RemoveData();
}

absl::Status Servers::Start() {
  RemoveData();  // left behind by a killed run
  const absl::StatusOr<std::vector<uint16_t>> free = FreePorts(3 * processes_.size());
  if (!free.ok()) return free.status();
  for (auto port = free->begin(); port != free->end(); port += 3) {
    ports_.push_back({port[0], port[1], port[2]});
  }
  while (started_ < processes_.size()) {
    const size_t node = started_++;
    absl::Status status = StartNode(node);
    if (status.ok()) status = Retry(5, [&] { return Dial(ports_[node].client).status(); });
    if (!status.ok()) return status;
  }
  const absl::Status status = Retry(50, [this] { return FindLeader(); });
  return status.ok() ? AwaitQuietDisk() : status;
}

// A new lockd node preallocates its next log segment in the background, which would slow its syncs.
absl::Status Servers::AwaitQuietDisk() {
  uintmax_t bytes_before = 0;
  return Retry(250, [&] {
    uintmax_t bytes = 1;
    std::error_code error;
    std::filesystem::recursive_directory_iterator file(out_ / "data", error);
    for (; file != end(file); file.increment(error)) {
      if (file->is_regular_file(error)) bytes += file->file_size(error);
    }
    return std::exchange(bytes_before, bytes) == bytes
               ? absl::OkStatus()
               : absl::UnavailableError("the data of idle servers keeps growing");
  });
}

absl::Status Servers::StartNode(size_t node) {
  const std::filesystem::path folder = out_ / "data" / absl::StrCat(node + 1);
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error) return absl::UnavailableError(absl::StrCat(folder.string(), ": ", error.message()));
  return processes_[node].Start(PrepareNode(target_, ports_, node, folder), folder,
                                out_ / kServersLog);
}

absl::Status Servers::FindLeader() {
  size_t leaders = 0;
  for (size_t node = 0; node < ports_.size(); ++node) {
    const NodeRole role = AskRole(target_.kind, ports_, node);
    if (role == NodeRole::kNotReady) return absl::UnavailableError("a node knows no leader");
    if (role != NodeRole::kLeader) continue;
    leader_ = node;
    ++leaders;
  }
  return leaders == 1 ? absl::OkStatus() : absl::UnavailableError("no leader");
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
  std::filesystem::remove_all(out_ / "data", ignored);
  fsync(Descriptor(open(out_.c_str(), O_RDONLY | O_CLOEXEC)).fd());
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
