// ThreadHolds indexes the holds of mutexes and C handles by name, so that a call can tell that it
// waits for its own thread. It does not keep a hold alive.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_DRIVER_THREAD_HOLDS_H_
#define LOCKD_CLIENT_DRIVER_THREAD_HOLDS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include "client/driver/validity.h"
#include "client/net/forks.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class ThreadHolds {
 public:
  void Add(const std::shared_ptr<HoldState>& hold) ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns one of `wanted` that conflicts with a hold of `thread` other than `ignored`, or null.
  const Claim* FindConflict(uint64_t thread, const std::vector<Claim>& wanted,
                            const HoldState* ignored) ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  const client::ProcessMark process_;
  Mutex mutex_;
  std::multimap<std::string, std::weak_ptr<HoldState>> holds_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_size_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_THREAD_HOLDS_H_
