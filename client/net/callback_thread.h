// CallbackThread runs the program's callbacks for a BlockingClient, so that they cannot delay the
// I/O thread. Callbacks run in order.
//
// A stop request may report a lost lock, so it must not wait for an unrelated slow callback. While
// stop requests are pending, a standby thread watches them, and delivers them itself if they make
// no progress. Both threads start with the client, because it may be unable to start one at a loss.
//
// The threads block signals while they are idle. A callback, and any process that it starts, has
// the signal mask of the thread that created this object.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_NET_CALLBACK_THREAD_H_
#define LOCKD_CLIENT_NET_CALLBACK_THREAD_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <stop_token>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "client/net/forks.h"
#include "protocol/base/blocked_signals.h"
#include "protocol/base/mutex.h"

namespace lockd::client {

class CallbackThread : public std::enable_shared_from_this<CallbackThread> {
 public:
  using Callback = absl::AnyInvocable<void()>;

  // Throws std::system_error if a thread cannot be started. Call Finish in any case.
  void Start() ABSL_LOCKS_EXCLUDED(mutex_);
  void Post(Callback callback) ABSL_LOCKS_EXCLUDED(mutex_);
  void RequestStop(std::stop_source source) ABSL_LOCKS_EXCLUDED(mutex_);
  // Blocks until the tokens of all earlier RequestStop calls are stopped. Their callbacks may still
  // be running.
  void AwaitStops() ABSL_LOCKS_EXCLUDED(mutex_);
  // Blocks until all earlier callbacks have returned, or until a stop is requested. Gives up when
  // this call or the running callback has lasted for `limit`, or if a callback is parked. Does
  // nothing in a callback or in a forked child.
  void AwaitCallbacks(std::chrono::milliseconds limit, const std::stop_token& stop)
      ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns whether the caller is one of this object's callbacks.
  [[nodiscard]] bool IsCurrent() const;
  // Waits for all callbacks, unless it is called from one. A later Post starts a temporary thread.
  void Finish() ABSL_LOCKS_EXCLUDED(mutex_);

  // The remaining functions are for simulated time (environment.h).

  // In a callback, blocks until `is_over` returns true. Elsewhere, does nothing.
  static void Park(const std::function<bool()>& is_over);
  // Blocks until every callback has returned or is parked. After 3 s of real time, stops waiting
  // for the callbacks that are still running.
  void Settle() ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns a number that increases whenever a callback returns or parks.
  [[nodiscard]] uint64_t activity() ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  void Spawn(void (CallbackThread::*body)()) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool TrySpawn(void (CallbackThread::*body)()) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Work() ABSL_LOCKS_EXCLUDED(mutex_);
  void StandBy() ABSL_LOCKS_EXCLUDED(mutex_);
  // Releases the mutex while the callback runs and is destroyed.
  void Run(Callback callback) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Removes the delivered requests from stops_, and returns whether any remain.
  bool HasPendingStops() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsSettled() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsIdle() ABSL_LOCKS_EXCLUDED(mutex_);

  const ProcessMark process_;
  const sigset_t program_mask_ = BlockedSignals::Current();
  Mutex mutex_;
  CondVar posted_;       // wakes the worker
  CondVar stop_queued_;  // wakes the standby
  CondVar changed_;      // wakes all other threads
  std::deque<Callback> queue_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::stop_source> stops_ ABSL_GUARDED_BY(mutex_);
  uint64_t stops_delivered_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t callbacks_posted_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t callbacks_finished_ ABSL_GUARDED_BY(mutex_) = 0;
  std::chrono::steady_clock::time_point worker_busy_since_ ABSL_GUARDED_BY(mutex_);
  size_t threads_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;  // callbacks in progress
  bool has_worker_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_worker_busy_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_standby_ ABSL_GUARDED_BY(mutex_) = false;  // one that does not run a callback
  bool is_finishing_ ABSL_GUARDED_BY(mutex_) = false;

  std::vector<const std::function<bool()>*> parked_ ABSL_GUARDED_BY(mutex_);
  uint64_t activity_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_left_running_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CALLBACK_THREAD_H_
