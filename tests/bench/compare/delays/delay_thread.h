// DelayThread is the thread on which SlowDisk or SlowNetwork holds things back. It has precise
// timeouts, counts what was held, and stops when it is destroyed.
//
// Threading: Wait and Count on the thread itself, the rest on the owner's thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DELAYS_DELAY_THREAD_H_
#define LOCKD_TESTS_BENCH_COMPARE_DELAYS_DELAY_THREAD_H_

#include <poll.h>

#include <cstdint>
#include <functional>
#include <limits>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "protocol/base/mutex.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

class DelayThread {
 public:
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  DelayThread() = default;
  ~DelayThread();

  // `run` must return when Wait returns false.
  absl::Status Start(std::function<void()> run);
  // Waits for an event in `watched`, at most until `until_ns`. Returns false on a stop request.
  [[nodiscard]] bool Wait(std::vector<pollfd>& watched, int64_t until_ns) const;

  void Count(int64_t held_ns);
  [[nodiscard]] Held held() const;

 private:
  Descriptor stop_;
  std::thread thread_;
  mutable Mutex mutex_;
  Held held_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DELAYS_DELAY_THREAD_H_
