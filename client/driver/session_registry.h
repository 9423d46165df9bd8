// A session stores the handlers of its pending operations, and a handler may own the session.
// SessionRegistry breaks that cycle: when the io_context shuts down, it makes each session destroy
// its handlers, as Asio does for sockets and timers.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_DRIVER_SESSION_REGISTRY_H_
#define LOCKD_CLIENT_DRIVER_SESSION_REGISTRY_H_

#include <boost/asio/execution_context.hpp>
#include <memory>
#include <utility>
#include <vector>

#include "client/driver/session_core.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

// Appends `entry`. Expired entries are removed when the vector is full, in amortised constant time.
template <typename T>
void AddWeak(std::vector<std::weak_ptr<T>>& entries, const std::shared_ptr<T>& entry) {
  if (entries.size() == entries.capacity()) {
    std::erase_if(entries, [](const std::weak_ptr<T>& old) { return old.expired(); });
    entries.reserve(2 * entries.size());
  }
  entries.push_back(entry);
}

class SessionRegistry final : public boost::asio::execution_context::service {
 public:
  // NOLINTNEXTLINE(readability-identifier-naming): Asio looks for this name.
  static inline boost::asio::execution_context::id id;

  explicit SessionRegistry(boost::asio::execution_context& context) : service(context) {}

  void Add(const std::shared_ptr<SessionCore>& core) ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    AddWeak(cores_, core);
  }

 private:
  // No other thread uses the io_context at this point.
  void shutdown() override ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (const std::weak_ptr<SessionCore>& weak : std::exchange(cores_, {})) {
      if (const std::shared_ptr<SessionCore> core = weak.lock()) core->OnShutdown();
    }
  }

  Mutex mutex_;
  std::vector<std::weak_ptr<SessionCore>> cores_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_SESSION_REGISTRY_H_
