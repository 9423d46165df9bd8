// ServiceManager: tells systemd, or whoever else started this process, how it is: sd_notify(3).
//
//   READY=1      once the node leads, or follows a leader
//   WATCHDOG=1   twice in each interval of the watchdog, from the loop: a loop that is stuck sends
//                none, and the process is restarted
//   STOPPING=1   when it begins to stop
//
// A message is a datagram to the socket in NOTIFY_SOCKET. Sending never waits. One that is lost
// costs nothing: each message of the watchdog repeats the state.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_SERVICE_MANAGER_H_
#define LOCKD_SERVER_SERVICE_MANAGER_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/local/datagram_protocol.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <string>

#include "absl/strings/string_view.h"

namespace lockd {

struct ServiceManagerOptions {
  std::string socket;  // a path, or @ and an abstract name; empty: nobody listens
  std::chrono::microseconds watchdog{0};  // its interval; 0: there is none

  // NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
  static ServiceManagerOptions FromEnvironment();
};

class ServiceManager {
 public:
  ServiceManager(boost::asio::io_context* io, const ServiceManagerOptions& options);

  // Whether a service manager has started this process.
  [[nodiscard]] bool is_present() const { return socket_.is_open(); }

  // A node that is stopping may still find a leader: whoever waits for it must not take it for up.
  void OnReady() {
    if (state_ != kStopping) Enter("READY=1");
  }
  void OnStopping() { Enter(kStopping); }

 private:
  static constexpr absl::string_view kStopping = "STOPPING=1";

  void Enter(absl::string_view state);
  void Send(const std::string& message);
  void Beat();

  boost::asio::local::datagram_protocol::socket socket_;  // open if somebody listens
  boost::asio::local::datagram_protocol::endpoint to_;
  boost::asio::steady_timer timer_;
  const std::chrono::microseconds pause_;
  std::string state_;  // the last that was entered
};

}  // namespace lockd

#endif  // LOCKD_SERVER_SERVICE_MANAGER_H_
