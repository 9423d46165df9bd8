#include "server/program.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <functional>
#include <iostream>
#include <thread>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "consensus/storage/directory_access.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/posix_file_system.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/symbolic_links.h"
#include "protocol/base/text.h"
#include "server/certificates/certificates.h"
#include "server/config/config.h"
#include "server/config/knobs.h"
#include "server/config/reload.h"
#include "server/draw_id.h"
#include "server/logging/log.h"
#include "server/recovery/restore.h"
#include "server/recovery/salvage.h"
#include "server/server.h"

namespace lockd {
namespace {

[[noreturn]] void Leave(const Exit& exit) {
  if (exit.status == kExitOk) {
    LogInfo(exit.message);
  } else {
    LogError(absl::StrCat("lockd: ", exit.message));
  }
  FlushLog();
  // Skip destructors, because other threads are still running.
  _exit(exit.status);
}

void LeaveOnBrokenInvariant(absl::string_view message) {
  Leave({kExitBrokenInvariant, std::string(message)});
}

// Runs `lockd restore` or `lockd salvage`, prints its report, and returns 0. If the task fails,
// exits the process.
int DoTask(const ParsedCommandLine& command_line) {
  umask(S_IRWXG | S_IRWXO);  // a backup contains session secrets
  storage::PosixFileSystem file_system;
  const absl::StatusOr<std::string> report =
      command_line.restore_file
          ? Restore(&file_system, command_line.config, *command_line.restore_file,
                    Incarnation(DrawId()), RestoredNodeCommand(command_line),
                    command_line.moves_data_aside)
          : Salvage(&file_system, command_line.salvage_directory,
                    FollowLinks(*command_line.salvage_file),
                    command_line.replaces_salvage_file ? BackupFile::Existing::kReplaced
                                                       : BackupFile::Existing::kRefused);
  if (!report.ok()) {
    Leave({storage::ExitStatusOf(report.status()),
           WithVariables(report.status().message(), command_line.settings)});
  }
  if (command_line.restore_file && !command_line.config.allows_open_data_dir) {
    const absl::Status access = storage::CheckAccess(command_line.config.data_dir);
    if (!access.ok()) LogWarning(absl::StrCat("the node will not start: ", access.message()));
  }
  std::cout << *report;
  return 0;
}

int MakeCertificates(const CertificatesOptions& options) {
  const absl::StatusOr<std::string> report = WriteCertificates(options);
  if (!report.ok()) {
    std::cerr << "lockd: " << report.status().message() << '\n';
    return absl::IsInvalidArgument(report.status()) ? kExitUsage : kExitUnusableDirectory;
  }
  std::cout << *report;
  return kExitOk;
}

// Raises the open-file limit to its maximum, because each client connection needs a descriptor.
void RaiseDescriptorLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

// Runs --check-config, and returns the exit status.
int CheckConfig(const ParsedCommandLine& command_line) {
  StartLog(/*json=*/false, "warning", command_line.config.node_id);
  RaiseDescriptorLimit();
  boost::asio::io_context io(1);
  const absl::Status status = Server(&io, command_line.config, Leave).Check();
  FlushLog();
  if (!status.ok()) {
    std::cerr << "lockd: " << EscapeName(WithVariables(status.message(), command_line.settings))
              << '\n';
    return kExitUsage;
  }
  std::cout << command_line.text << '\n';
  return kExitOk;
}

// Calls `reload` on each SIGHUP. The signal comes from `systemctl reload`, logrotate or a closing
// terminal, and none of them should stop the node.
void OnHangUps(boost::asio::signal_set& hang_ups, const std::function<void()>& reload) {
  hang_ups.async_wait([&hang_ups, reload](const boost::system::error_code& error, int) {
    if (error) return;
    reload();
    OnHangUps(hang_ups, reload);
  });
}

// Limits the time from SIGINT or SIGTERM to the end of the process. An orderly stop waits for the
// disk, which may hang. Exiting without it is safe, because recovery treats that like a crash. The
// deadline has its own thread, because the main thread may be the one that hangs.
class StopDeadline {
 public:
  // Calls `on_expired` if this object still exists `timeout` after the first signal.
  StopDeadline(std::chrono::milliseconds timeout, std::function<void()> on_expired)
      : on_expired_(std::move(on_expired)), signals_(io_, SIGINT, SIGTERM), timer_(io_) {
    signals_.async_wait(
        [this, timeout](const boost::system::error_code& /*error*/, int /*signal*/) {
          timer_.expires_after(timeout);
          timer_.async_wait([this](const boost::system::error_code& /*error*/) { on_expired_(); });
        });
    thread_ = std::thread([this] { io_.run(); });
  }
  ~StopDeadline() {
    io_.stop();
    thread_.join();
  }
  StopDeadline(const StopDeadline&) = delete;
  StopDeadline& operator=(const StopDeadline&) = delete;

 private:
  const std::function<void()> on_expired_;
  boost::asio::io_context io_;
  boost::asio::signal_set signals_;
  boost::asio::steady_timer timer_;
  std::thread thread_;
};

}  // namespace

int RunProgram(int argc, char** argv) {
  const ParsedCommandLine command_line = ParseCommandLine(argc, argv);
  if (!command_line.run) {
    for (const std::string& warning : command_line.warnings) {
      std::cerr << "lockd: warning: " << warning << '\n';
    }
    if (command_line.is_check) return Finish("lockd", CheckConfig(command_line));
    (command_line.exit_status == 0 ? std::cout : std::cerr) << command_line.text << '\n';
    return Finish("lockd", command_line.exit_status);
  }
  if (command_line.certificates) {
    return Finish("lockd", MakeCertificates(*command_line.certificates));
  }
  // A task reads the node's configuration, whose log level must not hide warnings from its operator.
  const bool is_task = command_line.restore_file || command_line.salvage_file;
  const std::string& level = command_line.config.log_level;
  StartLog(command_line.config.log_json, is_task && level == "error" ? "warning" : level,
           command_line.config.node_id);
  SetCheckFailureHandler(LeaveOnBrokenInvariant);
  std::signal(SIGPIPE, SIG_IGN);
  // A write beyond the file size limit should return an error instead of killing the process.
  std::signal(SIGXFSZ, SIG_IGN);
  // Ignore SIGHUP until the handler below is installed.
  std::signal(SIGHUP, SIG_IGN);
  RaiseDescriptorLimit();
  for (const std::string& warning : command_line.warnings) LogWarning(warning);
  if (is_task) {
    const int exit_status = Finish("lockd", DoTask(command_line));
    FlushLog();
    return exit_status;
  }

  boost::asio::io_context io(2);  // the loop's thread and the fallback thread
  // Install the handlers early. A signal that arrives while the log is being read then stops the
  // node as soon as it has started.
  boost::asio::signal_set signals(io, SIGINT, SIGTERM);
  boost::asio::signal_set hang_ups(io, SIGHUP);
  // Allows for a leadership transfer and several slow syncs.
  const int64_t stop_ms = 8'000 + 2 * command_line.config.election_ms_max;
  const StopDeadline stop_deadline(std::chrono::milliseconds(stop_ms), [stop_ms] {
    Leave({kExitWriteFailed,
           absl::StrCat("the node has not stopped within ", FormatDurationMs(stop_ms),
                        ", and exits without waiting for its disk")});
  });
  Server server(&io, command_line.config, Leave);
  OnHangUps(hang_ups, [&] {
    Reload(command_line.settings, ParseCommandLine(argc, argv));
    server.OpenFilesAgain();
  });
  if (const std::optional<Exit> exit = server.Start()) {
    Leave({exit->status, WithVariables(exit->message, command_line.settings)});
  }

  signals.async_wait([&](boost::system::error_code, int signal) {
    LogInfo(absl::StrCat("stopping on signal ", signal));
    server.Stop([&] { io.stop(); });
  });
  io.run();
  LogInfo("stopped");
  FlushLog();
  return 0;
}

}  // namespace lockd
