#include "server/node/replication/startup.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "server/node/peers/configurations.h"
#include "server/state/command.h"

namespace lockd::node {

void Startup::Begin(raft::RecoveredLog log, const std::optional<raft::SnapshotId>& snapshot) {
  log_ = std::move(log);
  if (!snapshot) {
    founding_search_.Start(*log_);
    if (!founding_search_.is_done()) MakePlaceholderRaft();
    ContinueSearch();
    return;
  }
  LOCKD_CHECK(snapshot->base.index == log_->applied_index, "the snapshot of entry ",
              snapshot->base.index, " to load, and ", log_->applied_index, " entries applied");
  MakePlaceholderRaft();
  context_.is_loading = true;
  load_.emplace(context_.snapshots, *snapshot, context_.hash_key(),
                /*is_backup=*/context_.options.is_restored);
}

// The placeholder gets only the end of the log, starting at the commit index or the applied index,
// whichever is higher. Copying older entries would be wasted work, because Finish() discards the
// placeholder.
void Startup::MakePlaceholderRaft() {
  raft::RecoveredLog outline{.hard_state = log_->hard_state,
                             .base_index = log_->base_index,
                             .base_term = log_->base_term,
                             .base_time = log_->base_time,
                             .last_index = log_->last_index,
                             .applied_index = log_->applied_index,
                             .tail = {},
                             .configurations = log_->configurations};
  const raft::Index needed_from = std::max(outline.hard_state.commit, outline.applied_index);
  for (const raft::Entry& entry : log_->tail) {
    if (entry.index >= needed_from) outline.tail.push_back(entry);
  }
  MakeRaft(std::move(outline));
}

void Startup::MakeRaft(raft::RecoveredLog log) {
  raft::Options options = timing_.RaftOptions(context_.options);
  options.configuration = ConfigurationOf(context_.formation.members());
  context_.raft = std::make_unique<raft::Raft>(options, std::move(log));
}

void Startup::OnSnapshotJobDone(const storage::SnapshotJobDone& done) {
  if (const absl::Status status = load_->OnJobDone(done); !status.ok()) {
    const bool is_newer = absl::IsFailedPrecondition(status);
    context_.outbox.Die(is_newer ? kExitUnusableDirectory : kExitDamaged,
                        absl::StrCat("the snapshot of entry ", load_->snapshot().base.index,
                                     " cannot be loaded: ", std::string(status.message()),
                                     is_newer ? "; run a newer version of lockd" : ""));
    return;
  }
  if (load_->is_done()) UseLoadedSnapshot();
}

void Startup::UseLoadedSnapshot() {
  const raft::SnapshotId snapshot = load_->snapshot();
  context_.ReplaceDatabase(load_->Take(), snapshot.base);
  context_.is_loading = false;
  load_.reset();
  context_.outbox.Note(absl::StrCat("state after entry ", snapshot.base.index,
                                    " loaded: ", context_.database->lock_count(), " locks, ",
                                    context_.database->session_count(), " sessions"));
  if (context_.database->cluster_id().is_zero()) {
    // The snapshot is a restored backup, which must not be sent to other nodes. If the new cluster
    // has been bootstrapped since, its members are in the log.
    context_.snapshots.Forget(snapshot);
    founding_search_.Start(*log_);
    ContinueSearch();
  } else if (membership_.AdoptFromState()) {
    Finish();
  }
}

void Startup::OnReadDone(const storage::LogReadDone& done) {
  founding_search_.Look(done.entries);
  ContinueSearch();
}

void Startup::ContinueSearch() {
  if (!founding_search_.is_done()) {
    context_.outbox.StartDisk(founding_search_.NextRead(job_ids_.Next()));
    return;
  }
  if (founding_search_.found()) context_.formation.SetMembersOfLog(*founding_search_.found());
  Finish();
}

// A member's new address is tried even if its entry is not known to be committed. Otherwise nodes
// that all stopped soon after a move might never find each other, and never commit that entry.
void Startup::SuggestUncommittedAddresses() {
  for (const raft::Entry& entry : log_->tail) {
    if (entry.index <= log_->hard_state.commit || entry.kind != raft::EntryKind::kCommand ||
        entry.payload.empty()) {
      continue;
    }
    const absl::StatusOr<state::Batch> batch = state::DecodeBatch(entry.payload);
    if (!batch.ok()) return;  // Applying this entry will end the process and report the cause.
    for (const state::Command& command : batch->commands) {
      if (const auto* update = std::get_if<state::RegisterMember>(&command)) {
        context_.formation.addresses().Suggest(update->member.node_id, update->member.peer_address);
      }
    }
  }
}

void Startup::Finish() {
  SuggestUncommittedAddresses();
  MakeRaft(*std::move(log_));
  log_.reset();
  membership_.FollowLog();
}

}  // namespace lockd::node
