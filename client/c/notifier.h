// Notifier holds the callback that a C program has set for one event of a lock.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_C_NOTIFIER_H_
#define LOCKD_CLIENT_C_NOTIFIER_H_

#include <functional>
#include <memory>
#include <stop_token>

#include <lockd/state_callback.h>
#include "protocol/base/mutex.h"

namespace lockd::c {

class Notifier {
 public:
  // Replaces the callback with one that runs when `event` is stopped, or at once if it already is.
  // `callback` may be empty. Waits for the old callback, unless the caller is a callback itself:
  // two callbacks that remove each other would deadlock.
  void Set(const std::stop_token& event, std::function<void()> callback)
      ABSL_LOCKS_EXCLUDED(mutex_);
  // The same for the changes of a hold.
  void Set(const std::shared_ptr<internal::HoldState>& hold, StateCallback::Function callback)
      ABSL_LOCKS_EXCLUDED(mutex_);
  // Removes the callback as Set does, and makes later calls of Set do nothing.
  void Close() ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  class Subscription;

  // Ends the current subscription. Returns the next, or null if it is not wanted or Close was called.
  std::shared_ptr<Subscription> Replace(bool is_wanted) ABSL_LOCKS_EXCLUDED(mutex_);

  Mutex mutex_;
  std::shared_ptr<Subscription> current_ ABSL_GUARDED_BY(mutex_);
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace lockd::c

#endif  // LOCKD_CLIENT_C_NOTIFIER_H_
