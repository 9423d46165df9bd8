// BackgroundLoop is the io_context of a BlockingClient, with its I/O thread and its callback
// thread. Every handle of the client shares ownership of it, so it can outlive the client.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_BACKGROUND_LOOP_H_
#define LOCKD_CLIENT_NET_BACKGROUND_LOOP_H_

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <thread>

#include "client/net/callback_thread.h"
#include "client/net/forks.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

inline constexpr char kClientEnded[] =
    "the client was destroyed, or belongs to the parent of this process";

class BackgroundLoop : public std::enable_shared_from_this<BackgroundLoop> {
 public:
  static constexpr size_t kThreads = 3;  // the I/O thread, and the two of CallbackThread

  [[nodiscard]] static std::shared_ptr<BackgroundLoop> Start();
  BackgroundLoop();
  ~BackgroundLoop();

  // Calls `close` on the I/O thread, and ends that thread when `close` calls its argument, or after
  // one second. Then calls `abandon` to complete the remaining operations, and waits for callbacks.
  void Stop(const std::function<void(std::function<void()> done)>& close,
            const std::function<void()>& abandon);
  // Call this after submitting a handler to context(). If the I/O thread has ended, the pending
  // handlers run in the calling thread. The caller must own a reference to the loop.
  void RunIfStopped() ABSL_LOCKS_EXCLUDED(poll_mutex_);
  // Aborts the process if the calling thread is the I/O thread, where `action` would deadlock.
  void CheckMayBlock(const char* action);

  [[nodiscard]] boost::asio::io_context& context() { return context_; }
  [[nodiscard]] client::CallbackThread& callbacks() { return *callbacks_; }
  // Returns an executor of context() that runs its work on the callback thread.
  [[nodiscard]] boost::asio::any_io_executor callback_executor();
  // Returns true in a forked child, which has neither thread and must not take any mutex.
  [[nodiscard]] bool IsInherited() const { return process_.IsInherited(); }
  // Returns true once Stop has been called.
  [[nodiscard]] bool is_stopping() const { return is_stopping_; }
  // Returns true once the I/O thread has ended.
  [[nodiscard]] bool is_stopped() const { return is_stopped_; }
  // Returns a token that is stopped when no further operation will complete.
  [[nodiscard]] std::stop_token ended() const { return ended_.get_token(); }

 private:
  const client::ProcessMark process_;
  const std::shared_ptr<client::CallbackThread> callbacks_;
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_stopped_{false};
  std::stop_source ended_;
  Mutex poll_mutex_;
  boost::asio::io_context context_{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  std::thread thread_;  // last, because it uses the members above
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_NET_BACKGROUND_LOOP_H_
