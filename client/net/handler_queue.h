// HandlerQueue runs the program's code, such as completion handlers and stop callbacks, on the
// program's executor but outside the client's strand. Slow code then neither serializes the other
// handlers nor keeps another thread from renewing the sessions.
//
// Calls start in the order in which they were added. A thread runs them until none is left, and
// meanwhile invites one more thread to help. With a single thread, the handlers of one read thus
// run back to back, and their requests leave in one write. Posting each call instead would cost an
// allocation.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_NET_HANDLER_QUEUE_H_
#define LOCKD_CLIENT_NET_HANDLER_QUEUE_H_

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <deque>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class HandlerQueue : public std::enable_shared_from_this<HandlerQueue> {
 public:
  // An io_context owns the queue of its plain executor, so that copies of the pointer need no
  // reference count. Any other executor gets a new queue.
  [[nodiscard]] static std::shared_ptr<HandlerQueue> Of(
      const boost::asio::any_io_executor& executor);
  HandlerQueue(boost::asio::any_io_executor executor, boost::asio::io_context* io)
      : executor_(std::move(executor)), io_(io) {}

  [[nodiscard]] const boost::asio::any_io_executor& executor() const { return executor_; }
  // Returns null unless the executor is that of an io_context.
  [[nodiscard]] boost::asio::io_context* io() const { return io_; }

  // If the caller is known not to be a thread of the executor, runs `call` at once.
  void Add(absl::AnyInvocable<void()>&& call) ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns whether another thread runs calls, or is about to.
  [[nodiscard]] bool IsBusyElsewhere() ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  class Service;

  // Destroys the remaining calls without running them.
  void DropCalls() ABSL_LOCKS_EXCLUDED(mutex_);
  void InviteThread() ABSL_LOCKS_EXCLUDED(mutex_);
  void RunCalls() ABSL_LOCKS_EXCLUDED(mutex_);

  const boost::asio::any_io_executor executor_;
  boost::asio::io_context* const io_;
  Mutex mutex_;
  std::deque<absl::AnyInvocable<void()>> calls_ ABSL_GUARDED_BY(mutex_);
  bool is_invited_ ABSL_GUARDED_BY(mutex_) = false;  // RunCalls is posted, and has not started
  std::atomic<int> runners_ = 0;                     // calls of RunCalls in progress
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_NET_HANDLER_QUEUE_H_
