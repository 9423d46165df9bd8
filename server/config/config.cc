#include "server/config/config.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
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
#include "server/config/doubtful_settings.h"
#include "server/config/flags.h"
#include "server/config/knobs.h"
#include "server/config/policy_file.h"

namespace lockd {

const char* const kVersion = LOCKD_VERSION;

namespace {

constexpr size_t kPeersMax = 9;
constexpr size_t kMetricPrefixesMax = 32;
constexpr size_t kMetricJobsMax = 500;
constexpr size_t kMetricLabelBytesMax = 128;

absl::Status Invalid(absl::string_view flag, absl::string_view wrong) {
  return absl::InvalidArgumentError(absl::StrCat(flag, ": ", wrong));
}

// An advertised address stands in for a listen address that others cannot dial.
absl::Status CompleteAdvertised(absl::string_view flag, const HostPort& listen,
                                HostPort* advertise) {
  if (!advertise->host.empty()) {
    if (!advertise->is_dialable()) {
      return Invalid(flag,
                     "cannot advertise a wildcard address or port 0; give an address that others "
                     "can connect to");
    }
    return absl::OkStatus();
  }
  if (listen.is_wildcard()) {
    return Invalid(flag, absl::StrCat("required when listening on the wildcard ", listen.ToString(),
                                      "; give the address at which others can reach this node"));
  }
  *advertise = listen;
  return absl::OkStatus();
}

absl::Status CompleteJoin(const HostPort& join, const Knobs& knobs, Config& config) {
  if (config.peers_given) {
    return Invalid(
        "--join",
        "cannot be combined with --peers: a node either joins a cluster or bootstraps a new one");
  }
  if (!knobs.IsGiven("node-id")) {
    return Invalid("--join", "needs --node-id; use the ID that lockctl member add printed");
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
  const absl::StatusOr<std::string> bytes = ReadSmallFile("policy file", path, kPolicyFileMibMax);
  if (absl::IsResourceExhausted(bytes.status())) return bytes.status();
  absl::StatusOr<Policy> policy = bytes.ok() ? ParsePolicy(path, *bytes) : bytes.status();
  if (!policy.ok()) return Invalid("--policy-override", policy.status().message());
  const uint64_t hash = LoadLittle<uint64_t>(tls::Sha256(*bytes).data()) | 1;  // never zero
  config.policy_override = state::SetPolicy{*std::move(policy), hash};
  return absl::OkStatus();
}

absl::Status CompleteHttpHosts(const std::string& typed, Config& config) {
  if (typed.find('@') != std::string::npos)
    return Invalid("--http-hosts", "write host names without a user name or password");
  for (const absl::string_view part : absl::StrSplit(typed, ',', absl::SkipWhitespace())) {
    const absl::string_view name = absl::StripAsciiWhitespace(part);
    const bool is_name = std::all_of(name.begin(), name.end(), [](unsigned char c) {
      return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
    });
    if (!is_name && name != "*") {
      return Invalid("--http-hosts",
                     absl::StrCat("\"", EscapeName(name),
                                  "\" is not a host name; write it without scheme and port, such "
                                  "as locks.example.com"));
    }
    config.http_hosts.emplace_back(name);
  }
  return absl::OkStatus();
}

// Parses the lock names or prefixes that become labels of metrics.
absl::Status ParseMetricLabels(const char* flag, const std::string& typed, size_t count_max,
                               std::vector<std::string>* labels) {
  for (const absl::string_view part : absl::StrSplit(typed, ',', absl::SkipWhitespace())) {
    const absl::string_view text = absl::StripAsciiWhitespace(part);
    absl::StatusOr<std::string> label = UnescapeName(text);
    if (!label.ok()) return Invalid(flag, label.status().message());
    if (absl::EndsWith(text, "*")) {
      return Invalid(flag,
                     absl::StrCat("\"", EscapeName(*label),
                                  "\": there are no wildcards; remove the *, or write \\x2a"));
    }
    if (label->size() > kMetricLabelBytesMax) {
      return Invalid(flag, absl::StrCat("an entry has ", label->size(), " bytes; allowed: at most ",
                                        kMetricLabelBytesMax));
    }
    labels->push_back(*std::move(label));
  }
  if (labels->size() <= count_max) return absl::OkStatus();
  return Invalid(flag, absl::StrCat(labels->size(), " entries; allowed: at most ", count_max));
}

absl::Status CompleteMetrics(const Typed& typed, Config& config) {
  absl::Status status = ParseMetricLabels("--metric-prefixes", typed.metric_prefixes,
                                          kMetricPrefixesMax, &config.metric_prefixes);
  if (!status.ok()) return status;
  return ParseMetricLabels("--metric-jobs", typed.metric_jobs, kMetricJobsMax, &config.metric_jobs);
}

absl::Status Complete(Config& config, const Typed& typed, const Knobs& knobs) {
  config.node_id = NodeId(typed.node_id);
  absl::Status status =
      CompleteAdvertised("--client-advertise", config.client_listen, &config.client_advertise);
  if (!status.ok()) return status;
  status = CompleteAdvertised("--peer-advertise", config.peer_listen, &config.peer_advertise);
  if (status.ok()) status = CompleteHttpHosts(typed.http_hosts, config);
  if (status.ok()) status = CompleteMetrics(typed, config);
  if (status.ok()) status = CompleteOverride(typed.policy_override, config);
  if (!status.ok()) return status;
  config.peers_given = !typed.peers.empty();
  config.rejoin = typed.rejoin;
  for (const absl::string_view name :
       absl::StrSplit(typed.node_identities, ',', absl::SkipWhitespace())) {
    config.node_identities.emplace_back(absl::StripAsciiWhitespace(name));
  }
  if (!typed.http_listen.host.empty()) config.http_listen = typed.http_listen;
  if (!typed.api_listen.host.empty()) config.api_listen = typed.api_listen;
  config.log_json = typed.log_format == "json";
  if (config.rejoin && typed.join.host.empty()) {
    return Invalid("--rejoin", "needs --join and --node-id; lockctl member add prints both");
  }
  if (!typed.join.host.empty()) {
    status = CompleteJoin(typed.join, knobs, config);
    if (!status.ok()) return status;
  } else if (config.peers_given) {
    absl::StatusOr<std::vector<state::Member>> parsed =
        ParsePeers(absl::StripSuffix(absl::StripAsciiWhitespace(typed.peers), ","));
    // A password can contain commas, so no entry is safe to quote.
    if (!parsed.ok() && typed.peers.find('@') != std::string::npos)
      return Invalid("--peers", "write ID=HOST:PORT,... without a user name or password");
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
          absl::StrCat("node ", id, ": other nodes cannot connect to ", address->ToString()));
    }
    peers.push_back({.node_id = NodeId(id), .peer_address = address->ToString()});
  }
  std::sort(peers.begin(), peers.end(),
            [](const auto& a, const auto& b) { return a.node_id < b.node_id; });
  for (size_t i = 1; i < peers.size(); ++i) {
    if (peers[i].node_id == peers[i - 1].node_id) {
      return absl::InvalidArgumentError(
          absl::StrCat("node ", peers[i].node_id, " is listed twice"));
    }
  }
  if (peers.size() > kPeersMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(peers.size(), " nodes; a new cluster has 1 to ", kPeersMax));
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
  if (!has_all && (!config.crl.empty() || !config.node_identities.empty())) {
    return Invalid(config.crl.empty() ? "--node-identities" : "--crl",
                   "needs TLS: add --certificate, --key and --authority");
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
    return Invalid("--peers", absl::StrCat("does not include this node, ", config.node_id,
                                           "; list all nodes of the cluster, including this one"));
  }
  return absl::OkStatus();
}

namespace {

bool IsStream(const std::string& path) {
  std::error_code ignored;
  return path == "-" || path == "/dev/stdout" || std::filesystem::is_other(path, ignored);
}

absl::Status CheckTask(const ParsedCommandLine& parsed, const Typed& typed) {
  if (parsed.restore_file && parsed.config.join) {
    return Invalid(
        "--join",
        "cannot be used with restore; list all nodes of the new cluster in the flag --peers");
  }
  if (parsed.salvage_file && IsStream(*parsed.salvage_file)) {
    return Invalid("salvage",
                   "cannot write to stdout, a pipe or a device; give the name of a file");
  }
  if (parsed.salvage_file && !typed.accepts_lost_grants) {
    return Invalid("salvage",
                   "grants that the lost nodes acknowledged may be lost, and there is no way to "
                   "tell which. First try to start a majority of the nodes, or to restore a newer "
                   "backup. If that is impossible, add --accept-lost-grants");
  }
  return absl::OkStatus();
}

void WarnOfLoopbackAddress(const Config& config, std::vector<std::string>* warnings) {
  const auto is_remote = [&config](const state::Member& peer) {
    const absl::StatusOr<HostPort> address = ParseHostPort(peer.peer_address);
    return peer.node_id != config.node_id && address.ok() && !address->is_loopback();
  };
  const bool has_remote_peer = (config.join && !config.join->is_loopback()) ||
                               std::any_of(config.peers.begin(), config.peers.end(), is_remote);
  if (!has_remote_peer || !config.client_advertise.is_loopback()) return;
  warnings->push_back(absl::StrCat(
      "this node advertises the loopback address ", config.client_advertise.ToString(),
      " to clients, but its peers are not on loopback; set --client-listen or --client-advertise "
      "to an address that other machines can reach"));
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

// Messages quote what the user has written. This turns each "me:secret@host" into "me:***@host".
std::string HidePasswords(absl::string_view message) {
  std::vector<std::string> words = absl::StrSplit(message, ' ');
  for (std::string& word : words) {
    const size_t colon = word.find(':');
    const size_t at = word.rfind('@');
    if (at != std::string::npos && colon < at)
      word = absl::StrCat(word.substr(0, colon), ":***", word.substr(at));
  }
  return absl::StrJoin(words, " ");
}

}  // namespace

ParsedCommandLine ParseCommandLine(int argc, const char* const* argv) {
  ParsedCommandLine parsed;
  CLI::App app("", "lockd");
  Typed typed{.node_id = parsed.config.node_id.value()};
  Knobs knobs(&app);
  DeclareAll(app, knobs, parsed, typed);
  const auto refuse = [&parsed](absl::string_view why) {
    parsed.exit_status = kExitUsage;
    parsed.text = absl::StrCat("lockd: ", HidePasswords(why));
  };
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    knobs.ShowVariables();
    parsed.text = app.help();
    parsed.text.pop_back();  // The caller ends the last line.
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
    parsed.certificates = std::move(typed.certificates);
    parsed.run = true;
    return parsed;
  }
  absl::Status status = knobs.Settle();
  for (const std::string& text : knobs.warnings()) parsed.warnings.push_back(HidePasswords(text));
  // The file of a node that has joined the old cluster needs no change for a restore.
  if (parsed.restore_file && !typed.peers.empty() && app.count("--peers") > 0 &&
      app.count("--join") == 0)
    typed.join = {};
  if (status.ok()) status = Complete(parsed.config, typed, knobs);
  if (status.ok()) status = CheckTask(parsed, typed);
  if (!status.ok()) {
    refuse(WithVariables(knobs.WithPlace(status.message()), knobs.Effective()));
    if (absl::IsResourceExhausted(status) && !typed.is_check) parsed.exit_status = kExitNotReady;
    return parsed;
  }
  if (knobs.IsLeftEmpty("peers") && !parsed.config.join) {
    parsed.warnings.emplace_back("peers is empty; list all initial members, or remove the setting");
  }
  WarnOfLoopbackAddress(parsed.config, &parsed.warnings);
  WarnOfDoubtfulSettings(parsed.config, typed, knobs, &parsed.warnings);
  typed.peers = FormatPeers(parsed.config.peers);
  parsed.settings = knobs.Effective();
  parsed.given_flags = knobs.GivenAsFlags();
  parsed.is_check = typed.is_check;
  parsed.run = !typed.is_check;
  if (typed.is_check) parsed.text = Describe(parsed.settings);
  return parsed;
}

}  // namespace lockd
