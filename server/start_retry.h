// Handles start-up failures that can go away without a change to the configuration: a listen
// address that is not assigned yet, a listen name that does not resolve yet, TLS files that are not
// usable yet, and an audit pipe without a reader. They have the status code FailedPrecondition.
//
// lockd cannot tell these failures from a typo, so its reaction depends on where it runs:
//
//   under a service manager   exit at once with kExitNotReady, so that the manager restarts lockd
//   stderr is a terminal      exit at once with kExitUsage
//   anywhere else             retry for --start-retry, then exit with kExitUsage
//
// Threading: main thread, before the loop runs.
#ifndef LOCKD_SERVER_START_RETRY_H_
#define LOCKD_SERVER_START_RETRY_H_

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <thread>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "protocol/base/text.h"
#include "server/http/http_port.h"

namespace lockd {

// Calls `attempt` until it returns anything but FailedPrecondition, or `timeout` has passed,
// and returns the last result. Logs a failure unless it is the same as the previous one. Returns
// Cancelled if SIGINT or SIGTERM arrives meanwhile.
[[nodiscard]] absl::Status RetryWhileNotReady(std::chrono::milliseconds timeout,
                                              absl::FunctionRef<absl::Status()> attempt);

// Serves the HTTP port between the attempts, on threads of its own. Liveness checks succeed, so
// that a container is not restarted for a late certificate. /health and all other data return 503.
class WaitingPort {
 public:
  explicit WaitingPort(const HostPort& address);
  ~WaitingPort();
  WaitingPort(const WaitingPort&) = delete;
  WaitingPort& operator=(const WaitingPort&) = delete;

  // Returns false if the address could not be bound.
  [[nodiscard]] bool is_open() const { return thread_.joinable(); }

 private:
  boost::asio::io_context loop_{1};  // replaces the node's loop, which must not run yet
  http::HttpPort port_;
  std::thread thread_;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_START_RETRY_H_
