#include "tools/lockctl/watch/watch_command.h"

#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <functional>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "protocol/view/records.h"
#include "tools/cli/options.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/doubtful_names.h"
#include "tools/lockctl/stop_signals.h"
#include "tools/lockctl/watch/event_view.h"
#include "tools/lockctl/watch/leader_changes.h"

namespace lockd::lockctl {
namespace {

constexpr char kWatchAbout[] =
    "Prints a line for each lock event until it is stopped. The events are queued, left (the "
    "queue), granted, converted, value, released and ended.\n\n"
    "  lockctl watch                           watch all locks\n"
    "  lockctl watch orders/17                 watch one lock\n"
    "  lockctl watch --prefix orders/ --json   watch a prefix, and print JSON\n\n"
    "The output begins with the current state: a `state` event for each hold, or one without "
    "a token if there is none. Every line begins with the log index of its event. To resume later "
    "without a gap, pass that index to --from. The nodes keep about 100,000 events. If the watch "
    "needs older ones, it restarts with the current state and reports that on stderr.\n\n"
    "With --json, `starts_over` is true for the first event of such a state: discard what you knew "
    "about the locks before it. `ends_entry` is true for the last event of a state or of a log "
    "entry. Resume "
    "only from such an event, and prefer its `position` to its index: it names the cluster, so a "
    "restore counts as a gap.\n\n"
    "If the cluster becomes unavailable, lockctl reports that on stderr and keeps trying.";
constexpr char kObserveAbout[] =
    "Prints the leader of an election, and another line whenever the leader or its value changes, "
    "until it is stopped.\n\n"
    "  lockctl observe reports/scheduler\n\n"
    "If the cluster becomes unavailable, lockctl reports that on stderr and keeps trying.";
constexpr char kFollowStatuses[] =
    "Exit status:\n"
    "  0  stopped by Ctrl-C or SIGTERM, or the reader closed the pipe\n"
    "  2  usage error\n"
    "  3  the cluster was unavailable at the start\n"
    "  4  the request was refused, or the output could not be written";

constexpr char kEventJsonHelp[] =
    "print one line of JSON for each event, with null for keys that do not apply";

std::string TakePosition(const std::string& text, WatchOptions* watch) {
  const size_t at = text.find('@');
  uint64_t index = 0;
  uint64_t cluster = 0;
  const bool is_valid = absl::SimpleAtoi(text.substr(0, at), &index) && index >= 1 &&
                        index <= kIdMax &&
                        (at == std::string::npos ||
                         (absl::SimpleAtoi(text.substr(at + 1), &cluster) && cluster != 0));
  if (!is_valid) {
    return absl::StrCat("\"", EscapeName(text), "\" is not INDEX@CLUSTER, or an index in 1..",
                        kIdMax);
  }
  watch->after_index = index;
  watch->after_cluster_id = ClusterId(cluster);
  return "";
}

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
    const ClusterId before = std::exchange(cluster_id_, event.cluster_id);
    if (!before.is_zero() && before != cluster_id_) {
      std::cerr << "lockctl: cluster " << cluster_id_ << " has replaced cluster " << before
                << ", as after a restore; its state follows\n";
    }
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
  ClusterId cluster_id_;  // of the last event
  absl::Status outage_;   // the last error while the cluster is unavailable, otherwise OK
  int exit_status_ = kExitOk;
};

// Prints lock events until it is stopped.
//
// Lines are not buffered. Ctrl-C, SIGTERM and a closed pipe end the stream with status 0. If the
// cluster is unavailable at the start, FollowEvents fails. If it becomes unavailable later, each
// new error is printed once on stderr, and the watch keeps trying.
//
// `show` returns the line for an event, including the newline, or an empty string to skip it.
// Returns the exit status.
int FollowEvents(const Arguments& arguments, WatchOptions watch,
                 const std::function<std::string(const LockEvent&)>& show) {
  watch.timeout = arguments.timeout();
  return EventStream(arguments, std::move(watch), show).Run();
}

}  // namespace

// ---- watch

CLI::App& WatchCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("watch", kWatchAbout);
  app.footer(kFollowStatuses);
  CLI::Option* const name =
      cli::AddText(app, "NAME", "TEXT", "watch only this lock; default: all locks",
                   [this](const std::string& text) { return TakeName(text, 1, &watch.name); });
  cli::AddText(app, "--prefix", "TEXT",
               "watch only names with this prefix; cannot be combined with NAME",
               [this](const std::string& text) { return TakeName(text, 0, &watch.prefix); })
      ->excludes(name);
  cli::AddText(app, "--from", "POSITION", "resume after this position (INDEX@CLUSTER) or log index",
               [this](const std::string& text) { return TakePosition(text, &watch); });
  AddCommonFlags(app, arguments, kEventJsonHelp);
  return app;
}

int WatchCommand::Run(const Arguments& arguments) const {
  const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
  WarnOfPattern(arguments, watch.name + watch.prefix);
  bool is_resuming = watch.after_index != 0;
  return FollowEvents(arguments, watch, [&](const LockEvent& event) {
    if (event.starts_over && is_resuming && !arguments.json) {
      std::cerr << "lockctl: some events are no longer available; the current state follows\n";
    }
    is_resuming = true;
    return arguments.json ? absl::StrCat(ToJson(event).dump(), "\n") : ToText(event, screen);
  });
}

// ---- observe

CLI::App& ObserveCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("observe", kObserveAbout);
  app.footer(kFollowStatuses);
  cli::AddText(app, "NAME", "TEXT", "name of the election, which is a lock name",
               [this](const std::string& text) { return TakeName(text, 1, &name); })
      ->required();
  AddCommonFlags(app, arguments, kEventJsonHelp);
  return app;
}

int ObserveCommand::Run(const Arguments& arguments) const {
  const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
  WarnOfPattern(arguments, name);
  LeaderChanges leader;
  return FollowEvents(arguments, {.name = name}, [&](const LockEvent& event) -> std::string {
    const std::optional<LockEvent> change = leader.ChangeOf(event);
    if (!change.has_value()) return "";
    return arguments.json ? absl::StrCat(ToJson(*change).dump(), "\n")
                          : ToLeaderText(*change, screen);
  });
}

}  // namespace lockd::lockctl
