#include "client/net/handler_queue.h"

#include <boost/asio/post.hpp>
#include <utility>

#include <lockd/completion.h>
#include "absl/cleanup/cleanup.h"

namespace lockd::internal {
namespace {

thread_local constinit int runners_in_this_thread = 0;

}  // namespace

void PostCallback(HandlerQueue& handlers, absl::AnyInvocable<void()>&& callback) {
  handlers.Add(std::move(callback));
}

void HandlerQueue::Add(absl::AnyInvocable<void()>&& call) {
  if (!io_.get_executor().running_in_this_thread()) return call();
  const MutexLock lock(&mutex_);
  calls_.push_back(std::move(call));
  InviteThread();
}

bool HandlerQueue::IsBusyElsewhere() {
  const MutexLock lock(&mutex_);
  return is_invited_ || runners_ > runners_in_this_thread;
}

void HandlerQueue::shutdown() {
  std::deque<absl::AnyInvocable<void()>> dropped;
  const MutexLock lock(&mutex_);
  dropped.swap(calls_);
}

void HandlerQueue::InviteThread() {
  if (is_invited_) return;
  boost::asio::post(io_, [this] { RunCalls(); });
  is_invited_ = true;
}

// If a call throws, the invitation ensures that the others still run.
void HandlerQueue::RunCalls() {
  ++runners_;
  ++runners_in_this_thread;
  const absl::Cleanup leave = [this] {
    --runners_in_this_thread;
    --runners_;
  };
  for (bool is_first = true, is_last = false; !is_last; is_first = false) {
    absl::AnyInvocable<void()> call;
    {
      const MutexLock lock(&mutex_);
      if (is_first) is_invited_ = false;
      if (calls_.empty()) return;
      call = std::move(calls_.front());
      calls_.pop_front();
      is_last = calls_.empty();
      if (!is_last) InviteThread();
    }
    call();
  }
}

}  // namespace lockd::internal
