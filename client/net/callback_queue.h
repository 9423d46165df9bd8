// CallbackQueue passes messages from the loop to a function of the program, in order and one at a
// time. The function runs where the client's completion handlers run by default, and must not throw.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_NET_CALLBACK_QUEUE_H_
#define LOCKD_CLIENT_NET_CALLBACK_QUEUE_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include <lockd/detail/completion.h>
#include "client/net/forks.h"
#include "client/net/uncancellable.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

template <typename Message>
class CallbackQueue : public std::enable_shared_from_this<CallbackQueue<Message>> {
 public:
  using Function = std::function<void(const Message&)>;

  // This object does not keep `context` alive.
  CallbackQueue(const CompletionContext& context, Function function)
      : context_{.io = {}, .background = context.background, .handlers = context.handlers},
        function_(std::move(function)) {}

  void Post(Message message) ABSL_LOCKS_EXCLUDED(mutex_) {
    {
      const MutexLock lock(&mutex_);
      if (has_ended_) return;
      messages_.push_back(std::move(message));
      if (std::exchange(is_posted_, true)) return;
    }
    PostCallback(context_, [self = this->shared_from_this()] { self->Deliver(); });
  }

  // Drops the remaining messages, and waits for a call that is running in another thread.
  void End() ABSL_LOCKS_EXCLUDED(mutex_) {
    if (process_.IsInherited()) return;
    const client::Uncancellable uncancellable;
    Function unused;
    std::deque<Message> dropped;
    const MutexLock lock(&mutex_);
    has_ended_ = true;
    dropped.swap(messages_);
    if (runner_ == std::this_thread::get_id()) return;
    while (runner_ != std::thread::id()) returned_.Wait(&mutex_);
    unused.swap(function_);
  }

  [[nodiscard]] bool has_ended() ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    return has_ended_;
  }

 private:
  void Deliver() noexcept ABSL_LOCKS_EXCLUDED(mutex_) {
    Function unused;
    const MutexLock lock(&mutex_);
    runner_ = std::this_thread::get_id();
    while (!messages_.empty()) {
      std::optional<Message> message(std::move(messages_.front()));
      messages_.pop_front();
      mutex_.Unlock();
      function_(*message);
      message.reset();
      mutex_.Lock();
    }
    is_posted_ = false;
    runner_ = {};
    if (has_ended_) unused.swap(function_);
    returned_.NotifyAll();
  }

  const client::ProcessMark process_;
  const CompletionContext context_;
  Function function_;  // What it has captured is not destroyed on the loop.
  Mutex mutex_;
  CondVar returned_;
  std::deque<Message> messages_ ABSL_GUARDED_BY(mutex_);
  std::thread::id runner_ ABSL_GUARDED_BY(mutex_);
  bool is_posted_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_NET_CALLBACK_QUEUE_H_
