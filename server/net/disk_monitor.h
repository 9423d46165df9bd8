// DiskMonitor repeats a check that can block on a disk, which must hold up neither the loop nor the
// log. Each monitor has its own thread, so a disk that hangs, such as that of the audit log, stops
// only its own check.
//
// Threading: constructor, Stop and reports loop only; the check runs on the monitor's thread.
#ifndef LOCKD_SERVER_NET_DISK_MONITOR_H_
#define LOCKD_SERVER_NET_DISK_MONITOR_H_

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "consensus/storage/file_system.h"
#include "protocol/base/mutex.h"

namespace lockd::net {

class DiskMonitor {
 public:
  // A check returns the function that reports its result on the loop, or an empty one.
  using Report = std::function<void()>;
  using Check = std::function<Report()>;

  // Runs `check` at once, and then after each `pause`. `io` must outlive the monitor.
  DiskMonitor(boost::asio::io_context* io, std::chrono::milliseconds pause, Check check);
  ~DiskMonitor() { Stop(); }
  DiskMonitor(const DiskMonitor&) = delete;
  DiskMonitor& operator=(const DiskMonitor&) = delete;

  // Joins the thread. No report runs afterwards.
  void Stop();

 private:
  void Run();

  // Constant after construction.
  boost::asio::io_context* const io_;
  const std::chrono::milliseconds pause_;
  const Check check_;

  Mutex mutex_;
  CondVar wake_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // Expires with the monitor, so that what was posted before and comes too late does nothing. Loop
  // only.
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);

  std::thread thread_;
};

// Measures the free space of the disk with `directory` every half second. Reports each measurement,
// but of errors only the first one after a success. `file_system` must outlive the monitor.
[[nodiscard]] std::unique_ptr<DiskMonitor> MonitorFreeSpace(
    boost::asio::io_context* io, storage::FileSystem* file_system, const std::string& directory,
    const std::function<void(const absl::StatusOr<uint64_t>& free_bytes)>& on_measured);

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_DISK_MONITOR_H_
