#include "server/node/snapshots/snapshot_receiver.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"
#include "server/node/snapshots/snapshot_window.h"

namespace lockd::node {

void SnapshotReceiver::OnChunk(NodeId from, raft::SnapshotChunk chunk) {
  if (IsOvertaken(chunk.snapshot)) {
    ReplyInstalled(from, chunk.snapshot);
    return;
  }
  if (stage_ == Stage::kIdle || chunk.snapshot != snapshot_) {
    // One that is whole here comes first; whoever sends the other one will ask again.
    if (stage_ > Stage::kWriting || is_resting_ || has_failed_) return;
    GiveUp();
    stage_ = Stage::kWriting;
    snapshot_ = chunk.snapshot;
  }
  from_ = from;
  if (Accepts(chunk)) {
    Write(std::move(chunk));
  } else if (writes_.empty()) {  // otherwise the end of a write is the answer
    Reply(from);
  }
}

bool SnapshotReceiver::Accepts(const raft::SnapshotChunk& chunk) const {
  return stage_ == Stage::kWriting && !chunk.bytes.empty() && chunk.offset < snapshot_.bytes &&
         chunk.offset == (writes_.empty() ? next_offset_ : writes_.back().end) &&
         writes_.size() < SnapshotWindow::kPiecesMax;
}

void SnapshotReceiver::Write(raft::SnapshotChunk chunk) {
  if (!draft_) draft_ = files_.NewDraft();
  const uint64_t end = chunk.offset + chunk.bytes.size();
  const uint64_t job = files_.Start(storage::SnapshotWrite{.id = 0,
                                                           .draft = *draft_,
                                                           .base = snapshot_.base,
                                                           .offset = chunk.offset,
                                                           .bytes = std::move(chunk.bytes)});
  writes_.push_back({job, end});
}

bool SnapshotReceiver::OnJobDone(const storage::SnapshotJobDone& done) {
  if (stage_ == Stage::kLoading && load_->job() == done.id) {
    OnRead(done);
  } else if (!writes_.empty() && writes_.front().job == done.id) {
    OnWritten(done.status);
  } else if (stage_ == Stage::kFinishing && finish_job_ == done.id) {
    OnFinished(done);
  } else {
    return false;
  }
  return true;
}

void SnapshotReceiver::OnWritten(const absl::Status& status) {
  if (!status.ok()) {
    Fail(status);
    return;
  }
  next_offset_ = writes_.front().end;
  writes_.pop_front();
  Reply(from_);
  if (next_offset_ < snapshot_.bytes) return;
  stage_ = Stage::kFinishing;
  finish_job_ =
      files_.Start(storage::SnapshotFinish{.id = 0, .draft = *draft_, .snapshot = snapshot_});
}

void SnapshotReceiver::OnFinished(const storage::SnapshotJobDone& done) {
  // AlreadyExists: this node has one of its own of this very entry, which says the same.
  if (!done.status.ok() && !absl::IsAlreadyExists(done.status)) {
    Fail(done.status);
    return;
  }
  draft_.reset();
  files_.OnFinished(done.kept, *context_.raft);
  const auto file = std::find_if(done.kept.begin(), done.kept.end(),
                                 [&](const auto& kept) { return kept.base == snapshot_.base; });
  if (file == done.kept.end()) {
    Fail(absl::DataLossError("its file is not among the retained snapshots"));
    return;
  }
  stage_ = Stage::kLoading;
  load_.emplace(files_, *file, context_.hash_key());
}

void SnapshotReceiver::OnRead(const storage::SnapshotJobDone& done) {
  if (absl::Status status = load_->OnJobDone(done); !status.ok()) {
    files_.Forget(load_->snapshot());  // it is of no use to others either
    Fail(status);
  } else if (load_->is_done()) {
    stage_ = Stage::kLoaded;
  }
}

void SnapshotReceiver::OnTime(LocalTime now) {
  if (std::exchange(has_failed_, false)) rests_until_ = now + kRestMs * kNanosPerMilli;
  is_resting_ = rests_until_.has_value() && now < *rests_until_;
  // A finish under way decides first what is on disk.
  if (stage_ == Stage::kIdle || stage_ == Stage::kFinishing || !IsOvertaken(snapshot_)) return;
  GiveUp();
  ReplyInstalled(context_.raft->leader_id(), snapshot_);
}

std::unique_ptr<state::LockDatabase> SnapshotReceiver::TakeLoaded() {
  std::unique_ptr<state::LockDatabase> database = load_->Take();
  load_.reset();
  stage_ = Stage::kIdle;
  ++files_.received;
  LOCKD_REACH(kSnapshotInstalled);
  ReplyInstalled(context_.raft->leader_id(), snapshot_);
  return database;
}

void SnapshotReceiver::Fail(const absl::Status& status) {
  context_.outbox.Warn(absl::StrCat("the snapshot of entry ", snapshot_.base.index, " from node ",
                                    from_, " cannot be used: ", std::string(status.message())));
  has_failed_ = true;
  GiveUp();
}

void SnapshotReceiver::GiveUp() {
  if (draft_) files_.Start(storage::SnapshotAbandon{.id = 0, .draft = *draft_});
  draft_.reset();
  if (load_) context_.outbox.Discard(load_->TakeUnfinished());
  load_.reset();
  stage_ = Stage::kIdle;
  next_offset_ = 0;
  writes_.clear();
}

void SnapshotReceiver::Reply(NodeId to) {
  context_.raft->ReplySnapshotChunk(
      to, {.snapshot = snapshot_, .next_offset = next_offset_, .installed = false});
}

void SnapshotReceiver::ReplyInstalled(NodeId to, const raft::SnapshotId& snapshot) {
  context_.raft->ReplySnapshotChunk(
      to, {.snapshot = snapshot, .next_offset = snapshot.bytes, .installed = true});
}

bool SnapshotReceiver::IsOvertaken(const raft::SnapshotId& snapshot) const {
  return snapshot.base.index <= context_.raft->commit_index();
}

}  // namespace lockd::node
