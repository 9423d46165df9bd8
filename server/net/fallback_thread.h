// FallbackThread: lets the loop's own thread wait for the disk, without the risk of a frozen node.
//
// To hand a write to another thread and its completion back costs about as much as a fast disk
// takes for it. So the loop's thread makes such writes itself. But any write may hang, and the node
// must go on answering. A second thread then runs the loop until the first one is back:
//
//   loop's thread   ── handlers ──┤ write ........................├── handlers ──
//   stand-in                      ├─ patience ─┤ handlers ........┤
//
// One thread at a time runs handlers, so "loop only" still holds.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_FALLBACK_THREAD_H_
#define LOCKD_SERVER_NET_FALLBACK_THREAD_H_

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "protocol/base/mutex.h"

namespace lockd::net {

class FallbackThread {
 public:
  // One thread runs `io`, which outlives this. Its concurrency hint must not be 1: Asio would keep
  // what a handler posts from other threads until that handler returns. `on_takeover` runs on
  // the loop.
  FallbackThread(boost::asio::io_context* io, std::chrono::steady_clock::duration timeout,
                 std::function<void()> on_takeover);
  ~FallbackThread();
  FallbackThread(const FallbackThread&) = delete;
  FallbackThread& operator=(const FallbackThread&) = delete;

  // Calls `blocking`, which touches nothing of the loop. Other handlers may run meanwhile, but they
  // do not call this.
  void Cover(absl::FunctionRef<void()> blocking);

 private:
  enum class State : uint8_t {
    kAsleep,     // until it is woken
    kWatching,   // looks again at `until_`: cheaper than to be woken for each write
    kCovering,   // the loop's thread is away
    kRunning,    // the loop
    kReturning,  // the loop's thread waits for it
    kEnding,
  };

  void Watch();
  // False: it is to end.
  [[nodiscard]] bool AwaitLoop();
  [[nodiscard]] bool KeepsRunning();

  // Constant after construction.
  boost::asio::io_context* const io_;
  const std::chrono::steady_clock::duration timeout_;
  const std::function<void()> on_takeover_;

  Mutex mutex_;
  CondVar changed_;
  State state_ ABSL_GUARDED_BY(mutex_) = State::kAsleep;
  std::chrono::steady_clock::time_point until_ ABSL_GUARDED_BY(mutex_);

  std::thread thread_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_FALLBACK_THREAD_H_
