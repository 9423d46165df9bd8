#include "client/c/notifier.h"

#include <cxxabi.h>
#include <unistd.h>

#include <optional>
#include <utility>

namespace lockd::c {
namespace {

thread_local bool is_in_callback = false;

}  // namespace

// The destructor of a std::stop_callback waits for the callback. A running callback therefore
// shares ownership of its subscription, so that no other thread has to destroy it.
class Notifier::Subscription : public std::enable_shared_from_this<Subscription> {
 public:
  void Start(const std::stop_token& event, std::function<void()> callback) {
    when_stopped_.emplace(event, [weak = weak_from_this(), callback = std::move(callback)] {
      if (const std::shared_ptr<Subscription> self = weak.lock()) self->Run(callback);
    });
  }
  void Start(const std::shared_ptr<internal::HoldState>& hold, StateCallback::Function callback) {
    when_changed_.emplace(
        hold, [weak = weak_from_this(), callback = std::move(callback)](SessionState state) {
          if (const std::shared_ptr<Subscription> self = weak.lock())
            self->Run([&] { callback(state); });
        });
  }

  void End() ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    has_ended_ = true;
    while (is_running_ && !is_in_callback) returned_.Wait(&mutex_);
  }

 private:
  void Run(const std::function<void()>& callback) ABSL_LOCKS_EXCLUDED(mutex_) {
    {
      const MutexLock lock(&mutex_);
      if (has_ended_) return;
      is_running_ = true;
    }
    const bool was_in_callback = std::exchange(is_in_callback, true);
    try {
      callback();
    } catch (const abi::__forced_unwind&) {
      // An interpreter that shuts down calls pthread_exit in a running callback, as Python does.
      // Unwinding through std::stop_callback would abort the process, so the thread stays here.
      Finish();
      for (;;) pause();
    }
    is_in_callback = was_in_callback;
    Finish();
  }

  void Finish() ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    is_running_ = false;
    returned_.NotifyAll();
  }

  Mutex mutex_;
  CondVar returned_;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_running_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<std::stop_callback<std::function<void()>>> when_stopped_;
  std::optional<StateCallback> when_changed_;
};

void Notifier::Set(const std::stop_token& event, std::function<void()> callback) {
  if (const auto fresh = Replace(callback != nullptr)) fresh->Start(event, std::move(callback));
}

void Notifier::Set(const std::shared_ptr<internal::HoldState>& hold,
                   StateCallback::Function callback) {
  if (const auto fresh = Replace(callback != nullptr)) fresh->Start(hold, std::move(callback));
}

std::shared_ptr<Notifier::Subscription> Notifier::Replace(bool is_wanted) {
  auto fresh = is_wanted ? std::make_shared<Subscription>() : nullptr;
  std::shared_ptr<Subscription> old;
  {
    const MutexLock lock(&mutex_);
    if (is_closed_) return nullptr;
    old = std::exchange(current_, fresh);
  }
  if (old != nullptr) old->End();
  return fresh;
}

void Notifier::Close() {
  std::shared_ptr<Subscription> old;
  {
    const MutexLock lock(&mutex_);
    is_closed_ = true;
    old = std::move(current_);
  }
  if (old != nullptr) old->End();
}

}  // namespace lockd::c
