// HandlerQueue runs the program's code, such as completion handlers and stop callbacks, on the
// program's io_context but outside the client's strand. Slow code then neither serializes the other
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
#include <boost/asio/execution_context.hpp>
#include <boost/asio/io_context.hpp>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

// There is one for each io_context: get it with boost::asio::use_service.
class HandlerQueue final : public boost::asio::execution_context::service {
 public:
  // NOLINTNEXTLINE(readability-identifier-naming): Asio looks for this name.
  static inline boost::asio::execution_context::id id;

  explicit HandlerQueue(boost::asio::io_context& context) : service(context), io_(context) {}

  // If the caller is not a thread of the io_context, and so not in the strand, runs `call` at once.
  void Add(absl::AnyInvocable<void()>&& call) ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns whether another thread runs calls, or is about to.
  [[nodiscard]] bool IsBusyElsewhere() ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  // Destroys the remaining calls without running them.
  void shutdown() override ABSL_LOCKS_EXCLUDED(mutex_);
  void InviteThread() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RunCalls() ABSL_LOCKS_EXCLUDED(mutex_);

  boost::asio::io_context& io_;
  Mutex mutex_;
  std::deque<absl::AnyInvocable<void()>> calls_ ABSL_GUARDED_BY(mutex_);
  bool is_invited_ ABSL_GUARDED_BY(mutex_) = false;  // RunCalls is posted, and has not started
  std::atomic<int> runners_ = 0;                     // calls of RunCalls in progress
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_NET_HANDLER_QUEUE_H_
