// Server: the composition root. Builds and owns the parts of a lockd process in order of
// dependency: data directory (its lock first), ports, log, node, runner; and takes them apart in
// reverse.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_SERVER_H_
#define LOCKD_SERVER_SERVER_H_

#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/start.h"
#include "server/api/api_port.h"
#include "server/config/config.h"
#include "server/descriptor_budget.h"
#include "server/http/http_port.h"
#include "server/logging/audit_log.h"
#include "server/monitors/shortage_policy.h"
#include "server/monitors/tracked_file_system.h"
#include "server/net/disk_monitor.h"
#include "server/net/node_runner.h"
#include "server/origin_file.h"
#include "server/service_manager.h"
#include "server/start_retry.h"

namespace lockd {

// Why a process ends, as its exit status (INTERFACE) and one line for people.
struct Exit {
  int status = 0;
  std::string message;
};

class Server {
 public:
  using OnFatal = std::function<void(const Exit&)>;  // does not return

  Server(boost::asio::io_context* io, Config config, OnFatal on_fatal);
  ~Server();

  // Opens, recovers, listens and begins to serve. Nothing, or why it cannot be.
  [[nodiscard]] std::optional<Exit> Start();
  // Returns the error that Start would find in the configuration, without changing anything. It can
  // run beside the node, and so does not read the whole log.
  [[nodiscard]] absl::Status Check();
  // Certificates, which new connections use if they have changed, and the audit log.
  void OpenFilesAgain();
  // Orderly; `done` runs on the loop when the process may end.
  void Stop(std::function<void()> done);

 private:
  // The messages of the problems `files_missing`, `audit_failing` and `log_deleted`.
  struct FileFindings {
    std::string files;
    std::string audit;
    std::string log;
  };

  net::NodeRunner::Callbacks RunnerCallbacks();
  // Checks once a second that the files which this process writes still exist: those of the data
  // directory, the audit log, and standard error.
  void MonitorFiles();
  // Creates the data directory if necessary, checks its permissions, and takes its lock.
  absl::Status OpenDirectory();
  // Moves the old data directory aside, for --rejoin.
  std::optional<Exit> MakeRoom();
  // The snapshots of later entries.
  void SetAside(raft::Index last_right);
  // Sets `is_on_network_`, and refuses settings that are safe only on loopback.
  absl::Status CheckNetwork();
  // How this directory comes to its cluster; kept in it from now on.
  absl::StatusOr<Origin> StartingOrigin(const storage::OpenedLog& opened,
                                        const absl::StatusOr<Origin>& written);
  // Returns true if this process itself retries temporary failures of its start (start_retry.h).
  [[nodiscard]] bool RetriesStart() const;
  // Opens the audit log, the TLS files and all ports.
  std::optional<Exit> Listen(const DescriptorBudget& descriptors);
  // One attempt. If it fails, only `audit_` and `waiting_port_` can stay open.
  absl::Status TryToListen(const DescriptorBudget& descriptors);
  // Opens the HTTP port, if there is to be one.
  absl::Status ListenForHttp(size_t connections_max);
  absl::Status ListenForApi(const DescriptorBudget& descriptors);
  void StopNode(std::function<void()> done);
  node::NodeOptions MakeNodeOptions(const storage::OpenedStorage& opened, Origin origin) const;

  boost::asio::io_context* const io_;
  const Config config_;
  const OnFatal on_fatal_;
  bool is_on_network_ = false;

  ServiceManager service_manager_;
  ShortagePolicy shortage_policy_;
  TrackedFileSystem file_system_;
  std::optional<storage::DataDirectory> directory_;
  std::unique_ptr<AuditLog> audit_;  // null: there is none
  FileFindings file_findings_;
  std::optional<net::DiskMonitor> file_monitor_;
  http::ApiMetrics api_metrics_;
  std::unique_ptr<http::HttpPort> http_port_;  // null: there is none
  std::unique_ptr<api::ApiPort> api_port_;     // null: there is none
  std::unique_ptr<net::NodeRunner> runner_;
  std::optional<WaitingPort> waiting_port_;  // only between attempts to listen
};

}  // namespace lockd

#endif  // LOCKD_SERVER_SERVER_H_
