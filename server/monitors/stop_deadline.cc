#include "server/monitors/stop_deadline.h"

#include <csignal>
#include <utility>

namespace lockd {

StopDeadline::StopDeadline(std::chrono::milliseconds timeout, std::function<void()> on_expired)
    : on_expired_(std::move(on_expired)), signals_(io_, SIGINT, SIGTERM), timer_(io_) {
  signals_.async_wait([this, timeout](const boost::system::error_code& /*error*/, int /*signal*/) {
    timer_.expires_after(timeout);
    timer_.async_wait([this](const boost::system::error_code& /*error*/) { on_expired_(); });
  });
  thread_ = std::thread([this] { io_.run(); });
}

StopDeadline::~StopDeadline() {
  io_.stop();
  thread_.join();
}

}  // namespace lockd
