// ServiceManager reports the state of this process to systemd or a compatible supervisor, using the
// sd_notify(3) protocol:
//
//   READY=1      when the node becomes the leader or follows one
//   WATCHDOG=1   twice per watchdog interval; it is sent from the loop, so a stuck loop gets the
//                process restarted
//   STOPPING=1   when shutdown begins
//
// Each message is a datagram to NOTIFY_SOCKET, and sending never blocks. If the watchdog is
// enabled, every watchdog message repeats the last READY=1 or STOPPING=1, which makes up for a lost
// message.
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
  std::string socket;  // a path, or @ and an abstract name; empty without a service manager
  std::chrono::microseconds watchdog{0};  // the watchdog interval; 0 if disabled

  // Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
  static ServiceManagerOptions FromEnvironment();
};

class ServiceManager {
 public:
  ServiceManager(boost::asio::io_context* io, const ServiceManagerOptions& options);

  // Whether a service manager has started this process.
  [[nodiscard]] bool is_present() const { return socket_.is_open(); }

  // Reports readiness, unless shutdown has begun: a stopping node may still find a leader.
  void OnReady() {
    if (state_ != kStopping) Enter("READY=1");
  }
  void OnStopping() { Enter(kStopping); }

 private:
  static constexpr absl::string_view kStopping = "STOPPING=1";

  void Enter(absl::string_view state);
  void Send(const std::string& message);
  void Beat();

  boost::asio::local::datagram_protocol::socket socket_;  // open if there is a service manager
  boost::asio::local::datagram_protocol::endpoint to_;
  boost::asio::steady_timer timer_;
  const std::chrono::microseconds pause_;
  std::string state_;  // the last state that was reported
};

}  // namespace lockd

#endif  // LOCKD_SERVER_SERVICE_MANAGER_H_
