#include "server/start_checks.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/directory_access.h"
#include "consensus/storage/log_store.h"
#include "consensus/storage/posix_file_system.h"
#include "protocol/base/printed_command.h"
#include "server/logging/audit_log.h"
#include "server/logging/log.h"
#include "server/net/listener.h"
#include "server/origin_file.h"
#include "server/recovery/rejoin.h"

namespace lockd {
namespace {

struct ListenFlag {
  const char* name;
  HostPort address;
};

std::vector<ListenFlag> ListenFlags(const Config& config) {
  std::vector<ListenFlag> flags = {{"--client-listen", config.client_listen},
                                   {"--peer-listen", config.peer_listen}};
  if (config.http_listen) flags.push_back({"--http-listen", *config.http_listen});
  if (config.api_listen) flags.push_back({"--api-listen", *config.api_listen});
  return flags;
}

absl::Status ProbePorts(const Config& config, net::Listener::Mode mode) {
  boost::asio::io_context io(1);
  for (const ListenFlag& flag : ListenFlags(config)) {
    const absl::Status status = net::Listener(&io).Open(flag.address, mode);
    if (!status.ok()) return {status.code(), absl::StrCat(flag.name, ": ", status.message())};
  }
  return absl::OkStatus();
}

bool IsDirectoryHeld(const std::string& data_directory) {
  const int file = open(storage::JoinPath(data_directory, "lock").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  const bool is_held = flock(file, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  close(file);
  return is_held;
}

// Returns an absolute path without links, dots or a final slash. The path need not exist.
std::filesystem::path FullPath(const std::string& path) {
  std::error_code ignored;
  const std::filesystem::path full =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  return full.has_filename() ? full : full.parent_path();
}

absl::Status CheckCanCreate(const std::string& data_directory) {
  const std::string parent = FullPath(data_directory).parent_path().string();
  if (eaccess(parent.c_str(), W_OK | X_OK) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("data directory ", data_directory, " cannot be created: ", parent, ": ",
                   std::strerror(errno), "; its parent must exist and be writable"));
}

// Also checks the files, because a start or restore as root leaves some that only root can open.
absl::Status CheckCanWrite(storage::FileSystem* file_system, const std::string& data_directory) {
  std::vector<std::string> paths = {data_directory, storage::JoinPath(data_directory, "lock"),
                                    storage::JoinPath(data_directory, "members")};
  for (const std::string& directory : {storage::DataDirectory::WalPath(data_directory),
                                       storage::DataDirectory::SnapshotsPath(data_directory)}) {
    paths.push_back(directory);
    const absl::StatusOr<std::vector<std::string>> names = file_system->List(directory);
    if (!names.ok()) continue;
    for (const std::string& name : *names) {
      if (!storage::IsOfFileSystem(name)) paths.push_back(storage::JoinPath(directory, name));
    }
  }
  for (const std::string& path : paths) {
    if (eaccess(path.c_str(), R_OK | W_OK) == 0 || errno == ENOENT) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", data_directory, " cannot be written: ", path, ": ",
                     std::strerror(errno), "; check owner and permissions"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckPortsDiffer(const Config& config) {
  const std::vector<ListenFlag> flags = ListenFlags(config);
  for (size_t i = 0; i < flags.size(); ++i) {
    for (size_t k = i + 1; k < flags.size(); ++k) {
      const absl::StatusOr<bool> overlap =
          net::Listener::Overlap(flags[i].address, flags[k].address);
      if (!overlap.ok()) return overlap.status();
      if (!*overlap) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(flags[i].name, " ", flags[i].address.ToString(), " and ", flags[k].name, " ",
                       flags[k].address.ToString(), " use the same port; give each its own port"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckPorts(const Config& config) {
  absl::Status status = CheckPortsDiffer(config);
  if (status.ok()) status = ProbePorts(config, net::Listener::Mode::kProbePort);
  if (!absl::IsUnavailable(status) || !IsDirectoryHeld(config.data_dir)) return status;
  status = ProbePorts(config, net::Listener::Mode::kProbeAddress);
  if (status.ok()) {
    LogWarning(absl::StrCat("a node is running in ", config.data_dir,
                            ", so ports that are in use are assumed to be its own"));
  }
  return status;
}

absl::StatusOr<std::string> FindNetworkSetting(const Config& config) {
  for (const ListenFlag& flag : ListenFlags(config)) {
    // This port guards its own pages, so that health checks and metrics stay open.
    if (flag.name == absl::string_view("--http-listen")) continue;
    const absl::StatusOr<bool> is_loopback = net::Listener::IsLoopback(flag.address);
    if (!is_loopback.ok()) return is_loopback.status();
    if (!*is_loopback) return absl::StrCat(flag.name, " ", flag.address.ToString());
  }
  // A proxy leads from an advertised address to loopback. Its name may resolve only elsewhere.
  const auto is_proxy = [](const HostPort& advertised, const HostPort& listen) {
    return advertised.host != listen.host && !advertised.is_loopback();
  };
  if (is_proxy(config.client_advertise, config.client_listen))
    return "--client-advertise " + config.client_advertise.ToString();
  if (is_proxy(config.peer_advertise, config.peer_listen))
    return "--peer-advertise " + config.peer_advertise.ToString();
  return std::string();
}

absl::Status CheckIsSafeOnNetwork(const Config& config, const std::string& setting) {
  if (config.certificate.empty() && config.tls == "required") {
    return absl::InvalidArgumentError(absl::StrCat(
        setting,
        " is not on loopback, and without TLS anyone who reaches it can take or revoke any lock. "
        "Set --certificate, --key and --authority (see lockd certificates --help). Or, on a "
        "trusted network, add the line `tls = optional`, or the flag `--tls optional`"));
  }
  storage::PosixFileSystem file_system;
  if (config.peers_given || config.join ||
      !absl::IsNotFound(ReadMembersFile(&file_system, config.data_dir).status()) ||
      !OwnerOf(&file_system, config.data_dir).node_id.is_zero()) {
    return absl::OkStatus();
  }
  const std::string self = FormatPeers(config.peers);
  return absl::InvalidArgumentError(absl::StrCat(
      "data directory ", config.data_dir, " is empty and ", setting,
      " is not on loopback, so this node needs --peers or --join. If it is a new member or has "
      "lost its data, follow docs/operations/members.md, because a second cluster would grant the "
      "same locks. For a new cluster, list all its nodes. If this is the only one, add the line "
      "`peers = ",
      self, "`, or the flag `--peers ", ForShellInLog({self}), "`"));
}

absl::Status CheckDataDirectory(const Config& config) {
  storage::PosixFileSystem file_system;
  const std::string& path = config.data_dir;
  if (config.rejoin) {
    const absl::Status movable =
        CheckMoveAside(&file_system, path, config.node_id, config.cluster_name);
    return movable.ok() ? CheckCanCreate(path) : movable;
  }
  const absl::StatusOr<bool> is_directory = file_system.IsDirectory(path);
  if (absl::IsNotFound(is_directory.status())) return CheckCanCreate(path);
  if (!is_directory.ok() || !*is_directory) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", path, " is not usable: ",
                     is_directory.ok() ? "it is not a directory" : is_directory.status().message(),
                     "; check --data-dir"));
  }
  absl::Status status = CheckCanWrite(&file_system, path);
  if (status.ok() && !config.allows_open_data_dir) status = storage::CheckAccess(path);
  if (!status.ok()) return status;
  const storage::Identity owner = OwnerOf(&file_system, path);
  if (owner.node_id.is_zero()) return absl::OkStatus();
  storage::LogStoreOptions log;
  log.directory = storage::DataDirectory::WalPath(path);
  log.node_id = config.node_id;
  log.cluster_name = config.cluster_name;
  return storage::CheckOwner(log, owner);
}

void WarnIfVolumeIsSmall(const Config& config) {
  storage::PosixFileSystem file_system;
  absl::StatusOr<uint64_t> room = file_system.FreeBytes(config.data_dir);
  if (!room.ok()) room = file_system.FreeBytes(FullPath(config.data_dir).parent_path().string());
  if (!room.ok()) return;
  const std::string wal = storage::DataDirectory::WalPath(config.data_dir);
  for (const std::string& name : file_system.List(wal).value_or(std::vector<std::string>())) {
    std::error_code error;
    const uint64_t bytes = std::filesystem::file_size(storage::JoinPath(wal, name), error);
    if (!error) *room += bytes;
  }
  const uint64_t needed =
      3 * config.snapshot_log_bytes + 2 * config.segment_bytes + config.disk_reserve_bytes;
  if (needed <= *room) return;
  // The example leaves half of the room for snapshots.
  const uint64_t divisor = 2 * needed / std::max<uint64_t>(*room, 1) + 1;
  const auto scaled = [divisor](uint64_t bytes) {
    return absl::StrCat(std::max<uint64_t>((bytes / divisor) >> 20, 1), "MiB");
  };
  LogWarning(absl::StrCat("the volume of ", config.data_dir, " has room for ", *room >> 20,
                          " MiB, but the log and the reserve can take ", needed >> 20,
                          " MiB, and acquires are then refused; use a larger volume, or lower "
                          "settings such as --snapshot-log-bytes ",
                          scaled(config.snapshot_log_bytes), " --segment-bytes ",
                          scaled(config.segment_bytes), " --disk-reserve ",
                          scaled(config.disk_reserve_bytes)));
}

absl::Status CheckAuditFile(const Config& config) {
  if (config.audit.empty()) return absl::OkStatus();
  const bool is_in_new_directory =
      access(config.data_dir.c_str(), F_OK) != 0 &&
      FullPath(config.audit).parent_path() == FullPath(config.data_dir);
  return is_in_new_directory ? absl::OkStatus() : AuditLog::Check(config.audit);
}

}  // namespace lockd
