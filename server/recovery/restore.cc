#include "server/recovery/restore.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/start.h"
#include "protocol/base/check.h"
#include "protocol/base/printed_command.h"
#include "protocol/base/text.h"
#include "protocol/tls/node_certificate.h"
#include "server/origin_file.h"
#include "server/recovery/rejoin.h"
#include "server/recovery/restored_log.h"
#include "server/recovery/snapshot_file.h"
#include "server/state/lock_database.h"

namespace lockd {
namespace {

using storage::Failure;
using storage::MakeFailure;

absl::Status CheckIsEmpty(storage::FileSystem* file_system, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = file_system->List(directory);
  if (absl::IsNotFound(names.status())) return absl::OkStatus();
  if (!names.ok()) return MakeFailure(Failure::kUnusable, names.status().message());
  if (std::all_of(names->begin(), names->end(), storage::IsOfFileSystem)) return absl::OkStatus();
  return MakeFailure(Failure::kUnusable,
                     absl::StrCat(directory,
                                  " is not empty: a restore creates a new data directory; give "
                                  "another --data-dir, or add --move-aside"));
}

// Returns a line for the report. Leaves alone a directory that is not lockd's.
absl::StatusOr<std::string> MoveOldDataAside(storage::FileSystem* file_system,
                                             const std::string& path) {
  if (!LooksLikeOurs(file_system, path)) {
    if (CheckIsEmpty(file_system, path).ok()) return "";
    return MakeFailure(
        Failure::kUnusable,
        absl::StrCat(
            "--move-aside: ", path,
            " is not a readable data directory of lockd, and was left alone; check --data-dir"));
  }
  // This fails while the node runs.
  const absl::StatusOr<storage::DataDirectory> held =
      storage::DataDirectory::Open(file_system, path, absl::StrCat("process ", getpid()));
  if (!held.ok()) return held.status();
  const absl::StatusOr<std::string> to = RenameAside(
      file_system, path, absl::FormatTime("%Y%m%dT%H%M%SZ", absl::Now(), absl::UTCTimeZone()),
      "--move-aside");
  if (!to.ok()) return to.status();
  return absl::StrCat("The old data is now in ", *to, ". Never start a node with it again.\n");
}

storage::StorageOptions MakeStorageOptions(const storage::DataDirectory& directory,
                                           const Config& config, Incarnation incarnation_draw) {
  storage::StorageOptions options;
  options.log.directory = directory.wal_path();
  options.log.node_id = config.node_id;
  options.log.cluster_name = config.cluster_name;
  options.log.incarnation_draw = incarnation_draw;
  options.log.segment_bytes = config.segment_bytes;
  options.log.tail_bytes_max = config.tail_bytes_max;
  options.snapshot_directory = directory.snapshots_path();
  return options;
}

std::string DelayAdvice(const Config& config, const state::LockDatabase& database,
                        ClusterTime delayed_until) {
  const bool delays_all = config.feature_level_max >= 7;
  if (delays_all ? delayed_until == database.time() : database.CountHeldLocks() == 0) return "";
  return absl::StrCat(
      delays_all ? "No lock can" : "These locks cannot", " be acquired for ",
      FormatDurationMs((delayed_until - database.time() + 999) / 1'000 * 1'000),
      " after the new cluster starts. That is the longest TTL in\n"
      "the backup, for which clients of the old cluster may keep working. Once you have stopped\n"
      "them all, you can end the delay in the new cluster:\n\n"
      "  lockctl unlock --now --through-token ",
      database.last_number(), "\n\n");
}

// Below level 7, a backup knows only the TTLs of its own sessions, and the new cluster may have a
// node that keeps it from delaying all names.
std::string WaitAdvice(const Config& config, const state::LockDatabase& database) {
  if (config.feature_level_max >= 7 && database.feature_level() >= 7) return "";
  return "Before that, let the longest TTL of your clients pass since the old cluster stopped: "
         "locks\nthat were granted after the backup may still be in use.\n";
}

// The owner of the parent is probably the node's user, who cannot read what root has written.
std::string OwnerAdvice(const std::string& directory) {
  struct stat parent {};
  if (geteuid() != 0 || stat((directory + "/..").c_str(), &parent) != 0 || parent.st_uid == 0)
    return "";
  const std::string owner = absl::StrCat(parent.st_uid, ":", parent.st_gid);
  return absl::StrCat("The new files belong to root. Unless the node runs as root, first run: ",
                      ForShell(std::vector<std::string>{"chown", "-R", owner, directory}), "\n");
}

std::string Report(const Config& config, const std::string& file, const LoadedSnapshot& backup,
                   ClusterId old_cluster, ClusterTime delayed_until) {
  const state::LockDatabase& database = *backup.database;
  return absl::StrCat(
      "restored ", config.data_dir, " for node ", config.node_id, " of a new cluster ",
      config.cluster_name, " from ", file, ": the state of cluster ", old_cluster, " after entry ",
      backup.id.base.index, ", ", database.CountHeldLocks(), " held locks\n",
      DelayAdvice(config, database, delayed_until), "Restore the same file for each of the nodes ",
      FormatPeers(config.peers), ", and start them all.\n", WaitAdvice(config, database));
}

// Removes `flag` and its value.
void RemoveFlag(const std::string& flag, std::vector<std::string>* words) {
  std::erase_if(*words,
                [&flag](const std::string& word) { return absl::StartsWith(word, flag + "="); });
  const auto found = std::find(words->begin(), words->end(), flag);
  if (words->end() - found >= 2) words->erase(found, found + 2);
}

// Resolves no name, because a restore may run on another machine than its node.
bool IsOnLoopback(const Config& config) {
  std::vector<HostPort> addresses = {config.client_listen, config.client_advertise,
                                     config.peer_listen, config.peer_advertise};
  if (config.api_listen) addresses.push_back(*config.api_listen);
  for (const state::Member& peer : config.peers) {
    addresses.push_back(ParseHostPort(peer.peer_address).value_or(HostPort()));
  }
  return std::ranges::all_of(addresses, &HostPort::is_loopback);
}

std::string StartAdvice(const Config& config, bool has_policy, std::vector<std::string> command) {
  const bool lacks_tls =
      (has_policy || !config.certificate.empty()) &&
      std::find(command.begin(), command.end(), "--certificate") == command.end();
  std::string note;
  if (lacks_tls) {
    const std::vector<std::string> flags = NodeTlsFlags(kNodeTlsDirectory);
    command.insert(command.end(), flags.begin(), flags.end());
    note = absl::StrCat(
        has_policy ? "\nThe backup contains a policy, which needs TLS."
                   : "\nLOCKD_CERTIFICATE does not name a node's certificate.",
        " In this command, correct the three\npaths if the node's TLS files are elsewhere.\n");
  } else if (config.certificate.empty() && config.tls == "required" && !IsOnLoopback(config)) {
    RemoveFlag("--tls", &command);
    command.insert(command.end(), {"--tls", "optional"});
    note =
        "\nWith --tls optional, anyone who reaches the node can take or revoke any lock. Unless "
        "you\n"
        "trust the network, replace that flag with --certificate, --key and --authority.\n";
  }
  if (config.peers.size() == 1) {
    absl::StrAppend(&note,
                    "\nIf the configuration file lists other nodes in `peers`, first remove them.\n"
                    "Otherwise this node grants no locks.\n");
  }
  return absl::StrCat(
      "Start this node with its service or pod, which keeps its settings. If it has neither, run "
      "as this user:\n\n  ",
      ForShell(command), "\n", note);
}

const EffectiveSetting& SettingOf(const ParsedCommandLine& restore, absl::string_view name) {
  const auto found =
      std::find_if(restore.settings.begin(), restore.settings.end(),
                   [name](const EffectiveSetting& each) { return each.name == name; });
  LOCKD_CHECK(found != restore.settings.end(), "there is no such setting");
  return *found;
}

// Clients read the same three variables, so they count only with a node's certificate. If no
// other certificate is known, this leaves no TLS flag.
void SetTlsFlags(const ParsedCommandLine& restore, std::vector<std::string>* words) {
  if (restore.config.certificate.empty()) return;
  const auto is_variable = [](const EffectiveSetting& setting) {
    return absl::StartsWith(setting.source, "LOCKD_");
  };
  const EffectiveSetting& certificate = SettingOf(restore, "certificate");
  const bool are_of_node =
      is_variable(certificate)
          ? tls::IsNodeCertificateFile(certificate.value, restore.config.node_identities)
          : certificate.source == "--certificate";
  const bool is_known = are_of_node || !certificate.in_file.empty();
  for (const char* const name : {"certificate", "key", "authority"}) {
    const EffectiveSetting& setting = SettingOf(restore, name);
    const std::string flag = absl::StrCat("--", name);
    RemoveFlag(flag, words);
    if (!is_known) continue;
    const bool takes_file = is_variable(setting) && !are_of_node && !setting.in_file.empty();
    const std::string& path = takes_file ? setting.in_file : setting.value;
    words->insert(words->end(), {flag, absl::StartsWith(path, "-") ? "./" + path : path});
  }
}

}  // namespace

std::vector<std::string> RestoredNodeCommand(const ParsedCommandLine& restore) {
  std::vector<std::string> words = restore.given_flags;
  words.insert(words.begin(), "lockd");
  const Config& config = restore.config;
  SetTlsFlags(restore, &words);
  if (SettingOf(restore, "join").source != "default") {
    // A start refuses the two together, and the restored directory knows its members.
    for (const char* const flag : {"--join", "--peers"}) RemoveFlag(flag, &words);
  }
  if (!config.peers_given) return words;
  const auto propose = [&](const std::string& port, const std::string& address) {
    const bool is_given =
        std::any_of(restore.settings.begin(), restore.settings.end(), [&](const auto& setting) {
          return setting.source != "default" &&
                 (setting.name == port + "-listen" || setting.name == port + "-advertise");
        });
    if (is_given || address.empty()) return;
    words.insert(words.end(), {absl::StrCat("--", port, "-listen"), address});
  };
  for (const state::Member& member : config.peers) {
    if (member.node_id != config.node_id) continue;
    propose("peer", member.peer_address);
    propose("client", ProposedClientAddress(member.peer_address));
  }
  return words;
}

absl::StatusOr<std::string> Restore(storage::FileSystem* file_system, const Config& config,
                                    const std::string& file, Incarnation incarnation_draw,
                                    std::vector<std::string> start_command, bool moves_data_aside) {
  std::error_code ignored;
  const bool is_stream = file == "-" || std::filesystem::is_other(file, ignored);
  absl::StatusOr<LoadedSnapshot> backup =
      is_stream ? ReadBackup(file) : LoadSnapshotFile(file_system, file);
  if (absl::IsNotFound(backup.status())) {
    return MakeFailure(Failure::kUnusable, absl::StrCat(file, ": there is no such file"));
  }
  if (!backup.ok()) return backup.status();
  const ClusterId old_cluster = backup->database->cluster_id();
  if (absl::Status status = CheckIsBackup(*backup, file); !status.ok()) return status;
  absl::StatusOr<std::string> moved = "";
  if (moves_data_aside) moved = MoveOldDataAside(file_system, config.data_dir);
  if (!moved.ok()) return moved.status();
  if (absl::Status status = CheckIsEmpty(file_system, config.data_dir); !status.ok()) return status;
  const absl::StatusOr<storage::DataDirectory> directory = storage::DataDirectory::Open(
      file_system, config.data_dir, absl::StrCat("process ", getpid()));
  if (!directory.ok()) return directory.status();

  const ClusterTime delayed_until = backup->database->PrepareRefounding();
  const storage::StorageOptions options = MakeStorageOptions(*directory, config, incarnation_draw);
  const absl::StatusOr<raft::SnapshotId> made =
      MakeRestoredLog(file_system, options, backup->id.base, *backup->database);
  if (!made.ok()) return made.status();
  const Origin origin{.founders = config.peers, .is_restored = true};
  if (absl::Status status = WriteMembersFile(file_system, config.data_dir, origin); !status.ok()) {
    return MakeFailure(Failure::kWriteFailed, status.message());
  }
  return Report(config, file, *backup, old_cluster, delayed_until) + *moved +
         OwnerAdvice(config.data_dir) +
         StartAdvice(config, backup->database->has_policy(), std::move(start_command));
}

}  // namespace lockd
