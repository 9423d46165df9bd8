#include "server/server.h"

#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "consensus/storage/directory_access.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/log_store.h"
#include "consensus/storage/posix_file_system.h"
#include "consensus/storage/snapshot/snapshot_survey.h"
#include "consensus/storage/start.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "protocol/tls/node_certificate.h"
#include "server/draw_id.h"
#include "server/http/channel.h"
#include "server/ignored_settings.h"
#include "server/known_log.h"
#include "server/logging/log.h"
#include "server/logging/log_writer.h"
#include "server/node/peers/dial_policy.h"
#include "server/recovery/rejoin.h"
#include "server/start_checks.h"

namespace lockd {
namespace {

// Who has the directory, for people who find it locked.
std::string Holder() {
  return absl::StrCat("process ", getpid());
}

Exit StorageExit(const absl::Status& status) {
  return {storage::ExitStatusOf(status), std::string(status.message())};
}

// Shares out the descriptors that the process may have, and says so when they are fewer than
// wanted.
absl::StatusOr<DescriptorBudget> BudgetDescriptors(const Config& config) {
  rlimit limit{};
  LOCKD_CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0, "the limit on descriptors cannot be read");
  if (limit.rlim_cur < kDescriptorsMin) {
    return absl::FailedPreconditionError(absl::StrCat("this process may open only ", limit.rlim_cur,
                                                      " files; lockd needs at least ",
                                                      kDescriptorsMin, " (ulimit -n)"));
  }
  const uint64_t api_connections = config.api_listen ? config.api_connections_max : 0;
  const DescriptorBudget budget = ShareDescriptors(limit.rlim_cur, config.client_connections_max,
                                                   config.http_listen.has_value(), api_connections);
  const auto warn_if_short = [&limit](const char* port, uint64_t granted, uint64_t wanted) {
    if (granted == wanted) return;
    LogWarning(absl::StrCat("at most ", granted, " ", port, " connections instead of ", wanted,
                            ": this process may open only ", limit.rlim_cur, " files (ulimit -n)"));
  };
  warn_if_short("client", budget.client_connections, config.client_connections_max);
  warn_if_short("API", budget.api_connections, api_connections);
  return budget;
}

net::RunnerOptions MakeRunnerOptions(const Config& config, const DescriptorBudget& descriptors) {
  net::RunnerOptions options;
  options.client_listen = config.client_listen;
  options.peer_listen = config.peer_listen;
  options.client_limits.connections_max = descriptors.client_connections;
  options.client_limits.reserve = descriptors.client_reserve;
  options.client_limits.lingering_max = descriptors.client_lingering;
  options.client_limits.connection.output_bytes_max = config.output_bytes_max;
  const node::LinkTimeouts patience = node::LinkTimeoutsFor(config.election_ms_max);
  options.peer_limits.connection.silence_ms_max = patience.silence_ms;
  options.peer_limits.dial_ms_max = patience.dial_ms;
  options.peer_limits.lingering_max = descriptors.peer_links;
  options.tls.files = {config.certificate, config.key, config.authority, config.crl};
  options.tls.accepts_plain = config.tls == "optional";
  options.tls.wants_client_certificates = config.client_certificates == "required";
  options.tls.node = {.cluster_name = config.cluster_name,
                      .node_id = config.node_id.value(),
                      .client_host = config.client_advertise.host,
                      .identities = config.node_identities};
  options.handshake_patience = std::chrono::milliseconds(config.hello_timeout_ms);
  options.peer_handshakes_max = descriptors.peer_links;
  options.data_directory = config.data_dir;
  // With a slower disk the hand-over to the WAL thread is nothing, and the loop has better to do.
  options.fast_write = std::chrono::milliseconds(1);
  // The node gives a hand-over the longest election timeout; this is for one that is stuck.
  options.stop_ms_max = 2 * config.election_ms_max;
  return options;
}

// Returns the text that `systemctl status` shows.
std::string ServiceStatus(const node::Node& node) {
  const NodeId self = node.raft().id();
  const NodeId leader = node.raft().leader_id();
  const std::string name = absl::StrCat("node ", self);
  if (node.is_loading()) return name + " is loading its snapshot";
  if (leader.is_zero()) return name + " has no leader";
  return leader == self ? name + " is the leader" : absl::StrCat(name, " follows node ", leader);
}

// Returns the names under which an HTTP port at `listen` is served. `identity` is null without TLS.
http::AllowedHosts AllowedHostsOf(const Config& config, const HostPort& listen,
                                  const net::TlsIdentity* identity) {
  http::AllowedHosts hosts{.names = config.http_hosts};
  for (const HostPort& own : {listen, config.client_listen, config.client_advertise,
                              config.peer_listen, config.peer_advertise}) {
    hosts.names.push_back(own.host);
  }
  char machine[256] = {};
  if (gethostname(machine, sizeof(machine) - 1) == 0) hosts.names.emplace_back(machine);
  if (identity == nullptr) return hosts;
  hosts.is_in_certificate = [identity](const std::string& host) {
    return tls::IsValidForHost(*identity->context(), host);
  };
  return hosts;
}

http::CurrentTls CurrentTlsOf(const net::TlsIdentity* identity) {
  if (identity == nullptr) return {};
  return [identity] { return identity->context(); };
}

}  // namespace

Server::Server(boost::asio::io_context* io, Config config, OnFatal on_fatal)
    : io_(io),
      config_(std::move(config)),
      on_fatal_(std::move(on_fatal)),
      service_manager_(io, ServiceManagerOptions::FromEnvironment()),
      shortage_policy_(std::chrono::milliseconds(RetriesStart() ? config_.start_retry_ms : 0),
                       [this](const std::string& message) {
                         on_fatal_({kExitNotReady, message});
                       }),
      file_system_([this](int error, const std::string& path) {
        return shortage_policy_.Wait(error, path);
      }) {}

Server::~Server() = default;

std::optional<Exit> Server::Start() {
  if (config_.rejoin) {
    if (std::optional<Exit> exit = MakeRoom()) return exit;
  }
  if (const absl::Status status = OpenDirectory(); !status.ok()) return StorageExit(status);
  WarnIfVolumeIsSmall(config_);

  const absl::StatusOr<DescriptorBudget> descriptors = BudgetDescriptors(config_);
  if (!descriptors.ok()) return Exit{kExitUsage, std::string(descriptors.status().message())};
  if (std::optional<Exit> exit = Listen(*descriptors)) return exit;

  service_manager_.OnStarting("reading the log");
  const absl::StatusOr<Origin> written = ReadMembersFile(&file_system_, directory_->path());
  const absl::Status lost = CheckLogIsNotLost(&file_system_, directory_->path(), written);
  if (!lost.ok()) return Exit{kExitDamaged, std::string(lost.message())};
  storage::StorageOptions options;
  options.log.directory = directory_->wal_path();
  options.log.node_id = config_.node_id;
  options.log.cluster_name = config_.cluster_name;
  options.log.incarnation_draw = Incarnation(DrawId());
  options.log.segment_bytes = config_.segment_bytes;
  options.log.tail_bytes_max = config_.tail_bytes_max;
  options.snapshot_directory = directory_->snapshots_path();
  absl::StatusOr<storage::OpenedStorage> opened = storage::OpenStorage(&file_system_, options);
  if (!opened.ok()) return StorageExit(opened.status());
  const absl::Status known = CheckMembersAreKnown(opened->log.log, directory_->wal_path());
  if (!known.ok()) return StorageExit(known);
  // Each of these is what a crash or a damaged disk has left.
  for (const std::string& note : opened->log.notes) LogWarning(note);
  for (const std::string& note : opened->notes) LogInfo(note);
  if (opened->log.tail_was_torn)
    LogWarning("discarded an incomplete write at the end of the log; it had not been acknowledged");

  absl::StatusOr<Origin> origin = StartingOrigin(opened->log, written);
  if (!origin.ok()) {
    return absl::IsDataLoss(origin.status())
               ? Exit{kExitDamaged, std::string(origin.status().message())}
               : StorageExit(origin.status());
  }
  node::NodeOptions node_options = MakeNodeOptions(*opened, *std::move(origin));
  node_options.accepted_links_max = descriptors->peer_links;
  if (is_on_network_)  // A trial on one machine starts at once.
    node_options.founding_delay_ms = node::DialPolicy::kDialledWithinMs;
  auto node = std::make_unique<node::Node>(
      std::move(node_options), std::move(opened->log.log), net::NodeRunner::Now(),
      node::RecoveredSnapshots{.to_load = opened->snapshot, .kept = std::move(opened->kept)});
  shortage_policy_.OnStarted();
  MonitorFiles();
  runner_->Start(std::move(node), &file_system_, std::move(opened->log.store),
                 std::move(opened->snapshots));
  LogInfo(absl::StrCat("node ", config_.node_id, " of cluster ", config_.cluster_name,
                       ": clients at ", runner_->client_listener().ToString(), ", peers at ",
                       runner_->peer_listener().ToString(),
                       http_port_ ? ", HTTP at " + http_port_->listener().ToString() : "",
                       api_port_ ? ", API at " + api_port_->listener().ToString() : "",
                       ", data in ", config_.data_dir));
  if (http_port_) http_port_->Start();
  if (api_port_) api_port_->Start(&runner_->inner_client());
  if (!config_.certificate.empty() && config_.tls == "optional") {
    LogWarning(
        "--tls optional: connections without TLS are also accepted, so the cluster is not "
        "protected yet");
  }
  service_manager_.OnListening([this] { return ServiceStatus(runner_->node()); });
  return std::nullopt;
}

absl::Status Server::Check() {
  const absl::StatusOr<DescriptorBudget> descriptors = BudgetDescriptors(config_);
  absl::Status status = descriptors.status();
  if (status.ok()) status = CheckDataDirectory(config_);
  if (status.ok()) status = CheckAuditFile(config_);
  if (status.ok()) status = CheckPorts(config_);
  if (status.ok()) status = CheckNetwork();
  if (!status.ok()) return status;
  WarnOfIgnoredSettings(config_);
  WarnIfVolumeIsSmall(config_);
  // The ports are checked, and may belong to the running node. Port 0 lets the start code load the
  // TLS files all the same.
  net::RunnerOptions options = MakeRunnerOptions(config_, *descriptors);
  options.client_listen.port = options.peer_listen.port = 0;
  runner_ = std::make_unique<net::NodeRunner>(io_, std::move(options), RunnerCallbacks());
  return runner_->Listen();
}

absl::Status Server::OpenDirectory() {
  const std::string& path = config_.data_dir;
  const bool may_be_open = config_.allows_open_data_dir;
  absl::Status access = storage::CheckAccess(path);
  if (!access.ok() && !may_be_open) return access;
  // The directory's lock before all else in it: two processes never recover the same log.
  absl::StatusOr<storage::DataDirectory> directory =
      storage::DataDirectory::Open(&file_system_, path, Holder());
  if (!directory.ok()) return directory.status();
  directory_.emplace(*std::move(directory));
  // Check again, because a file system without permissions makes even a new directory open.
  access = storage::CheckAccess(path);
  if (access.ok()) {
    for (const std::string& risk : storage::AccessRisks(path)) LogWarning(risk);
  } else if (may_be_open) {
    LogWarning(absl::StrCat("--allow-open-data-dir: every user of this machine may write ", path,
                            " and could tamper with locks"));
  }
  return may_be_open ? absl::OkStatus() : access;
}

net::NodeRunner::Callbacks Server::RunnerCallbacks() {
  net::NodeRunner::Callbacks callbacks;
  callbacks.on_note = [this](const node::NodeNote& note) {
    LogFields fields = note.fields;
    fields.emplace_back("term", absl::StrCat(runner_->term()));
    (note.warning ? LogWarning : LogInfo)(note.text, fields);
  };
  callbacks.on_fatal = [this](const node::Fatal& fatal) {
    if (fatal.last_right) SetAside(*fatal.last_right);
    if (audit_) audit_->Flush();
    on_fatal_({fatal.exit_status, fatal.message});
  };
  callbacks.on_check = [this, has_compared_limits = false](Problems& problems) mutable {
    problems.Set("files_missing", file_findings_.files);
    problems.Set("log_deleted", file_findings_.log);
    problems.Set("audit_failing",
                 audit_ != nullptr && audit_->is_failing()
                     ? "the audit log is losing lines; check its disk, or the program that reads it"
                     : file_findings_.audit);
    // Only a serving leader knows that its limits are current.
    if (runner_->node().is_serving() && !std::exchange(has_compared_limits, true)) {
      WarnOfIgnoredLimits(config_.settings, runner_->node().database().settings());
    }
  };
  if (audit_ == nullptr) return callbacks;
  callbacks.on_audit = [this](const node::Fields& line) { audit_->Write(line); };
  callbacks.on_measure = [this](MetricValues& metrics) {
    metrics.Set("audit_lines_dropped", audit_->lines_dropped());
    if (runner_->identity() == nullptr) return;
    // The runner has just set its own counts.
    metrics.Set("tls_handshakes", metrics.Get("tls_handshakes") + api_metrics_.tls_handshakes);
    metrics.Set("tls_resumptions", metrics.Get("tls_resumptions") + api_metrics_.tls_resumptions);
    metrics.Set("tls_failures", metrics.Get("tls_failures") + api_metrics_.tls_failures);
  };
  return callbacks;
}

void Server::MonitorFiles() {
  // A parent process may pass a temporary file that never had a name.
  const bool was_log_named = !IsDeletedFile(STDERR_FILENO);
  file_monitor_.emplace(io_, std::chrono::seconds(1), [this, was_log_named] {
    FileFindings findings;
    if (const std::vector<std::string> missing = file_system_.FindMissing(); !missing.empty()) {
      findings.files = absl::StrCat(
          missing.front(), missing.size() == 1 ? " was" : " and other files were",
          " deleted or replaced, so a restart may lose data; take a backup, and replace this node");
    }
    if (audit_ != nullptr) findings.audit = std::string(audit_->FollowPath().message());
    if (was_log_named && IsDeletedFile(STDERR_FILENO)) {
      findings.log = "standard error goes to a file that was deleted; restart this node";
    }
    return [this, findings] { file_findings_ = findings; };
  });
}

void Server::OpenFilesAgain() {
  runner_->ReadCertificatesAgain();
  const absl::Status reopened = audit_ ? audit_->Reopen() : absl::OkStatus();
  if (!reopened.ok()) LogWarning(reopened.message());
}

absl::Status Server::CheckNetwork() {
  const absl::StatusOr<std::string> setting = FindNetworkSetting(config_);
  if (!setting.ok()) return setting.status();
  is_on_network_ = !setting->empty();
  return is_on_network_ ? CheckIsSafeOnNetwork(config_, *setting) : absl::OkStatus();
}

bool Server::RetriesStart() const {
  return !service_manager_.is_present() && isatty(STDERR_FILENO) == 0;
}

std::optional<Exit> Server::Listen(const DescriptorBudget& descriptors) {
  const auto attempt = [&] {
    absl::Status result = TryToListen(descriptors);
    const bool is_serving = waiting_port_ && waiting_port_->is_open();
    if (absl::IsFailedPrecondition(result) && config_.http_listen && !is_serving) {
      waiting_port_.emplace(*config_.http_listen);
    }
    return result;
  };
  const absl::Status status =
      RetriesStart()
          ? RetryWhileNotReady(std::chrono::milliseconds(config_.start_retry_ms), attempt)
          : TryToListen(descriptors);
  if (status.ok()) return std::nullopt;
  const std::string message(status.message());
  if (absl::IsCancelled(status)) return Exit{kExitOk, message};
  if (absl::IsUnavailable(status)) return Exit{kExitPortInUse, message};
  if (absl::IsFailedPrecondition(status) && service_manager_.is_present()) {
    return Exit{kExitNotReady,
                absl::StrCat(message,
                             "; this may be temporary, so the service manager should "
                             "restart lockd. If it persists, check the configuration")};
  }
  return Exit{kExitUsage, message};
}

absl::Status Server::TryToListen(const DescriptorBudget& descriptors) {
  if (!config_.audit.empty() && audit_ == nullptr) {
    auto audit = AuditLog::Open(config_.audit, config_.node_id);
    if (!audit.ok()) return audit.status();
    audit_ = *std::move(audit);
  }
  runner_ = std::make_unique<net::NodeRunner>(io_, MakeRunnerOptions(config_, descriptors),
                                              RunnerCallbacks());
  absl::Status status = CheckPortsDiffer(config_);
  if (status.ok()) status = CheckNetwork();
  if (status.ok()) status = runner_->Listen();
  if (status.ok()) {
    waiting_port_.reset();
    status = ListenForHttp(descriptors.http_connections);
  }
  if (status.ok()) status = ListenForApi(descriptors);
  if (!status.ok()) {
    api_port_.reset();
    http_port_.reset();
    runner_.reset();
  }
  return status;
}

absl::Status Server::ListenForHttp(size_t connections_max) {
  if (!config_.http_listen) return absl::OkStatus();
  const absl::StatusOr<bool> is_loopback = net::Listener::IsLoopback(*config_.http_listen);
  if (!is_loopback.ok()) return is_loopback.status();
  http::HttpPortOptions options;
  options.requires_tls =
      config_.tls == "required" && (!config_.certificate.empty() || !*is_loopback);
  options.requires_certificate = config_.client_certificates == "required";
  options.refused_max = connections_max / 5;
  options.connections_max = connections_max - options.refused_max;
  options.hosts = AllowedHostsOf(config_, *config_.http_listen, runner_->identity());
  options.tls_context = CurrentTlsOf(runner_->identity());
  options.api_metrics = &api_metrics_;
  const auto ask = [this](const node::Credentials& asker, Opcode opcode, const std::string& request,
                          const auto& done) {
    runner_->inner_client().Ask(
        asker, opcode, request, [this, asker, opcode, done](absl::StatusOr<std::string> reply) {
          const bool has_insight = opcode == Opcode::kStatus;
          done({std::move(reply),
                has_insight ? runner_->node().insight(asker) : node::Diagnostics()});
        });
  };
  http_port_ = std::make_unique<http::HttpPort>(io_, ask, options);
  return http_port_->Listen(*config_.http_listen);
}

absl::Status Server::ListenForApi(const DescriptorBudget& descriptors) {
  if (!config_.api_listen) return absl::OkStatus();
  const net::TlsIdentity* const identity = runner_->identity();
  api::ApiOptions options;
  options.requests_max = descriptors.api_connections;
  options.spare_connections = descriptors.api_spare;
  options.metrics = &api_metrics_;
  options.warn = [](const std::string& line) { LogWarning(line); };
  options.request_timeout = std::chrono::milliseconds(config_.api_request_timeout_ms);
  options.hosts = AllowedHostsOf(config_, *config_.api_listen, identity);
  options.tls_context = CurrentTlsOf(identity);
  options.requires_tls = identity != nullptr && !identity->settings().accepts_plain;
  options.requires_certificate = config_.client_certificates == "required";
  // The followers together leave a quarter of the leader's client connections to other clients.
  options.relays_max = [this, share = descriptors.client_connections * 3 / 4]() -> size_t {
    const node::Node& node = runner_->node();
    return node.is_serving() ? SIZE_MAX : share / std::max<size_t>(node.peers().size(), 1);
  };
  options.cluster_id = [this] { return runner_->cluster_id(); };
  options.is_level_too_low = [this] { return runner_->is_level_too_low(); };
  options.cluster_info = [this] {
    const state::LockDatabase& database = runner_->node().database();
    return api::ClusterInfo{.id = database.cluster_id(), .open_index = database.open_index()};
  };
  api_port_ = std::make_unique<api::ApiPort>(io_, std::move(options));
  return api_port_->Listen(*config_.api_listen);
}

absl::StatusOr<Origin> Server::StartingOrigin(const storage::OpenedLog& opened,
                                              const absl::StatusOr<Origin>& written) {
  const bool is_unused =
      opened.log.last_index.is_zero() && opened.log.hard_state == raft::HardState{};
  absl::StatusOr<Origin> origin = ChooseOrigin(config_, written, is_unused);
  if (!origin.ok()) return origin;
  if (is_unused) {
    const absl::Status status = WriteMembersFile(&file_system_, directory_->path(), *origin);
    if (absl::IsResourceExhausted(status)) {
      return storage::MakeFailure(storage::Failure::kWriteFailed, status.message());
    }
    if (!status.ok()) return status;
    WarnIfFoundingAlone(*origin);
  } else if (config_.join && (origin->founders.size() > 1 || origin->is_restored)) {
    LogInfo("--join is ignored: this directory already belongs to an initial member of a cluster");
  } else if (config_.peers_given && origin->founders != config_.peers) {
    LogInfo(absl::StrCat(
        "this directory ",
        origin->joins()
            ? std::string("has joined a cluster")
            : absl::StrCat("formed a cluster with the nodes ", FormatPeers(origin->founders)),
        ": the membership comes from its log, and --peers is used only to locate members"));
  }
  return origin;
}

node::NodeOptions Server::MakeNodeOptions(const storage::OpenedStorage& opened,
                                          Origin origin) const {
  node::NodeOptions options;
  options.monitors_holds = config_.http_listen.has_value();
  options.metric_prefixes = config_.metric_prefixes;
  options.metric_jobs = config_.metric_jobs;
  options.node_id = config_.node_id;
  options.cluster_name = config_.cluster_name;
  options.client_address = config_.client_advertise.ToString();
  options.peer_address = config_.peer_advertise.ToString();
  options.incarnation = opened.log.identity.incarnation;
  options.cluster_id = opened.log.identity.cluster_id;
  options.is_restored = origin.is_restored;
  if (origin.is_restored && options.cluster_id.is_zero()) options.restored_from = opened.snapshot;
  options.joins = origin.joins();
  options.has_join_flag = config_.join.has_value();
  options.is_on_network = is_on_network_;
  options.would_found_alone = config_.peers.size() == 1 && (config_.peers_given || !is_on_network_);
  options.bootstrap_members = std::move(origin.founders);
  if (config_.peers_given) options.address_hints = config_.peers;
  options.contact_address = std::move(origin.contact_address);
  options.cluster_id_draw = ClusterId(DrawId());
  options.bootstrap_settings = config_.settings;
  options.version = kVersion;
  options.seed = DrawId();
  options.output_bytes_max = config_.output_bytes_max;
  options.peer_features |= kPeerFeatureTrunks;
  if (!config_.certificate.empty() && config_.tls == "required") {
    options.peer_features |= kPeerFeatureOnlyTls;
  }
  options.policy_override = config_.policy_override;
  if (audit_) {
    options.audit =
        config_.audit_grants == "on" ? node::AuditLevel::kGrants : node::AuditLevel::kChanges;
  }
  options.heartbeat_ms = config_.heartbeat_ms;
  options.election_ms_min = config_.election_ms_min;
  options.election_ms_max = config_.election_ms_max;
  options.hello_timeout_ms = config_.hello_timeout_ms;
  options.client_frame_timeout_ms = config_.frame_timeout_ms;
  options.requests_in_flight_max = static_cast<uint32_t>(config_.requests_in_flight_max);
  options.pending_command_bytes_max = config_.pending_bytes_max;
  options.uncommitted_bytes_max = config_.uncommitted_bytes_max;
  options.retry_after_ms = static_cast<uint32_t>(config_.retry_after_ms);
  options.disk_reserve_bytes = config_.disk_reserve_bytes;
  options.slow_disk_ms = config_.slow_disk_ms;
  options.feature_level_max = static_cast<uint32_t>(config_.feature_level_max);
  options.snapshot_log_bytes = config_.snapshot_log_bytes;
  constexpr uint64_t kSnapshotDiskBytesMin = 512 * 1024;  // 64 small writes
  options.snapshot_disk_bytes = std::max(config_.snapshot_log_bytes, kSnapshotDiskBytesMin);
  options.tail_bytes_max = config_.tail_bytes_max;
  options.snapshot_bytes_per_s = config_.snapshot_bytes_per_s;
  return options;
}

std::optional<Exit> Server::MakeRoom() {
  storage::PosixFileSystem untracked(
      [this](int error, const std::string& path) { return shortage_policy_.Wait(error, path); });
  const absl::StatusOr<MovedAside> moved =
      MoveAside(&untracked, config_.data_dir, config_.node_id, config_.cluster_name,
                absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone()), Holder());
  if (absl::IsInvalidArgument(moved.status())) {
    return Exit{kExitUsage, std::string(moved.status().message())};
  }
  if (!moved.ok()) return StorageExit(moved.status());
  LogWarning(absl::StrCat("--rejoin: ", config_.data_dir, " is now ", moved->to, " (", moved->owner,
                          "); node ", config_.node_id, " starts with an empty data directory"));
  return std::nullopt;
}

// Not done: the next start may use a wrong state once more, and be stopped once more.
void Server::SetAside(raft::Index last_right) {
  const absl::StatusOr<std::vector<std::string>> paths =
      storage::SetAsideSnapshots(&file_system_, directory_->snapshots_path(), last_right);
  if (!paths.ok()) LogWarning(std::string(paths.status().message()));
  for (const std::string& path : paths.value_or(std::vector<std::string>())) {
    LogWarning(absl::StrCat("set aside a snapshot whose state may be corrupt: ", path));
  }
}

void Server::Stop(std::function<void()> done) {
  service_manager_.OnStopping();
  shortage_policy_.OnStopping();
  if (api_port_ == nullptr) return StopNode(std::move(done));
  // The API port needs a serving node to withdraw its waiting requests.
  api_port_->Drain([this, done = std::move(done)] { StopNode(done); });
}

void Server::StopNode(std::function<void()> done) {
  // Until the end it tells load balancers that this node stops.
  runner_->Stop([this, done = std::move(done)] {
    if (http_port_) http_port_->Stop();
    if (api_port_) api_port_->Stop();
    done();
  });
}

}  // namespace lockd
