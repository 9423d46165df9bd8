#include "server/ignored_settings.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "consensus/raft/configuration.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/posix_file_system.h"
#include "consensus/storage/recovery.h"
#include "consensus/storage/snapshot/snapshot_file_reader.h"
#include "server/logging/log.h"
#include "server/node/peers/configurations.h"
#include "server/node/peers/unknown_peers.h"
#include "server/origin_file.h"
#include "server/state/snapshot/snapshot_loader.h"

namespace lockd {
namespace {

struct InitialLimit {
  const char* name;
  uint64_t state::Settings::*value;

  [[nodiscard]] bool IsSetIn(const state::Settings& settings) const {
    const state::Settings defaults;
    return settings.*value != defaults.*value;
  }
  [[nodiscard]] std::string Warning(const state::Settings& settings) const {
    return absl::StrCat("--", name, " applies only to a new cluster; to change the limit, run ",
                        "lockctl settings set ", absl::StrReplaceAll(name, {{"-", "_"}}), "=",
                        settings.*value);
  }
};

constexpr InitialLimit kInitialLimits[] = {
    {"sessions-max", &state::Settings::sessions_max},
    {"locks-max", &state::Settings::locks_max},
    {"waiters-max", &state::Settings::waiters_max},
    {"locks-per-session-max", &state::Settings::locks_per_session_max},
    {"waiters-per-session-max", &state::Settings::waiters_per_session_max}};

// Updates `members` from the newest snapshot, and returns its index, or zero if there is none.
// Reads only the start of the file, because a node may be running with all the memory in use.
absl::StatusOr<raft::Index> ReadSnapshotMembers(storage::FileSystem* file_system,
                                                const std::string& data_directory,
                                                node::MemberHistory* members) {
  const std::string directory = storage::DataDirectory::SnapshotsPath(data_directory);
  std::optional<storage::SnapshotPlace> newest;
  for (const std::string& name :
       file_system->List(directory).value_or(std::vector<std::string>())) {
    newest = std::max(newest, storage::ParseSnapshotName(name));
  }
  if (!newest) return raft::Index();
  const std::string path = storage::JoinPath(directory, storage::SnapshotName(*newest));
  const auto file = file_system->Open(path, storage::FileSystem::OpenMode::kRead);
  if (!file.ok()) return file.status();
  const absl::Status unreadable = absl::DataLossError(absl::StrCat(path, " cannot be read"));
  const absl::StatusOr<storage::SnapshotOutline> outline =
      storage::ReadSnapshotOutline(file->get());
  if (!outline.ok() || outline->state != storage::SnapshotOutline::State::kReadable) {
    return unreadable;
  }
  storage::SnapshotVerifier verifier(file->get(), *outline);
  state::SnapshotLoader loader;
  for (bool is_last = false; !is_last && !loader.has_members();) {
    const absl::StatusOr<bool> slice = verifier.RunSlice();
    if (!slice.ok() || verifier.damage() || !loader.Add(verifier.last_slice()).ok()) {
      return unreadable;
    }
    is_last = *slice;
  }
  // The snapshot that a restore writes has no members.
  if (!loader.partial().members().empty()) {
    members->current = node::ConfigurationOf(loader.partial().members());
    members->last_id = loader.partial().last_node_id();
  }
  return outline->head.base.index;
}

// Returns nullopt if the log has no entry, or does not name any member yet.
absl::StatusOr<std::optional<node::MemberHistory>> ReadMemberHistory(
    storage::FileSystem* file_system, const std::string& data_directory, const Origin& origin) {
  const absl::StatusOr<std::optional<storage::Recovery>> log =
      storage::RecoverLog(file_system, storage::DataDirectory::WalPath(data_directory),
                          storage::RecoveryMode::kReadOnly);
  if (!log.ok()) return log.status();
  if (!log->has_value() || (*log)->index.last().index.is_zero()) return std::nullopt;
  node::MemberHistory members{.initial = origin.founders};
  if (!origin.joins()) {
    members.current = node::ConfigurationOf(origin.founders);
    members.last_id = origin.founders.back().node_id;
  }
  const absl::StatusOr<raft::Index> base =
      ReadSnapshotMembers(file_system, data_directory, &members);
  if (!base.ok()) return base.status();
  for (const raft::Entry& entry : (*log)->configurations) {
    if (entry.index <= *base) continue;
    const std::optional<raft::ConfigurationChange> change =
        raft::DecodeConfigurationChange(entry.payload);
    if (!change) return absl::DataLossError(absl::StrCat("entry ", entry.index, " cannot be read"));
    members.current = change->configuration;
    for (const state::Member& added : node::AddedBy(*change)) members.last_id = added.node_id;
  }
  if (members.last_id.is_zero()) return std::nullopt;
  return members;
}

void WarnOfUnknownPeers(storage::FileSystem* file_system, const Config& config,
                        const Origin& origin) {
  if (std::ranges::includes(origin.founders, config.peers, {}, &state::Member::node_id,
                            &state::Member::node_id)) {
    return;
  }
  const absl::StatusOr<std::optional<node::MemberHistory>> members =
      ReadMemberHistory(file_system, config.data_dir, origin);
  if (!members.ok()) {
    LogWarning(absl::StrCat("--peers was not compared with the cluster's members: ",
                            members.status().message()));
    return;
  }
  if (!members->has_value()) return;
  const std::string unknown = node::UnknownPeers(**members, config.peers);
  if (unknown.empty()) return;
  const std::string refusal = node::SoleVoterRefusal(config.node_id, **members, config.peers);
  LogWarning(!refusal.empty()
                 ? refusal
                 : absl::StrCat("--peers names nodes that were never members (", unknown,
                                "), and does not add them to an existing cluster; use lockctl "
                                "member add"));
}

void WarnOfLateJoin(storage::FileSystem* file_system, const Config& config, const Origin& origin) {
  if (origin.founders.size() != 1 || origin.is_restored) return;
  const std::optional<node::MemberHistory> members =
      ReadMemberHistory(file_system, config.data_dir, origin).value_or(std::nullopt);
  if (members && node::WasAlwaysAlone(*members))
    LogWarning(node::StrayRefusal(config.node_id, /*has_join_flag=*/true));
}

}  // namespace

void WarnIfFoundingAlone(const Origin& origin) {
  if (origin.founders.size() != 1 || origin.founders.front().node_id == NodeId{1}) return;
  LogWarning(absl::StrCat("node ", origin.founders.front().node_id,
                          " forms a new cluster alone; to add it to an existing cluster, start it "
                          "with --join and an empty data directory"));
}

void WarnOfIgnoredLimits(const state::Settings& configured, const state::Settings& in_force) {
  for (const InitialLimit& limit : kInitialLimits) {
    if (!limit.IsSetIn(configured) || configured.*limit.value == in_force.*limit.value) continue;
    LogWarning(absl::StrCat("the cluster's limit is ", in_force.*limit.value, ", and ",
                            limit.Warning(configured)));
  }
}

void WarnOfIgnoredSettings(const Config& config) {
  storage::PosixFileSystem file_system;
  const absl::StatusOr<Origin> origin = ReadMembersFile(&file_system, config.data_dir);
  if (absl::IsNotFound(origin.status())) WarnIfFoundingAlone(OriginOf(config));
  if (!origin.ok() && !config.join) return;
  // Only a replay of the whole log would show the limits that are in force.
  for (const InitialLimit& limit : kInitialLimits) {
    if (limit.IsSetIn(config.settings)) LogWarning(limit.Warning(config.settings));
  }
  if (origin.ok() && config.peers_given) WarnOfUnknownPeers(&file_system, config, *origin);
  if (origin.ok() && config.join) WarnOfLateJoin(&file_system, config, *origin);
}

}  // namespace lockd
