#include "server/net/disk_monitor.h"

#include <boost/asio/post.hpp>
#include <chrono>
#include <utility>

namespace lockd::net {

DiskMonitor::DiskMonitor(boost::asio::io_context* io, std::chrono::milliseconds pause, Check check)
    : io_(io), pause_(pause), check_(std::move(check)) {
  thread_ = std::thread([this] { Run(); });
}

void DiskMonitor::Stop() {
  *is_alive_ = false;
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    wake_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void DiskMonitor::Run() {
  while (true) {
    if (Report report = check_()) {
      boost::asio::post(*io_, [is_alive = is_alive_, report = std::move(report)] {
        if (*is_alive) report();
      });
    }
    const auto next = std::chrono::steady_clock::now() + pause_;
    MutexLock lock(&mutex_);
    while (!stopping_ && std::chrono::steady_clock::now() < next) wake_.WaitUntil(&mutex_, next);
    if (stopping_) return;
  }
}

std::unique_ptr<DiskMonitor> MonitorFreeSpace(
    boost::asio::io_context* io, storage::FileSystem* file_system, const std::string& directory,
    const std::function<void(const absl::StatusOr<uint64_t>& free_bytes)>& on_measured) {
  auto measure = [=, has_failed = false]() mutable -> DiskMonitor::Report {
    const absl::StatusOr<uint64_t> free_bytes = file_system->FreeBytes(directory);
    if (std::exchange(has_failed, !free_bytes.ok()) && !free_bytes.ok()) return {};
    return [on_measured, free_bytes] { on_measured(free_bytes); };
  };
  return std::make_unique<DiskMonitor>(io, std::chrono::milliseconds(500), std::move(measure));
}

}  // namespace lockd::net
