// SlowDisk delays every system call with which one server process makes data durable:
//
//   fsync, fdatasync, sync, syncfs, sync_file_range, msync with MS_SYNC,
//   pwritev2 with RWF_SYNC or RWF_DSYNC, and writes to a file opened with O_SYNC or O_DSYNC
//
// A seccomp filter suspends the calling thread and notifies this process, which lets the call
// continue after the delay (seccomp_unotify(2)). Unlike LD_PRELOAD, that also reaches static
// programs and Go. Other system calls stay in the kernel. It needs Linux 5.19, but no privileges.
//
// The filter does not see io_uring, AIO, openat2, or a duplicate of an O_DSYNC descriptor.
// CheckDelays rejects the measurement of a server that syncs in such a way.
//
//   disk.Prepare();
//   if (fork() == 0 && disk.InterceptThisProcess()) execv(...);
//   disk.Serve();
//
// Threading: one thread calls the functions, and the object runs another.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_DISK_H_
#define LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_DISK_H_

#include <linux/filter.h>
#include <linux/seccomp.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "tests/bench/compare/delays/delay_thread.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

class SlowDisk {
 public:
  // If `is_serial`, a call's delay starts when that of the previous call ends.
  explicit SlowDisk(bool is_serial) : is_serial_(is_serial) {}

  absl::Status Prepare();
  // Installs the filter. Call it in the child, where it is safe between fork and exec. Returns
  // false on failure, which Serve then reports.
  [[nodiscard]] bool InterceptThisProcess();
  // Starts to answer the child's calls. They block until then.
  absl::Status Serve();

  void SetDelay(int64_t us) { delay_ns_ = us * 1'000; }
  [[nodiscard]] Held held() const { return thread_.held(); }

 private:
  struct Call {
    uint64_t id;
    int64_t arrived_ns;
    int64_t due_ns;
  };

  void Run();
  void Receive();
  void OpenForServer(const seccomp_notif& call, int directory, const __u64* arguments);
  // Lets the call continue, or makes it fail if `error` is not 0.
  void Resume(uint64_t id, int error = 0) const;

  const bool is_serial_;
  std::atomic<int64_t> delay_ns_ = 0;
  std::vector<sock_filter> filter_;
  Descriptor parent_end_;  // of the socket pair that carries `listener_` from the child
  Descriptor child_end_;
  Descriptor listener_;
  std::deque<Call> calls_;          // at most one for each thread of the server
  std::set<int> sync_descriptors_;  // the server's files with O_DSYNC
  DelayThread thread_;              // last, so that it stops first
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_DISK_H_
