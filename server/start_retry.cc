#include "server/start_retry.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "server/logging/log.h"

namespace lockd {

absl::Status RetryWhileNotReady(std::chrono::milliseconds timeout,
                                absl::FunctionRef<absl::Status()> attempt) {
  constexpr std::chrono::milliseconds kPause{250};
  absl::Status status = attempt();
  if (!absl::IsFailedPrecondition(status)) return status;

  // Use a separate io_context, because the node's loop must not run yet.
  boost::asio::io_context io(1);
  boost::asio::signal_set stops(io, SIGINT, SIGTERM);
  int stopped_by = 0;
  stops.async_wait([&](const boost::system::error_code& error, int signal) {
    if (!error) stopped_by = signal;
  });
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  absl::Status logged;
  while (absl::IsFailedPrecondition(status) && std::chrono::steady_clock::now() < deadline) {
    if (status != logged) {
      LogWarning(absl::StrCat(status.message(), "; retrying for up to ",
                              FormatDurationMs(timeout.count()), " in case this is temporary"));
      logged = status;
    }
    io.run_for(kPause);
    if (stopped_by != 0) {
      return absl::CancelledError(
          absl::StrCat("stopped on signal ", stopped_by, " while waiting to start"));
    }
    status = attempt();
  }
  return status;
}

WaitingPort::WaitingPort(const HostPort& address)
    : port_(&loop_, [](const auto&, auto, const auto&, const auto& done) {
        done({absl::FailedPreconditionError(
                  "the node is waiting for its TLS files or a listen address; see its log"),
              {}});
      }) {
  if (!port_.Listen(address).ok()) return;
  thread_ = std::thread([this] {
    const auto work = boost::asio::make_work_guard(loop_);
    loop_.run();
  });
  port_.Start();
}

WaitingPort::~WaitingPort() {
  loop_.stop();
  if (thread_.joinable()) thread_.join();
}

}  // namespace lockd
