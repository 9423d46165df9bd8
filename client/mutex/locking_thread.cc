#include "client/mutex/locking_thread.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "client/api/blocking_call.h"
#include "protocol/base/random.h"

namespace lockd::internal {
namespace {

// lock() reports a deadlock after this many consecutive retries that the thread's own mutex has
// caused. One retry proves nothing: a program may try a mutex, unlock the one that conflicts with
// it, and then lock the first. Only std::lock repeats that pattern endlessly.
constexpr int kFutileRetriesMax = 5;

}  // namespace

uint64_t LockingThread::NextId() {
  static std::atomic<uint64_t> last{0};
  return ++last;
}

std::weak_ptr<const void> LockingThread::lifetime() {
  if (has_ended_) return {};
  static thread_local const std::shared_ptr<LockingThread> until_exit(
      this, [](LockingThread* thread) { thread->has_ended_ = true; });
  return until_exit;
}

AcquireResult LockingThread::Lock(const void* mutex, const LockDeadline& deadline,
                                  absl::FunctionRef<AcquireResult()> lock) {
  const bool is_retry = std::exchange(busy_mutex_, nullptr) == mutex && has_unlocked_;
  const bool is_futile = std::exchange(was_blocked_by_own_mutex_, false) && is_retry;
  if (!deadline.has_limit()) {
    futile_retries_ = is_futile ? futile_retries_ + 1 : 0;
    if (futile_retries_ == kFutileRetriesMax) {
      return ResultOf(AcquireStatus::kDeadlock,
                      "std::lock or std::scoped_lock was given two mutexes for the same name; pass "
                      "only one of them");
    }
    retries_ = is_retry ? std::min(retries_ + 1, 7) : 0;
    if (is_retry) Pause(deadline.stop());
  }
  if (!deadline.is_try()) return lock();

  const auto start = std::chrono::steady_clock::now();
  AcquireResult result = lock();
  if (result.status == AcquireStatus::kBusy) {
    busy_mutex_ = mutex;
    round_trip_ = std::chrono::steady_clock::now() - start;
    has_unlocked_ = false;
  }
  return result;
}

// Sleeps for a random time. Its upper limit doubles with each retry, and so adapts to the number of
// competing processes. The pause is in real time even with a FakeCluster, where nothing else might
// advance the clock.
void LockingThread::Pause(const std::stop_token& stop) const {
  using namespace std::chrono_literals;
  using std::chrono::nanoseconds;
  const nanoseconds range =
      std::min<nanoseconds>(std::max<nanoseconds>(round_trip_, 250us) * (2 << retries_), 10s);
  Random random(static_cast<uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count()));
  const nanoseconds pause(random.Below(static_cast<uint64_t>(range.count())));

  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any().wait_for(guard, stop, pause, [] { return false; });
}

}  // namespace lockd::internal
