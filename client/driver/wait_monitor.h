// WaitMonitor warns once about each request that has waited for kLongWait while a session of the same
// client holds one of its names.
//
// An index of all holds would slow every grant. Instead, the monitor searches the sessions when a
// warning may be due, at most once a second. It runs on the timers of the waiting sessions, so it
// never keeps an io_context busy.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_
#define LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_

#include <chrono>
#include <memory>
#include <vector>

#include "protocol/base/time.h"

namespace lockd::internal {

class SessionCore;

class WaitMonitor {
 public:
  void Add(const std::shared_ptr<SessionCore>& session);
  // Returns the time at which a request that starts now counts as long, or kNeverLocal.
  [[nodiscard]] LocalTime OnRequest(LocalTime now, std::chrono::milliseconds wait);
  // Prints the warnings that are due, and returns the time for the next call.
  [[nodiscard]] LocalTime Poll(LocalTime now);

 private:
  std::vector<std::weak_ptr<SessionCore>> sessions_;
  LocalTime searched_at_{0};
  LocalTime next_search_ = kNeverLocal;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_
