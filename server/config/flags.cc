#include "server/config/flags.h"

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/limits.h"
#include "server/config/help_text.h"

namespace lockd {
namespace {

constexpr char kCommonGroup[] = "Common options";

void DeclareIdentity(Knobs& knobs, Config& config, Typed& typed) {
  knobs.Count("node-id", &typed.node_id, 1, kNodeIdMax,
              "ID of this node, unique within its cluster");
  knobs.Text("cluster-name", "NAME", &config.cluster_name,
             "Name of the cluster; nodes with a different name are rejected");
  knobs.Text("data-dir", "DIR", &config.data_dir,
             "Directory for this node's log and snapshots, created if missing");
  knobs.Address("client-listen", &config.client_listen, "Address to listen on for clients");
  knobs.Address("peer-listen", &config.peer_listen, "Address to listen on for other nodes");
  knobs.Address("client-advertise", &config.client_advertise,
                "Address at which clients reach this node, if it differs from --client-listen");
  knobs.Address("peer-advertise", &config.peer_advertise,
                "Address at which other nodes reach this node, if it differs from --peer-listen");
  knobs.Address("http-listen", &typed.http_listen,
                "Address for health checks, metrics and the web UI; off unless set");
  knobs.Address("api-listen", &typed.api_listen,
                "Address for the HTTP API, which takes and releases locks; off unless set");
  knobs.Text("http-hosts", "NAME,...", &typed.http_hosts,
             "Host names for the web UI and the HTTP API besides IP addresses and this node's own "
             "names, such as that of a proxy; * allows all");
  knobs.Text("metric-prefixes", "PREFIX,...", &typed.metric_prefixes,
             "Prefixes of lock names (at most 32) that get their own metrics of waits and holds");
  knobs.Text("metric-jobs", "NAME,...", &typed.metric_jobs,
             "Names of scheduled jobs (at most 500) that get metrics of their success and failure");
  knobs.Duration("start-retry", &config.start_retry_ms, 0, int64_t{8'760} * 3'600'000,
                 "How long a script or container waits for a listen address or the TLS files");

  knobs.Group("Cluster membership (keep --peers or --join, in case the node loses its disk)");
  knobs.Text("peers", "ID=HOST:PORT,...", &typed.peers,
             "Peer addresses of the initial members (at most 9), including this node; a single "
             "node lists itself, unless it is on loopback");
  knobs.Address("join", &typed.join,
                "Peer address of a member of the cluster to join, from lockctl member add");
  knobs.Flag("rejoin", &typed.rejoin,
             "Move the data directory to DIR.old-<time>, then --join under a new node ID");
}

void DeclareTls(Knobs& knobs, Config& config, Typed& typed) {
  knobs.Group("TLS");
  knobs.Text("certificate", "FILE", &config.certificate,
             "This node's certificate (PEM); enables TLS for clients and other nodes",
             /*synonym=*/"cert");
  knobs.Text("key", "FILE", &config.key, "Private key (PEM) for --certificate");
  knobs.Text("authority", "FILE", &config.authority,
             "CA certificates (PEM) used to verify clients and other nodes", /*synonym=*/"cacert");
  knobs.Text("crl", "FILE", &config.crl,
             "Certificate revocation lists (PEM or DER) for clients and other nodes");
  knobs.Text("node-identities", "NAME,...", &typed.node_identities,
             "Common names, URIs or DNS names whose certificates count as those of nodes");
  knobs.Choice("tls", &config.tls, {"required", "optional"},
               "Whether connections must use TLS, unless the node has no certificate and is on "
               "loopback; optional is for trusted networks and for migrating a cluster");
  knobs.Choice("client-certificates", &config.client_certificates, {"required", "optional"},
               "Whether TLS clients must present a certificate (mTLS)");
}

void DeclareAccess(Knobs& knobs, Config& config, Typed& typed) {
  knobs.Group("Access control and auditing");
  knobs.Text(
      "policy-override", "FILE", &typed.policy_override,
      "Policy that replaces the cluster's policy after a lockout; applied once per file content");
  knobs.Text("audit", "FILE", &config.audit,
             "JSON log of operator changes, denials and lost locks; - means standard output");
  knobs.Choice("audit-grants", &config.audit_grants, {"off", "on"},
               "Whether the audit log also records every grant and release");
}

void DeclareTiming(Knobs& knobs, Config& config) {
  knobs.Group("Raft timing");
  knobs.Duration("heartbeat", &config.heartbeat_ms, 5, 60'000,
                 "Interval between the leader's heartbeats");
  knobs.Duration("election-timeout-min", &config.election_ms_min, 20, 600'000,
                 "Shortest election timeout; must be at least 3 heartbeats");
  knobs.Duration("election-timeout-max", &config.election_ms_max, 20, 600'000,
                 "Longest election timeout; must be at least 4/3 of the shortest");
}

void DeclareLimits(Knobs& knobs, Config& config) {
  knobs.Group("Connections and backpressure");
  knobs.Count("client-connections-max", &config.client_connections_max, 1, 1'000'000,
              "Maximum number of open client connections");
  knobs.Count("api-connections-max", &config.api_connections_max, 1, 1'000'000,
              "Maximum number of busy HTTP API connections, apart from renewals and releases");
  knobs.Duration("api-request-timeout", &config.api_request_timeout_ms, 100, 3'600'000,
                 "Time allowed for a client of the HTTP API to send a request or read a response");
  knobs.Bytes("output-bytes-max", &config.output_bytes_max, 64 * kKiB, 1 * kGiB,
              "Maximum unsent output per client, or unsent requests of a relayed client, before it "
              "is disconnected");
  knobs.Duration("hello-timeout", &config.hello_timeout_ms, 10, 600'000,
                 "Time allowed for a new connection to send its hello message");
  knobs.Duration("frame-timeout", &config.frame_timeout_ms, 100, 3'600'000,
                 "Time allowed for a client to finish sending a frame");
  knobs.Count("requests-in-flight-max", &config.requests_in_flight_max, 1, 1'000'000,
              "Maximum number of unanswered requests per connection");
  knobs.Bytes("pending-bytes-max", &config.pending_bytes_max, 64 * kKiB, 1 * kGiB,
              "Maximum total size of accepted requests that are not yet in the log");
  knobs.Bytes("uncommitted-bytes-max", &config.uncommitted_bytes_max, 1 * kMiB, 4 * kGiB,
              "Maximum total size of log entries that are not yet committed");
  knobs.Duration("retry-after", &config.retry_after_ms, 1, 60'000,
                 "Retry delay suggested to clients when a limit is reached");

  knobs.Group("Storage");
  knobs.Bytes("segment-bytes", &config.segment_bytes, 64 * kKiB, 4 * kGiB,
              "Size of each write-ahead log file");
  knobs.Bytes("tail-bytes-max", &config.tail_bytes_max, 1 * kMiB, 16 * kGiB,
              "Maximum total size of recent log entries cached in memory");
  knobs.Bytes("snapshot-log-bytes", &config.snapshot_log_bytes, 64 * kKiB, 1024 * kGiB,
              "Log growth between snapshots; the log on disk takes two to three times this");
  knobs.Bytes("snapshot-bytes-per-s", &config.snapshot_bytes_per_s, 1 * kMiB, 64 * kGiB,
              "Bytes per second for writing snapshots and for sending them to followers");
  knobs.Bytes(
      "disk-reserve", &config.disk_reserve_bytes, 0, 1024 * kGiB,
      "Free disk space below which the leader refuses new sessions and acquires; 0 disables");
  knobs.Duration("slow-disk-threshold", &config.slow_disk_ms, 1, 600'000,
                 "A leader whose log writes keep taking longer transfers leadership");
  knobs.Switch("allow-open-data-dir", &config.allows_open_data_dir,
               "Accept a world-writable data directory, for file systems without permissions");

  knobs.Group("Upgrades");
  knobs.Count("feature-level-max", &config.feature_level_max, state::kFeatureLevelMin,
              state::kFeatureLevelMax,
              "Highest feature level the cluster may reach, so that an upgrade can be rolled back");
}

void DeclareSettings(Knobs& knobs, state::Settings& settings) {
  knobs.Group("Initial cluster limits (change them later with lockctl settings set)");
  knobs.Count("sessions-max", &settings.sessions_max, 1, 10'000'000,
              "Maximum number of sessions in a new cluster");
  knobs.Count("locks-max", &settings.locks_max, 1, 1'000'000'000,
              "Maximum number of held locks in a new cluster");
  knobs.Count("waiters-max", &settings.waiters_max, 1, 1'000'000'000,
              "Maximum number of queued acquires in a new cluster");
  knobs.Count("locks-per-session-max", &settings.locks_per_session_max, 1, 1'000'000'000,
              "Maximum number of held locks per session in a new cluster");
  knobs.Count("waiters-per-session-max", &settings.waiters_per_session_max, 1, 1'000'000'000,
              "Maximum number of queued acquires per session in a new cluster");
}

constexpr char kRestoreHelp[] = R"(Create a node of a new cluster from a backup

Usage:
  lockd restore FILE --data-dir DIR --node-id N --cluster-name NAME \
      --peers 1=HOST:PORT,2=HOST:PORT,...

Writes the node's data directory and exits. DIR must be empty or missing,
unless you add --move-aside. Run this with the same file for every node in
--peers, then start them all. With --config, the flag --peers overrides both
`peers` and `join` in the file. For a cluster of one node, remove the other
nodes from the file's `peers` before you start it.
See lockd --help for the node's flags.

In the new cluster, all sessions have ended. It grants no lock until the longest
TTL has passed, or until you run the command that this one prints. New fencing
tokens are higher than all earlier ones, provided that the clocks are correct.)";

constexpr char kSalvageHelp[] = R"(Save the state of a stopped node as a backup

Usage:
  lockd salvage DIR FILE --accept-lost-grants [--force]

Use this if a cluster has permanently lost the majority of its nodes. Grants
and releases that only the lost nodes had stored are lost.

If several nodes remain, salvage each one, and keep the backup with the highest
term and entry. Then create a new cluster from it: see lockd restore --help.)";

constexpr char kCertificatesHelp[] = R"(Create a CA and TLS certificates for nodes and clients

Usage:
  lockd certificates DIR [--hosts NAME,...] [--clients NAME,...] [--days N]
  lockd certificates DIR [--revoke NAME,...] [--renew NAME,...] [--days N]

Creates the files that are missing. Only --renew replaces a certificate.
Each client uses authority.crt and its own NAME.crt and NAME.key.
Nodes read the revocation list authority.crl with --crl.

Example:
  lockd certificates tls --hosts node-a,node-b,10.0.0.3 --clients billing,admin
  lockd --cert tls/node.crt --key tls/node.key --cacert tls/authority.crt)";

void AddNames(CLI::App* command, const std::string& flag, std::vector<std::string>* names,
              const std::string& help) {
  const auto split = [names](const std::string& list) {
    *names = absl::StrSplit(list, ',', absl::SkipWhitespace());
    for (std::string& name : *names) absl::StripAsciiWhitespace(&name);
  };
  command->add_option_function<std::string>(flag, split, help)->type_name("NAME,...");
}

void DeclareCertificatesCommand(CLI::App& app, CertificatesOptions* options) {
  CLI::App* const command = app.add_subcommand("certificates", kCertificatesHelp);
  command
      ->add_option("DIR", options->directory,
                   "Directory for the certificates and keys, created if missing")
      ->required();
  AddNames(command, "--hosts", &options->hosts,
           "Host names and IP addresses of the nodes; loopback is always included");
  AddNames(command, "--clients", &options->clients, "Names of the clients that get a certificate");
  command
      ->add_option("--days", options->days,
                   "Lifetime of new certificates; default: 3650, or as before with --renew")
      ->type_name("N")
      ->check(CLI::Range(1, 36'500).description(""));
  AddNames(command, "--renew", &options->renew,
           "Replace the key and certificate of these clients, or of `node`");
  AddNames(command, "--revoke", &options->revoke,
           "Revoke all certificates issued so far to these clients, or to `node`");
}

// Subcommands; without one the node runs.
void DeclareTasks(CLI::App& app, ParsedCommandLine& parsed, Typed& typed) {
  CLI::App* restore = app.add_subcommand("restore", kRestoreHelp);
  restore
      ->add_option("FILE", parsed.restore_file,
                   "Backup from lockctl snapshot save or lockd salvage, or - for stdin")
      ->required();
  restore->add_flag("--move-aside", parsed.moves_data_aside,
                    "Rename the data directory of a stopped node to DIR.old-<time> first");
  restore->fallthrough();

  CLI::App* salvage = app.add_subcommand("salvage", kSalvageHelp);
  salvage->add_option("DIR", parsed.salvage_directory, "Data directory of the stopped node")
      ->required();
  salvage->add_option("FILE", parsed.salvage_file, "Backup file to write")->required();
  salvage->add_flag("--accept-lost-grants", typed.accepts_lost_grants,
                    "Confirm that acknowledged grants may be lost (required)");
  salvage->add_flag("--force", parsed.replaces_salvage_file, "Replace FILE if it exists");
  salvage->fallthrough();

  DeclareCertificatesCommand(app, &typed.certificates);
}

constexpr char kDescription[] = R"(lockd runs one node of a replicated lock service.

Usage:
  lockd [OPTIONS]
  lockd COMMAND [ARGUMENTS]

Without options, lockd runs a single durable node that listens on loopback and
stores its data in ./lockd-data.

Each setting can be a flag (--node-id 1), an environment variable
(LOCKD_NODE_ID=1) or a line in the --config file (node-id = 1), in that order
of precedence.

Commands:
  restore       Create a node of a new cluster from a backup
  salvage       Save the state of a stopped node as a backup
  certificates  Create a CA and TLS certificates for nodes and clients)";

constexpr char kFooter[] = R"(Examples:
  Start node 1 of a three-node cluster, and nodes 2 and 3 in the same way. The
  first start needs all three nodes. Later starts need only a majority.
    lockd --node-id 1 --data-dir d1 \
        --client-listen 127.0.0.1:7420 --peer-listen 127.0.0.1:7421 \
        --peers 1=127.0.0.1:7421,2=127.0.0.1:7431,3=127.0.0.1:7441

  Add a fourth node. This prints the lockd --join command that starts it.
    lockctl member add --peer 127.0.0.1:7451

Security:
  Beyond loopback, a node needs certificates. With --tls optional instead,
  anyone who can connect to it can read, take and revoke any lock.

Signals:
  SIGHUP reloads --log-level and the TLS files, and reopens the audit log.
  SIGINT and SIGTERM stop the node.

Exit status:
  0   Orderly shutdown
  2   Invalid flag or configuration
  10  The data directory is in use
  11  The data directory belongs to another node or cluster
  12  The data directory is not usable
  13  A port is in use, or no name server responds
  14  The log is damaged
  15  A write or sync failed
  16  An internal invariant is broken
  17  The node was removed from the cluster, or its data was wiped
  18  The system lacks resources, or a listen address, TLS file or audit pipe
      is not usable yet (for these three, 2 without a service manager))";

}  // namespace

void DeclareAll(CLI::App& app, Knobs& knobs, ParsedCommandLine& parsed, Typed& typed) {
  app.description(kDescription);
  // Subcommands copy the formatter, the footer and the current group when they are added.
  UseHelpLayout(app);
  app.set_help_flag("-h,--help", "Print this help and exit");
  DeclareTasks(app, parsed, typed);
  app.footer(kFooter);

  knobs.Group(kCommonGroup);
  app.get_help_ptr()->group(kCommonGroup);
  app.set_version_flag("--version", absl::StrCat("lockd ", kVersion), "Print the version and exit");
  knobs.File("config", "Configuration file with one `name = value` setting per line");
  knobs.Flag("check-config", &typed.is_check,
             "Check that the node could start, print each setting and its source, and exit");
  DeclareIdentity(knobs, parsed.config, typed);
  DeclareTls(knobs, parsed.config, typed);
  DeclareAccess(knobs, parsed.config, typed);
  DeclareTiming(knobs, parsed.config);
  DeclareLimits(knobs, parsed.config);
  DeclareSettings(knobs, parsed.config.settings);
  knobs.Group(kCommonGroup);
  knobs.Choice("log-format", &typed.log_format, {"text", "json"}, "Format of log lines");
  knobs.Choice("log-level", &parsed.config.log_level, {"debug", "info", "warning", "error"},
               "Lowest severity that is logged");
}

}  // namespace lockd
