// SpawnedThreads knows whether the threads of FakeCluster::Spawn have anything to do. Such a thread
// is idle only while it waits inside lockd, or after it has ended.
//
// Threading: any.
#ifndef LOCKD_CLIENT_TESTING_SPAWNED_THREADS_H_
#define LOCKD_CLIENT_TESTING_SPAWNED_THREADS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>

#include "protocol/base/mutex.h"

namespace lockd::testing {

class SpawnedThreads {
 public:
  // Call Add before a thread starts. That thread calls Enter first, and Leave last.
  void Add() ABSL_LOCKS_EXCLUDED(mutex_);
  void Enter();
  void Leave() ABSL_LOCKS_EXCLUDED(mutex_);

  [[nodiscard]] bool IsCurrent() const;
  // Blocks a spawned thread until `is_over` returns true. The test's thread calls that function too.
  void Sleep(const std::function<bool()>& is_over) ABSL_LOCKS_EXCLUDED(mutex_);

  [[nodiscard]] bool WasUsed() ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool HaveEnded() ABSL_LOCKS_EXCLUDED(mutex_);
  // If all threads are idle within `patience`, returns a number that changes whenever one has run.
  [[nodiscard]] std::optional<uint64_t> AwaitIdle(std::chrono::milliseconds patience)
      ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  [[nodiscard]] bool AreIdle() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  CondVar woken_;
  CondVar changed_;
  size_t alive_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<const std::function<bool()>*> waits_ ABSL_GUARDED_BY(mutex_);
  uint64_t changes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_SPAWNED_THREADS_H_
