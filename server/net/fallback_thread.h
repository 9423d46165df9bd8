// FallbackThread lets the loop's thread block on the disk without the risk of freezing the node.
//
// Passing a write to another thread and its completion back costs about as much as the write itself
// on a fast disk, so the loop's thread performs writes to a fast disk itself. But any write can
// hang, and the node must keep responding. After a timeout, a second thread runs the loop until the
// write returns:
//
//   loop's thread   ── handlers ──┤ write ........................├── handlers ──
//   fallback thread               ├─ timeout ──┤ handlers ........┤
//
// Only one thread runs handlers at a time, so code that is "loop only" needs no locks.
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
  // `io` must be run by a single thread and must outlive this object. Its concurrency hint must not
  // be 1. With that hint, Asio keeps the work that a handler posts in a private queue until the
  // handler returns, and the fallback thread could not run that work. `on_takeover` runs on the
  // loop when the fallback thread takes over.
  FallbackThread(boost::asio::io_context* io, std::chrono::steady_clock::duration timeout,
                 std::function<void()> on_takeover);
  ~FallbackThread();
  FallbackThread(const FallbackThread&) = delete;
  FallbackThread& operator=(const FallbackThread&) = delete;

  // Calls `blocking` on this thread, and returns when this thread owns the loop again. If
  // `blocking` takes longer than the timeout, the fallback thread runs other handlers meanwhile. So
  // `blocking` must not touch any state of the loop, and those handlers must not call Cover.
  void Cover(absl::FunctionRef<void()> blocking);

 private:
  enum class State : uint8_t {
    kAsleep,     // idle until Cover wakes it
    kWatching,   // wakes at `until_`, which is cheaper than being woken for each write
    kCovering,   // the loop's thread is inside `blocking`
    kRunning,    // the fallback thread runs the loop
    kReturning,  // the loop's thread waits to get the loop back
    kEnding,
  };

  void Watch();
  // Blocks until this thread has to run the loop. Returns false if it should exit instead.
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
