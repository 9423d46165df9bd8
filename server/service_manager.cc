#include "server/service_manager.h"

#include <sys/un.h>
#include <unistd.h>

#include <boost/asio/buffer.hpp>
#include <cstdint>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "server/logging/log.h"

namespace lockd {
namespace {

absl::string_view Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

bool IsSocketName(const std::string& name) {
  return (name.front() == '/' || name.front() == '@') &&
         name.size() < sizeof(sockaddr_un::sun_path);
}

}  // namespace

ServiceManagerOptions ServiceManagerOptions::FromEnvironment() {
  ServiceManagerOptions options;
  options.socket = std::string(Variable("NOTIFY_SOCKET"));
  // Ignore a watchdog that is meant for a parent process.
  const absl::string_view pid = Variable("WATCHDOG_PID");
  int64_t interval_us = 0;
  if ((pid.empty() || pid == absl::StrCat(getpid())) &&
      absl::SimpleAtoi(Variable("WATCHDOG_USEC"), &interval_us) && interval_us > 0) {
    options.watchdog = std::chrono::microseconds(interval_us);
  }
  return options;
}

ServiceManager::ServiceManager(boost::asio::io_context* io, const ServiceManagerOptions& options)
    : socket_(*io), timer_(*io), pause_(options.watchdog / 2) {
  if (options.socket.empty()) return;
  if (!IsSocketName(options.socket)) {
    LogWarning(
        absl::StrCat("ignoring NOTIFY_SOCKET, which is not a valid socket name: ", options.socket));
    return;
  }
  std::string name = options.socket;
  if (name.front() == '@') name.front() = '\0';
  to_ = name;
  boost::system::error_code error;
  socket_.open({}, error);
  if (!error) socket_.non_blocking(true, error);
  if (error) {
    LogWarning(absl::StrCat("cannot send notifications to the service manager: ", error.message()));
    return;
  }
  if (pause_.count() > 0) Beat();
}

void ServiceManager::Enter(absl::string_view state) {
  state_ = std::string(state);
  Send(state_);
}

void ServiceManager::Send(const std::string& message) {
  if (!socket_.is_open()) return;
  boost::system::error_code ignored;  // the next watchdog message, if any, repeats the state
  socket_.send_to(boost::asio::buffer(message), to_, 0, ignored);
}

void ServiceManager::Beat() {
  Send(state_.empty() ? "WATCHDOG=1" : absl::StrCat("WATCHDOG=1\n", state_));
  timer_.expires_after(pause_);
  timer_.async_wait([this](boost::system::error_code error) {
    if (!error) Beat();
  });
}

}  // namespace lockd
