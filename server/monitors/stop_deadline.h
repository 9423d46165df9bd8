// StopDeadline limits the time from SIGINT or SIGTERM to the end of the process. An orderly stop
// waits for the disk, which may hang. Exiting without it is safe, because recovery treats that like a
// crash.
//
// The deadline has its own thread, because the main thread may be the one that hangs.
//
// Threading: main thread; the callback runs on the deadline's thread.
#ifndef LOCKD_SERVER_MONITORS_STOP_DEADLINE_H_
#define LOCKD_SERVER_MONITORS_STOP_DEADLINE_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <thread>

namespace lockd {

class StopDeadline {
 public:
  // Calls `on_expired` if this object still exists `timeout` after the first signal.
  StopDeadline(std::chrono::milliseconds timeout, std::function<void()> on_expired);
  ~StopDeadline();
  StopDeadline(const StopDeadline&) = delete;
  StopDeadline& operator=(const StopDeadline&) = delete;

 private:
  const std::function<void()> on_expired_;
  boost::asio::io_context io_;
  boost::asio::signal_set signals_;
  boost::asio::steady_timer timer_;
  std::thread thread_;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_MONITORS_STOP_DEADLINE_H_
