#include "tools/lockctl/commands/top_command.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <iostream>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/calls/lock_pages.h"
#include "protocol/base/exit_status.h"
#include "tools/cli/cluster_health.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/stop_signals.h"
#include "tools/lockctl/view/top_view.h"

namespace lockd::lockctl {
namespace {

constexpr char kTopAbout[] =
    "Shows the load of each node and the locks with the most waiters, until you press Ctrl-C. With "
    "--json, or if stdout is not a terminal, it measures once and exits.\n\n"
    "ENTRIES/S is the rate at which the node applies log entries, and one entry can contain many "
    "requests. CPU is a percentage of one core. The locks are the 20 most contended of all that "
    "you may read.";

constexpr size_t kUsualLines = 24;

// Returns the current height of the terminal.
size_t LinesOfTerminal() {
  winsize size{};
  const bool is_known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0;
  return is_known ? size.ws_row : kUsualLines;
}

class Top {
 public:
  Top(const Arguments& arguments, std::chrono::milliseconds every)
      : arguments_(arguments),
        every_(every),
        is_live_(isatty(STDOUT_FILENO) == 1 && !arguments.json),
        client_(context_, arguments.client) {}

  int Run() {
    Measure();
    context_.run();
    return exit_status_;
  }

 private:
  void Measure() {
    view_.before = std::exchange(view_.now, {});
    cli::CollectStatus(client_, arguments_.read, [this](std::vector<cli::NodeReport> reports) {
      const absl::Status one_cluster = cli::CheckOneCluster(reports);
      if (!one_cluster.ok()) return Fail(one_cluster);
      view_.now.at = std::chrono::steady_clock::now();
      view_.now.reports = std::move(reports);
      ReadLocks();
    });
  }

  void ReadLocks() {
    ReadOptions read = arguments_.read;
    read.stale = true;  // Stale reads need no confirmation from the leader.
    ReadContendedPages(client_, &view_.now.contended, read, [this](const absl::Status& status) {
      if (absl::IsPermissionDenied(status)) return Fail(status);
      view_.now.contended.Finish(status);
      Show();
    });
  }

  void Fail(const absl::Status& status) {
    exit_status_ = Report(arguments_, status);
    context_.stop();
  }

  void Show() {
    const bool has_rates = !view_.before.reports.empty();
    if (is_live_) {
      // The last line is left for the cursor. Overwriting each line, instead of clearing the
      // screen, avoids flicker.
      const std::string text = ToText(view_, cli::ScreenOf(STDOUT_FILENO), LinesOfTerminal() - 1);
      std::cout << "\x1b[H" << absl::StrReplaceAll(text, {{"\n", "\x1b[K\n"}}) << "\x1b[J"
                << std::flush;
    } else if (has_rates) {
      Print(arguments_, view_);
      const bool is_answered = cli::BestInformed(view_.now.reports) != nullptr;
      if (!is_answered)
        std::cerr
            << "lockctl: no node of the cluster responds; check --endpoints or LOCKD_ENDPOINTS\n";
      exit_status_ = is_answered ? kExitOk : kExitUnavailable;
      context_.stop();
      return;
    }
    if (!std::cout.good()) {  // main() reports the write error.
      context_.stop();
      return;
    }
    timer_.expires_after(every_);
    timer_.async_wait([this](const boost::system::error_code& /*error*/) { Measure(); });
  }

  const Arguments& arguments_;
  const std::chrono::milliseconds every_;
  const bool is_live_;
  boost::asio::io_context context_{1};
  Client client_;
  StopSignals stop_signals_{context_};
  boost::asio::steady_timer timer_{context_};
  TopView view_;
  int exit_status_ = kExitOk;
};

}  // namespace

CLI::App& TopCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("top", kTopAbout);
  cli::AddDuration(app, "--every", &every, {100, kDayMs}, "time between measurements; default 2s");
  AddCommonFlags(app, arguments);
  return app;
}

int TopCommand::Run(const Arguments& arguments) const {
  return Top(arguments, every).Run();
}

}  // namespace lockd::lockctl
