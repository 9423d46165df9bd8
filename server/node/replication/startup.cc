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

void FoundingSearch::Start(const raft::RecoveredLog& recovered) {
  next_ = recovered.base_index + 1;
  last_ = recovered.last_index;
  is_done_ = next_ > last_;
  if (!is_done_ && recovered.tail.front().index == next_) Look(recovered.tail);
}

void FoundingSearch::Look(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (is_done_) return;
    LOCKD_CHECK(entry.index == next_, "entry ", entry.index, " instead of ", next_);
    ++next_;
    is_done_ = next_ > last_;
    if (entry.kind != raft::EntryKind::kCommand) continue;
    // Nothing is logged before the Bootstrap or Refound: the first command is it, or there is none.
    is_done_ = true;
    absl::StatusOr<state::Batch> batch = state::DecodeBatch(entry.payload);
    if (!batch.ok() || batch->commands.empty()) return;  // apply will end the process with a reason
    if (auto* bootstrap = std::get_if<state::Bootstrap>(&batch->commands.front())) {
      found_ = std::move(*bootstrap);
    } else if (auto* refound = std::get_if<state::Refound>(&batch->commands.front())) {
      found_ = std::move(refound->bootstrap);
    }
  }
}

storage::LogRead FoundingSearch::NextRead(uint64_t id) const {
  constexpr uint64_t kEntriesMax = 64;
  constexpr size_t kBytesMax = 1024 * 1024;
  return {.id = id,
          .first = next_,
          .last = std::min(last_, next_ + (kEntriesMax - 1)),
          .bytes_max = kBytesMax};
}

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
  load_.emplace(files_, *snapshot, context_.hash_key(),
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
  options.configuration = ConfigurationOf(peers_.formation().members());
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
  // lockd-restore-drill compares this number with the one that the restore has printed.
  const bool is_backup = context_.database->cluster_id().is_zero();
  const uint64_t locks =
      is_backup ? context_.database->CountHeldLocks() : context_.database->lock_count();
  context_.outbox.Note(absl::StrCat("state after entry ", snapshot.base.index, " loaded: ", locks,
                                    " locks, ", context_.database->session_count(), " sessions"));
  if (is_backup) {
    // The snapshot is a restored backup, which must not be sent to other nodes. If the new cluster
    // has been bootstrapped since, its members are in the log.
    files_.Forget(snapshot);
    founding_search_.Start(*log_);
    ContinueSearch();
  } else if (peers_.AdoptFromState()) {
    Finish();
  }
}

void Startup::OnReadDone(const storage::LogReadDone& done) {
  founding_search_.Look(done.entries);
  ContinueSearch();
}

void Startup::ContinueSearch() {
  if (!founding_search_.is_done()) {
    context_.outbox.StartDisk(founding_search_.NextRead(log_writer_.NextOwnJobId()));
    return;
  }
  if (founding_search_.found()) peers_.formation().SetMembersOfLog(*founding_search_.found());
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
        peers_.formation().addresses().Suggest(update->member.node_id, update->member.peer_address);
      }
    }
  }
}

void Startup::Finish() {
  SuggestUncommittedAddresses();
  MakeRaft(*std::move(log_));
  log_.reset();
  peers_.FollowLog();
}

}  // namespace lockd::node
