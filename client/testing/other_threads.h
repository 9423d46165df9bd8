// OtherThreads tells when the test's other threads have nothing left to do, so that simulated time
// does not outrun them. It asks the system for their states, which also covers a thread that has
// not made its first call yet, or is waiting for a processor.
//
// Threading: Sleep and OnRequest are for any thread, and the rest for the test's own.
#ifndef LOCKD_CLIENT_TESTING_OTHER_THREADS_H_
#define LOCKD_CLIENT_TESTING_OTHER_THREADS_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "protocol/base/mutex.h"

namespace lockd::testing {

class OtherThreads {
 public:
  // Blocks until `is_over` returns true. The test's thread calls it too.
  void Sleep(const std::function<bool()>& is_over) ABSL_LOCKS_EXCLUDED(mutex_);
  // Notes that a client has sent something to a node.
  void OnRequest() { has_progress_ = true; }

  // Returns zero if the system does not list them.
  [[nodiscard]] static size_t Count();

  // Waits for a moment at which no other thread can run, and returns true. Returns false as soon as
  // `is_over`, if set, returns true. Threads may never block, so it also returns false once they have
  // used kBusyTimeMax of CPU time without such a moment.
  [[nodiscard]] bool AwaitBlocked(const std::function<bool()>& is_over) ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  static constexpr std::chrono::seconds kBusyTimeMax{1};
  // A thread that wakes this often in one wait, while no client sends anything, follows real time. It
  // would spoil nearly every pair of snapshots, so it is left out from then on.
  static constexpr uint64_t kIdleWakesMax = 100;

  // Returns the id and the count of blocks of each thread, or nullopt if one can run.
  std::optional<std::vector<uint64_t>> Snapshot() ABSL_LOCKS_EXCLUDED(mutex_);

  Mutex mutex_;
  CondVar woken_;
  CondVar fallen_asleep_;
  std::map<int, const std::function<bool()>*> sleepers_ ABSL_GUARDED_BY(mutex_);  // by thread id
  uint64_t sleeps_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<bool> has_progress_ = false;
  std::map<int, uint64_t> blocks_at_progress_;
  std::set<int> pollers_;
  std::optional<std::chrono::nanoseconds> busy_since_;  // in CPU time of the other threads
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_OTHER_THREADS_H_
