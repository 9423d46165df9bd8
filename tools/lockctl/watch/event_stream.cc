#include "tools/lockctl/watch/event_stream.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstring>
#include <iostream>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/text.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/stop_signals.h"

namespace lockd::lockctl {
namespace {

// How long one call waits for an event. If the cluster recovers from an outage but has no events,
// lockctl notices the recovery only when this time is over.
constexpr std::chrono::milliseconds kQuiet{10'000};
// How often to check whether the reader has closed the pipe.
constexpr std::chrono::milliseconds kLook{1'000};
// How often to check whether a full pipe has room again.
constexpr std::chrono::milliseconds kFull{20};

bool IsWritable() {
  pollfd output{.fd = STDOUT_FILENO, .events = POLLOUT, .revents = 0};
  return poll(&output, 1, 0) == 1;  // Also true on an error, which write() then reports.
}

// Returns true if stdout is a pipe whose reader has exited. Without this check, lockctl would
// notice that only at the next event.
bool IsReaderGone() {
  pollfd output{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  return poll(&output, 1, 0) == 1 && (output.revents & POLLERR) != 0;
}

class EventStream {
 public:
  EventStream(const Arguments& arguments, WatchOptions watch,
              const std::function<std::string(const LockEvent&)>& show)
      : arguments_(arguments),
        show_(show),
        client_(context_, arguments.client),
        watch_(client_.Watch(std::move(watch))) {}

  int Run() {
    std::signal(SIGPIPE, SIG_IGN);
    LookAtReader();
    Ask();
    context_.run();
    return exit_status_;
  }

 private:
  void Ask() {
    // The first call does not wait for events, so that it shows at once whether the cluster is
    // reachable, even if there is nothing to print.
    const std::chrono::milliseconds wait = has_answer_ ? kQuiet : std::chrono::milliseconds(0);
    watch_.Next(wait, [this](const absl::StatusOr<LockEvent>& event) {
      if (event.ok()) {
        OnEvent(*event);
      } else {
        OnFailure(event.status());
      }
    });
  }

  void OnEvent(const LockEvent& event) {
    has_answer_ = true;
    outage_ = absl::OkStatus();
    unwritten_ = show_(event);
    WriteOut();
  }

  // Writes directly to the descriptor, because std::cout cannot report why a write failed. The
  // write must not block, because the loop also handles the signals. So each write has at most
  // PIPE_BUF bytes, which a writable pipe accepts without blocking.
  void WriteOut() {
    while (!unwritten_.empty()) {
      if (!IsWritable()) {
        room_timer_.expires_after(kFull);
        room_timer_.async_wait([this](const boost::system::error_code& /*error*/) { WriteOut(); });
        return;
      }
      const size_t bytes = std::min<size_t>(unwritten_.size(), PIPE_BUF);
      const ssize_t written = write(STDOUT_FILENO, unwritten_.data(), bytes);
      if (written < 0 && errno != EINTR) {
        OnUnwritable(errno);
        return;
      }
      if (written > 0) unwritten_.erase(0, static_cast<size_t>(written));
    }
    Ask();
  }

  void OnUnwritable(int error) {
    if (error != EPIPE) {
      std::cerr << "lockctl: the output could not be written: " << std::strerror(error) << '\n';
      exit_status_ = kExitNotWritten;
    }
    context_.stop();
  }

  void OnFailure(const absl::Status& status) {
    const bool is_quiet = absl::IsDeadlineExceeded(status);
    const bool is_down = absl::IsUnavailable(status);
    if (!is_quiet && (!is_down || !has_answer_)) {
      exit_status_ = Report(arguments_, status);
      context_.stop();
      return;
    }
    if (is_down && !IsSameFailure(status, outage_)) {
      std::cerr << "lockctl: " << EscapeName(status.message()) << "; trying again\n";
    }
    has_answer_ = true;
    outage_ = is_down ? status : absl::OkStatus();
    Ask();
  }

  void LookAtReader() {
    timer_.expires_after(kLook);
    timer_.async_wait([this](const boost::system::error_code& /*error*/) {
      if (IsReaderGone()) {
        context_.stop();
      } else {
        LookAtReader();
      }
    });
  }

  const Arguments& arguments_;
  const std::function<std::string(const LockEvent&)>& show_;
  boost::asio::io_context context_{1};
  Client client_;
  Watch watch_;
  StopSignals stop_signals_{context_};
  boost::asio::steady_timer timer_{context_};
  boost::asio::steady_timer room_timer_{context_};
  std::string unwritten_;  // The rest of the last event's line.
  bool has_answer_ = false;
  absl::Status outage_;  // the last error while the cluster is unavailable, otherwise OK
  int exit_status_ = kExitOk;
};

}  // namespace

int FollowEvents(const Arguments& arguments, WatchOptions watch,
                 const std::function<std::string(const LockEvent&)>& show) {
  watch.timeout = arguments.read.timeout;
  return EventStream(arguments, std::move(watch), show).Run();
}

}  // namespace lockd::lockctl
