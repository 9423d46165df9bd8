#include "server/config/config.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/bytes.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text_file.h"
#include "protocol/limits.h"
#include "protocol/tls/token.h"
#include "server/config/config_file.h"
#include "server/config/knobs.h"
#include "server/config/policy_file.h"

namespace lockd {

const char* const kVersion = LOCKD_VERSION;

namespace {

constexpr size_t kPeersMax = 9;

// What is given before it is looked at as a whole.
struct Typed {
  uint64_t node_id = 1;
  std::string peers{};     // empty: not given
  HostPort join{};         // no host: not given
  HostPort http_listen{};  // likewise
  bool rejoin = false;
  std::string log_format = "text";
  bool accepts_lost_grants = false;
  bool is_check = false;
  CertificatesOptions certificates{};
  std::string hosts{};
  std::string clients{};
  std::string policy_override{};
};

void DeclareIdentity(Knobs& knobs, Config& config, Typed& typed) {
  knobs.Count("node-id", &typed.node_id, 1, kNodeIdMax, "this node's number within its cluster");
  knobs.Text("cluster-name", &config.cluster_name,
             "the cluster's name; nodes of another name are refused");
  knobs.Text("data-dir", &config.data_dir, "directory of this node's log; made if missing");
  knobs.Address("client-listen", &config.client_listen, "where clients connect");
  knobs.Address("peer-listen", &config.peer_listen, "where the other nodes connect");
  knobs.Address("client-advertise", &config.client_advertise,
                "address told to clients; default: the listen address");
  knobs.Address("peer-advertise", &config.peer_advertise,
                "address told to other nodes; default: the listen address");
  knobs.Address(
      "http-listen", &typed.http_listen,
      "where load balancers, Prometheus and people see how this node is; without a policy, anybody "
      "who connects there can read the names of locks and owners; default: nowhere");
  knobs.Text("peers", &typed.peers,
             "all nodes of a new cluster as ID=HOST:PORT,..., by their peer addresses, this node "
             "included; needed only for the first start; default: this node alone");
  knobs.Address("join", &typed.join,
                "joins a cluster: the peer address of one of its members; lockctl member add "
                "prints it, with the --node-id that it needs; needed only for the first start");
  knobs.Flag("rejoin", &typed.rejoin,
             "with --join and the id of a new member: first moves the old data directory, damaged "
             "or not, to DATA-DIR.old-<time>");
}

void DeclareTls(Knobs& knobs, Config& config) {
  knobs.Text(
      "certificate", &config.certificate,
      "file with this node's certificate: both ports speak TLS; lockd certificates makes it");
  knobs.Text("key", &config.key, "file with the key of --certificate");
  knobs.Text("authority", &config.authority,
             "file with the authority whose certificates are believed, those of clients and nodes");
  knobs.Choice("tls", &config.tls, {"required", "optional"},
               "with --certificate: optional accepts plain connections, too, and is for the time "
               "in which a cluster moves from one to the other");
  knobs.Choice("client-certificates", &config.client_certificates, {"required", "optional"},
               "with --certificate: whether clients without a certificate are served");
}

void DeclareAccess(Knobs& knobs, Config& config, Typed& typed) {
  knobs.Text("policy-override", &typed.policy_override,
             "file that replaces the cluster's policy, for an operator who is locked out; each "
             "content counts once");
  knobs.Text(
      "audit", &config.audit,
      "file for one JSON line about each change by an operator, each denial and each lock that "
      "ends without a release; -: standard output; SIGHUP opens it again; default: none");
  knobs.Choice("audit-grants", &config.audit_grants, {"off", "on"},
               "with --audit: a line for each grant, too");
}

void DeclareTiming(Knobs& knobs, Config& config) {
  knobs.Duration("heartbeat", &config.heartbeat_ms, 5, 60'000, "a leader's heartbeat interval");
  knobs.Duration("election-timeout-min", &config.election_ms_min, 20, 600'000,
                 "shortest election timeout, at least 3 heartbeats");
  knobs.Duration("election-timeout-max", &config.election_ms_max, 20, 600'000,
                 "longest election timeout, at least 4/3 of the shortest");
}

void DeclareLimits(Knobs& knobs, Config& config) {
  knobs.Count("client-connections-max", &config.client_connections_max, 1, 1'000'000,
              "client connections at a time");
  knobs.Bytes("output-bytes-max", &config.output_bytes_max, 64 * kKiB, 1 * kGiB,
              "output waiting for one client; a client that reads too slowly is disconnected");
  knobs.Duration("hello-timeout", &config.hello_timeout_ms, 10, 600'000,
                 "time for a new connection to send its hello");
  knobs.Duration("frame-timeout", &config.frame_timeout_ms, 100, 3'600'000,
                 "time for a client to send the rest of a frame");
  knobs.Count("requests-in-flight-max", &config.requests_in_flight_max, 1, 1'000'000,
              "unanswered requests of one connection");
  knobs.Bytes("pending-bytes-max", &config.pending_bytes_max, 64 * kKiB, 1 * kGiB,
              "requests accepted and not yet in the log");
  knobs.Bytes("uncommitted-bytes-max", &config.uncommitted_bytes_max, 1 * kMiB, 4 * kGiB,
              "log entries that are not yet committed");
  knobs.Duration("retry-after", &config.retry_after_ms, 1, 60'000,
                 "retry delay for clients when a limit is reached");
  knobs.Bytes("segment-bytes", &config.segment_bytes, 64 * kKiB, 4 * kGiB, "size of one log file");
  knobs.Bytes("tail-bytes-max", &config.tail_bytes_max, 1 * kMiB, 16 * kGiB,
              "newest log entries kept in memory");
  knobs.Bytes("snapshot-log-bytes", &config.snapshot_log_bytes, 64 * kKiB, 1024 * kGiB,
              "takes a snapshot whenever the log has grown by this much; the log on disk is two to "
              "three times as large");
  knobs.Bytes("snapshot-bytes-per-s", &config.snapshot_bytes_per_s, 1 * kMiB, 64 * kGiB,
              "speed limit for writing snapshots, and for sending them to followers");
  knobs.Bytes("disk-reserve", &config.disk_reserve_bytes, 0, 1024 * kGiB,
              "with less free disk space a leader refuses new sessions and acquires; releases and "
              "keep-alives go on; 0: never");
  knobs.Count("feature-level-max", &config.feature_level_max, 1, state::kFeatureLevelMax,
              "holds the whole cluster back at this feature level, so that an upgrade can still be "
              "undone; a cluster that is above it needs the node started without");
}

void DeclareSettings(Knobs& knobs, state::Settings& settings) {
  const std::string when = "; for the founding of a cluster, later: lockctl settings set";
  knobs.Count("sessions-max", &settings.sessions_max, 1, 10'000'000,
              "sessions in the cluster" + when);
  knobs.Count("locks-max", &settings.locks_max, 1, 1'000'000'000,
              "held locks in the cluster" + when);
  knobs.Count("waiters-max", &settings.waiters_max, 1, 1'000'000'000,
              "queued acquires in the cluster" + when);
  knobs.Count("locks-per-session-max", &settings.locks_per_session_max, 1, 1'000'000'000,
              "held locks of one session" + when);
  knobs.Count("waiters-per-session-max", &settings.waiters_per_session_max, 1, 1'000'000'000,
              "queued acquires of one session" + when);
}

absl::Status Invalid(absl::string_view flag, absl::string_view wrong) {
  return absl::InvalidArgumentError(absl::StrCat(flag, ": ", wrong));
}

// An advertised address stands in for a listen address that others cannot dial.
absl::Status CompleteAdvertised(absl::string_view flag, const HostPort& listen,
                                HostPort* advertise) {
  if (!advertise->host.empty()) {
    if (!advertise->is_dialable()) {
      return Invalid(flag, "others cannot dial a wildcard address or port 0; give a real one");
    }
    return absl::OkStatus();
  }
  if (listen.is_wildcard()) {
    return Invalid(flag, absl::StrCat("required when listening on the wildcard ", listen.ToString(),
                                      "; give the address under which others reach this node"));
  }
  *advertise = listen;
  return absl::OkStatus();
}

absl::Status CompleteJoin(const HostPort& join, const Knobs& knobs, Config& config) {
  if (config.peers_given) {
    return Invalid("--join",
                   "cannot be combined with --peers: a node either joins a cluster or founds one");
  }
  if (!knobs.IsGiven("node-id")) {
    return Invalid("--join", "needs --node-id; lockctl member add says which");
  }
  if (!join.is_dialable() || join == config.peer_advertise) {
    return Invalid("--join", absl::StrCat(join.ToString(), " is ",
                                          join.is_dialable() ? "this node's own address"
                                                             : "not an address that can be dialled",
                                          "; give the peer address of a member of the cluster"));
  }
  config.join = join;
  return absl::OkStatus();
}

absl::Status CompleteOverride(const std::string& path, Config& config) {
  if (path.empty()) return absl::OkStatus();
  const absl::StatusOr<std::string> bytes = ReadSmallFile("policy file", path);
  absl::StatusOr<Policy> policy = bytes.ok() ? ParsePolicy(path, *bytes) : bytes.status();
  if (!policy.ok()) return Invalid("--policy-override", policy.status().message());
  const uint64_t hash = LoadLittle<uint64_t>(tls::Sha256(*bytes).data()) | 1;  // never zero
  config.policy_override = state::SetPolicy{*std::move(policy), hash};
  return absl::OkStatus();
}

// Subcommands; without one the node runs.
void DeclareTasks(CLI::App& app, ParsedCommandLine& parsed, Typed& typed) {
  CLI::App* restore = app.add_subcommand(
      "restore",
      "Makes the data directory of one node of a new cluster from a backup (lockctl snapshot "
      "save), then ends.\n\n"
      "  lockd restore FILE --data-dir D --node-id N --cluster-name C --peers "
      "1=HOST:PORT,2=HOST:PORT,...\n\n"
      "D must be empty or missing. Run this with the same file for every node in --peers, then "
      "start them all. In the new cluster all sessions have ended, locks that were held can be "
      "acquired after the longest TTL, and fencing tokens are higher than all that were granted "
      "before. The clocks of the machines must be right for that");
  restore->add_option("FILE", parsed.restore_file, "the backup")->required();
  restore->fallthrough();
  CLI::App* salvage =
      app.add_subcommand("salvage",
                         "Saves the state of one stopped node as a backup, then ends. For a "
                         "cluster that has lost the majority of its nodes.\n\n"
                         "  lockd salvage DIR FILE --accept-lost-grants\n\n"
                         "Grants and releases that only the lost nodes had are lost. If several "
                         "nodes are left, save each and restore the one with the highest term and "
                         "entry. Then make a new cluster: lockd restore --help");
  salvage->add_option("DIR", parsed.salvage_directory, "the node's data directory")->required();
  salvage->add_option("FILE", parsed.salvage_file, "the backup to write")->required();
  salvage->add_flag("--accept-lost-grants", typed.accepts_lost_grants,
                    "required: grants that were acknowledged may be lost");
  salvage->add_flag("--force", parsed.replaces_salvage_file, "replace FILE if it exists");
  salvage->fallthrough();
  CLI::App* certificates = app.add_subcommand(
      "certificates",
      "Makes an authority, and certificates for the nodes and clients of a cluster, then ends.\n\n"
      "  lockd certificates DIR --hosts node-a,node-b,10.0.0.3 --clients billing,admin\n\n"
      "Run again, it adds what is missing and changes no file. Every node is started with\n"
      "--certificate DIR/node.crt --key DIR/node.key --authority DIR/authority.crt, and clients "
      "with the files of their name");
  certificates->add_option("DIR", typed.certificates.directory, "where the files are made")
      ->required();
  certificates
      ->add_option("--hosts", typed.hosts,
                   "names and addresses under which clients reach the nodes, separated by commas; "
                   "those of loopback are always among them")
      ->type_name("NAME,...");
  certificates->add_option("--clients", typed.clients, "names of clients, separated by commas")
      ->type_name("NAME,...");
}

absl::Status Complete(Config& config, const Typed& typed, const Knobs& knobs) {
  config.node_id = NodeId(typed.node_id);
  absl::Status status =
      CompleteAdvertised("--client-advertise", config.client_listen, &config.client_advertise);
  if (!status.ok()) return status;
  status = CompleteAdvertised("--peer-advertise", config.peer_listen, &config.peer_advertise);
  if (status.ok()) status = CompleteOverride(typed.policy_override, config);
  if (!status.ok()) return status;
  config.peers_given = !typed.peers.empty();
  config.rejoin = typed.rejoin;
  if (!typed.http_listen.host.empty()) config.http_listen = typed.http_listen;
  config.log_json = typed.log_format == "json";
  if (config.rejoin && typed.join.host.empty()) {
    return Invalid("--rejoin", "needs --join and --node-id; lockctl member add prints both");
  }
  if (!typed.join.host.empty()) {
    status = CompleteJoin(typed.join, knobs, config);
    if (!status.ok()) return status;
  } else if (config.peers_given) {
    absl::StatusOr<std::vector<state::Member>> parsed = ParsePeers(typed.peers);
    if (!parsed.ok()) return Invalid("--peers", parsed.status().message());
    config.peers = *std::move(parsed);
  } else {
    config.peers = {
        state::Member{.node_id = config.node_id, .peer_address = config.peer_advertise.ToString()}};
  }
  return ValidateConfig(config);
}

}  // namespace

absl::StatusOr<std::vector<state::Member>> ParsePeers(absl::string_view text) {
  std::vector<state::Member> peers;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);  // "1=a:1, 2=b:1"
    const std::pair<absl::string_view, absl::string_view> fields =
        absl::StrSplit(part, absl::MaxSplits('=', 1));
    uint64_t id = 0;
    if (part.find('=') == absl::string_view::npos || !absl::SimpleAtoi(fields.first, &id) ||
        id == 0 || id > kNodeIdMax) {
      return absl::InvalidArgumentError(absl::StrCat("\"", EscapeName(part),
                                                     "\" is not ID=HOST:PORT with an id from 1 to ",
                                                     kNodeIdMax, ", such as 1=127.0.0.1:7421"));
    }
    const absl::StatusOr<HostPort> address =
        ParseHostPort(absl::StripAsciiWhitespace(fields.second));
    if (!address.ok()) return address.status();
    if (!address->is_dialable()) {
      return absl::InvalidArgumentError(
          absl::StrCat("node ", id, ": others cannot dial ", address->ToString()));
    }
    peers.push_back({.node_id = NodeId(id), .peer_address = address->ToString()});
  }
  std::sort(peers.begin(), peers.end(),
            [](const auto& a, const auto& b) { return a.node_id < b.node_id; });
  for (size_t i = 1; i < peers.size(); ++i) {
    if (peers[i].node_id == peers[i - 1].node_id) {
      return absl::InvalidArgumentError(absl::StrCat("node ", peers[i].node_id, " is named twice"));
    }
  }
  if (peers.size() > kPeersMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(peers.size(), " nodes; a cluster has 1 to ", kPeersMax));
  }
  return peers;
}

std::string FormatPeers(const std::vector<state::Member>& peers) {
  return absl::StrJoin(peers, ",", [](std::string* out, const state::Member& member) {
    absl::StrAppend(out, member.node_id, "=", member.peer_address);
  });
}

absl::Status ValidateConfig(const Config& config) {
  if (config.cluster_name.empty() || config.cluster_name.size() > kClusterNameBytesMax) {
    return Invalid("--cluster-name",
                   absl::StrCat(config.cluster_name.size(), " bytes long; allowed: 1..",
                                kClusterNameBytesMax));
  }
  if (config.data_dir.empty()) return Invalid("--data-dir", "is empty; give a directory");
  const bool has_all =
      !config.certificate.empty() && !config.key.empty() && !config.authority.empty();
  const bool has_any =
      !config.certificate.empty() || !config.key.empty() || !config.authority.empty();
  if (has_any && !has_all) {
    return Invalid(config.certificate.empty() ? "--certificate"
                   : config.key.empty()       ? "--key"
                                              : "--authority",
                   "is missing: TLS needs --certificate, --key and --authority");
  }
  if (config.audit_grants == "on" && config.audit.empty()) {
    return Invalid("--audit-grants", "needs --audit FILE");
  }
  if (config.election_ms_min < 3 * config.heartbeat_ms) {
    return Invalid("--election-timeout-min",
                   absl::StrCat(FormatDurationMs(config.election_ms_min),
                                " is too short; allowed: at least 3 heartbeats, ",
                                FormatDurationMs(3 * config.heartbeat_ms)));
  }
  if (config.election_ms_max * 3 < config.election_ms_min * 4) {
    return Invalid("--election-timeout-max",
                   absl::StrCat(FormatDurationMs(config.election_ms_max),
                                " is too short; allowed: at least 4/3 of --election-timeout-min, ",
                                FormatDurationMs((config.election_ms_min * 4 + 2) / 3)));
  }
  if (config.segment_bytes % 512 != 0) {
    return Invalid("--segment-bytes",
                   absl::StrCat(config.segment_bytes, " is not a multiple of 512"));
  }
  const bool holds_self =
      config.join.has_value() ||
      std::any_of(config.peers.begin(), config.peers.end(),
                  [&](const auto& peer) { return peer.node_id == config.node_id; });
  if (!holds_self) {
    return Invalid("--peers", absl::StrCat("does not name this node, ", config.node_id,
                                           "; list all nodes of the cluster, this one too"));
  }
  return absl::OkStatus();
}

namespace {

const char* const kDescription =
    "lockd: one node of a replicated lock service.\n\n"
    "With no flags: a durable single node on loopback in ./lockd-data. Three nodes:\n"
    "  lockd --node-id 1 --data-dir d1 --client-listen 127.0.0.1:7420 --peer-listen "
    "127.0.0.1:7421 --peers 1=127.0.0.1:7421,2=127.0.0.1:7431,3=127.0.0.1:7441\n"
    "and likewise for 2 and 3. The first start of a cluster needs all its nodes, later ones a "
    "majority. A fourth one:\n"
    "  lockctl member add --peer 127.0.0.1:7451\n"
    "prints the line to start it with: lockd --join 127.0.0.1:7421 --node-id 4 ... --peers and "
    "--join are needed only for a node's first start.\n\n"
    "To make a new cluster from a backup: lockd restore --help.\n\n"
    "Each setting can be a flag, an environment variable (LOCKD_NODE_ID) or a line of the config "
    "file (node-id = 1). The first of these that is there counts; lockd --check-config shows "
    "which.\n"
    "Exit status: 0 orderly stop, 2 bad flag or configuration, 10 directory in use, 11 directory "
    "of another node or cluster, 12 directory not usable, 13 port in use or no name server, 14 "
    "damaged log, 15 "
    "write or sync failed, 16 broken invariant, 17 removed from the cluster or wiped, 18 listen "
    "address or TLS file not usable yet (only under a service manager, which should restart lockd; "
    "otherwise 2)";

void DeclareAll(CLI::App& app, Knobs& knobs, ParsedCommandLine& parsed, Typed& typed) {
  app.set_version_flag("--version", absl::StrCat("lockd ", kVersion));
  knobs.File("config", "file with the same settings, as `name = value` lines");
  knobs.Flag("check-config", &typed.is_check,
             "starts nothing: prints the settings that would be in effect, and where each comes "
             "from; exit status 2 when something is wrong");
  DeclareTasks(app, parsed, typed);
  DeclareIdentity(knobs, parsed.config, typed);
  DeclareTls(knobs, parsed.config);
  DeclareAccess(knobs, parsed.config, typed);
  DeclareTiming(knobs, parsed.config);
  DeclareLimits(knobs, parsed.config);
  DeclareSettings(knobs, parsed.config.settings);
  knobs.Choice("log-format", &typed.log_format, {"text", "json"}, "how log lines look");
  knobs.Choice("log-level", &parsed.config.log_level, {"debug", "info", "warning", "error"},
               "the least important lines that are written; SIGHUP reads it again");
}

absl::Status CheckTask(const ParsedCommandLine& parsed, const Typed& typed) {
  if (parsed.restore_file && parsed.config.join) {
    return Invalid("--join", "not with restore: a node that joins gets the state from the others");
  }
  if (parsed.salvage_file && !typed.accepts_lost_grants) {
    return Invalid("salvage",
                   "grants that the lost nodes acknowledged may be lost, and nobody can tell "
                   "which. First try to start a majority of the nodes, or to restore a newer "
                   "backup. If that is impossible, add --accept-lost-grants");
  }
  return absl::OkStatus();
}

// Itself a configuration file that says the same.
std::string Describe(const std::vector<EffectiveSetting>& settings) {
  std::string text;
  for (const EffectiveSetting& setting : settings) {
    absl::StrAppendFormat(&text, "%-44s # %s\n",
                          absl::StrCat(setting.name, " = ", QuoteSetting(setting.value)),
                          setting.source);
  }
  return std::string(absl::StripSuffix(text, "\n"));
}

}  // namespace

ParsedCommandLine ParseCommandLine(int argc, const char* const* argv) {
  ParsedCommandLine parsed;
  CLI::App app(kDescription, "lockd");
  Typed typed{.node_id = parsed.config.node_id.value()};
  Knobs knobs(&app);
  DeclareAll(app, knobs, parsed, typed);
  const auto refuse = [&parsed](absl::string_view why) {
    parsed.exit_status = kExitUsage;
    parsed.text = absl::StrCat("lockd: ", why);
  };
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    knobs.ShowVariables();
    parsed.text = app.help();
    return parsed;
  } catch (const CLI::CallForVersion&) {
    parsed.text = absl::StrCat("lockd ", kVersion, "\n");
    return parsed;
  } catch (const CLI::ExtrasError& error) {
    const std::string unknown = knobs.UnknownFlag(app.remaining(/*recurse=*/true));
    refuse(
        absl::StrCat(unknown.empty() ? error.what() : unknown, " (lockd --help lists all flags)"));
    return parsed;
  } catch (const CLI::Error& error) {
    refuse(absl::StrCat(error.what(), " (lockd --help lists all flags)"));
    return parsed;
  }
  if (!typed.certificates.directory.empty()) {
    typed.certificates.hosts = absl::StrSplit(typed.hosts, ',', absl::SkipWhitespace());
    typed.certificates.clients = absl::StrSplit(typed.clients, ',', absl::SkipWhitespace());
    parsed.certificates = std::move(typed.certificates);
    parsed.run = true;
    return parsed;
  }
  absl::Status status = knobs.Settle();
  parsed.warnings = knobs.warnings();
  if (status.ok()) status = Complete(parsed.config, typed, knobs);
  if (status.ok()) status = CheckTask(parsed, typed);
  if (!status.ok()) {
    refuse(knobs.WithPlace(status.message()));
    return parsed;
  }
  typed.peers = FormatPeers(parsed.config.peers);
  parsed.settings = knobs.Effective();
  parsed.run = !typed.is_check;
  if (typed.is_check) parsed.text = Describe(parsed.settings);
  return parsed;
}

}  // namespace lockd
