#include "client/net/handler_queue.h"

#include <boost/asio/post.hpp>
#include <typeinfo>
#include <utility>

#include <lockd/detail/completion.h>
#include "absl/cleanup/cleanup.h"

namespace lockd::internal {
namespace {

thread_local constinit int runners_in_this_thread = 0;

}  // namespace

void PostCallback(HandlerQueue& handlers, absl::AnyInvocable<void()>&& callback) {
  handlers.Add(std::move(callback));
}

class HandlerQueue::Service final : public boost::asio::execution_context::service {
 public:
  // NOLINTNEXTLINE(readability-identifier-naming): Asio looks for this name.
  static inline boost::asio::execution_context::id id;

  explicit Service(boost::asio::io_context& io) : service(io), queue_(io.get_executor(), &io) {}
  [[nodiscard]] HandlerQueue& queue() { return queue_; }

 private:
  void shutdown() override { queue_.DropCalls(); }

  HandlerQueue queue_;
};

std::shared_ptr<HandlerQueue> HandlerQueue::Of(const boost::asio::any_io_executor& executor) {
  using Plain = boost::asio::io_context::executor_type;
  if (executor.target_type() != typeid(Plain))
    return std::make_shared<HandlerQueue>(executor, nullptr);
  return {std::shared_ptr<void>(),
          &boost::asio::use_service<Service>(executor.target<Plain>()->context()).queue()};
}

void HandlerQueue::Add(absl::AnyInvocable<void()>&& call) {
  if (io_ != nullptr && !io_->get_executor().running_in_this_thread()) return call();
  {
    const MutexLock lock(&mutex_);
    calls_.push_back(std::move(call));
    if (std::exchange(is_invited_, true)) return;
  }
  InviteThread();
}

bool HandlerQueue::IsBusyElsewhere() {
  const MutexLock lock(&mutex_);
  return is_invited_ || runners_ > runners_in_this_thread;
}

void HandlerQueue::DropCalls() {
  std::deque<absl::AnyInvocable<void()>> dropped;
  const MutexLock lock(&mutex_);
  dropped.swap(calls_);
  is_invited_ = false;
}

void HandlerQueue::InviteThread() {
  if (io_ != nullptr) return boost::asio::post(*io_, [this] { RunCalls(); });
  // The calls may own this queue, so they must go if the execution context destroys the invitation.
  const std::shared_ptr<HandlerQueue> self = shared_from_this();
  absl::Cleanup unless_run = [self] { self->DropCalls(); };
  boost::asio::post(executor_, [self, drop = std::move(unless_run)]() mutable {
    std::move(drop).Cancel();
    self->RunCalls();
  });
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
    bool invites = false;
    {
      const MutexLock lock(&mutex_);
      if (is_first) is_invited_ = false;
      if (calls_.empty()) return;
      call = std::move(calls_.front());
      calls_.pop_front();
      is_last = calls_.empty();
      invites = !is_last && !std::exchange(is_invited_, true);
    }
    if (invites) InviteThread();
    call();
  }
}

}  // namespace lockd::internal
