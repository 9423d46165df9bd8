#include <lockd/state_callback.h>

#include <deque>
#include <thread>
#include <utility>

#include "client/driver/session_core.h"
#include "client/net/forks.h"
#include "client/net/uncancellable.h"
#include "protocol/base/mutex.h"

namespace lockd {

// Passes the states from the loop to the callback, in order and one at a time.
//
// Threading: any (locked).
class StateCallback::Observer final : public internal::HoldObserver,
                                      public std::enable_shared_from_this<Observer> {
 public:
  Observer(const internal::CompletionContext& context, Function function)
      : context_{.io = {}, .background = context.background, .handlers = context.handlers},
        function_(std::move(function)) {}

  void OnState(SessionState state) override {
    {
      const MutexLock lock(&mutex_);
      if (has_ended_ || state == SessionState::kClosed) return;
      states_.push_back(state);
      if (states_.size() > 1) return;
    }
    internal::PostCallback(context_, [self = shared_from_this()] { self->Deliver(); });
  }
  [[nodiscard]] bool is_over() override {
    const MutexLock lock(&mutex_);
    return has_ended_;
  }

  void End() ABSL_LOCKS_EXCLUDED(mutex_) {
    if (process_.IsInherited()) return;
    const client::Uncancellable uncancellable;
    Function unused;
    const MutexLock lock(&mutex_);
    has_ended_ = true;
    if (runner_ == std::this_thread::get_id()) return;
    while (runner_ != std::thread::id()) returned_.Wait(&mutex_);
    unused.swap(function_);
  }

 private:
  void Deliver() noexcept ABSL_LOCKS_EXCLUDED(mutex_) {
    Function unused;
    const MutexLock lock(&mutex_);
    runner_ = std::this_thread::get_id();
    for (; !states_.empty() && !has_ended_; states_.pop_front()) {
      const SessionState state = states_.front();
      mutex_.Unlock();
      function_(state);
      mutex_.Lock();
    }
    runner_ = {};
    if (has_ended_) unused.swap(function_);
    returned_.NotifyAll();
  }

  const client::ProcessMark process_;
  const internal::CompletionContext context_;
  Function function_;  // What it has captured is not destroyed on the loop.
  Mutex mutex_;
  CondVar returned_;
  std::deque<SessionState> states_ ABSL_GUARDED_BY(mutex_);  // includes the one being delivered
  std::thread::id runner_ ABSL_GUARDED_BY(mutex_);
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
};

StateCallback::StateCallback(const std::shared_ptr<internal::HoldState>& hold, Function function) {
  if (hold == nullptr || !hold->IsHeld(BootClock::Read())) {
    function(SessionState::kLost);
    return;
  }
  observer_ = std::make_shared<Observer>(hold->session->context(), std::move(function));
  internal::ObserveHold(*hold, observer_);
}

StateCallback::~StateCallback() {
  if (observer_ != nullptr) observer_->End();
}

}  // namespace lockd
