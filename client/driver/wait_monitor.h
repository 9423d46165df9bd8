// WaitMonitor warns once about each request that has waited for kLongWait while a session of the same
// client holds one of its names. It also warns once about each outage that lasts as long.
//
// An index of all holds would slow every grant. Instead, the monitor searches the sessions when a
// warning may be due, at most once a second. It runs on the timers of the waiting sessions, so it
// never keeps an io_context busy.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_
#define LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/net/warnings.h"
#include "client/session/link/endpoint_errors.h"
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

  void OnAttached() { outage_ = {}; }
  [[nodiscard]] bool IsOutageWarningDue(LocalTime now) const { return now >= outage_.warn_at; }
  // Call regularly while a session that is opening, or has waits, searches for the cluster.
  void OnSearching(LocalTime now, bool is_open, const client::EndpointErrors& errors,
                   const Warnings& warnings);
  // For a quiet program that reports failed opens itself: gets the warning for an open session.
  void set_on_outage(std::function<void(const std::string&)> report) {
    on_outage_ = std::move(report);
  }

 private:
  // It spans sessions, because a wait or an election opens one after another.
  struct Outage {
    LocalTime warn_at{0};
    LocalTime forget_at{0};  // unless a search continues
  };

  Outage outage_;
  std::function<void(const std::string&)> on_outage_;
  std::vector<std::weak_ptr<SessionCore>> sessions_;
  LocalTime searched_at_{0};
  LocalTime next_search_ = kNeverLocal;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_WAIT_MONITOR_H_
