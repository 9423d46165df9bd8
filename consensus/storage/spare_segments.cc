#include "consensus/storage/spare_segments.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "consensus/storage/data_directory.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"

namespace lockd::storage {
namespace {

// Compaction retires the older half of the log, and the log needs as many files again before the
// next one. So the retired segments that are kept are as many as those in use, plus this margin for
// partly filled ones. Further ones are removed, as are those that do not have the normal size.
constexpr size_t kRetiredMargin = 2;
// After a failed prepare (on a full disk, for example), this many writes pass before the next try.
constexpr uint64_t kWritesUntilPrepare = 1'000;

absl::StatusOr<bool> RunPrepareSlice(FileSystem* file_system, FileJob* job, size_t bytes_max) {
  const std::string path = JoinPath(job->directory, PreparingName(job->life));
  const FileSystem::OpenMode mode =
      job->done_bytes == 0 ? FileSystem::OpenMode::kCreate : FileSystem::OpenMode::kReadWrite;
  absl::StatusOr<std::unique_ptr<File>> file = file_system->Open(path, mode);
  if (!file.ok()) return file.status();
  const uint64_t until_sync = kFileJobSliceBytes - job->done_bytes % kFileJobSliceBytes;
  const uint64_t bytes =
      std::min<uint64_t>({bytes_max, until_sync, job->segment_bytes - job->done_bytes});
  alignas(4096) static constexpr char kZeros[kFileJobSliceBytes] = {};
  const absl::string_view zeros(kZeros, bytes);
  absl::Status written = job->in_background ? (*file)->WriteAtEnd(job->done_bytes, zeros)
                                            : (*file)->Write(job->done_bytes, zeros);
  if (!written.ok()) return written;
  job->done_bytes += bytes;
  if ((job->in_background && bytes == until_sync) || job->done_bytes == job->segment_bytes) {
    if (absl::Status s = (*file)->Sync(); !s.ok()) return s;
  }
  if (job->done_bytes < job->segment_bytes) return false;
  if (!job->head.empty()) {
    if (absl::Status s = (*file)->Write(0, job->head); !s.ok()) return s;
    if (absl::Status s = (*file)->Sync(); !s.ok()) return s;
  }
  const std::string name = JoinPath(job->directory, SegmentName(job->life));
  if (absl::Status s = file_system->Rename(path, name); !s.ok()) return s;
  if (absl::Status s = file_system->SyncDirectory(job->directory); !s.ok()) return s;
  return true;
}

}  // namespace

absl::StatusOr<bool> RunFileJobSlice(FileSystem* file_system, FileJob* job, size_t bytes_max) {
  const std::string old_path = JoinPath(job->directory, SegmentName(job->old_life));
  switch (job->kind) {
    case FileJob::Kind::kPrepare: {
      absl::StatusOr<bool> done = RunPrepareSlice(file_system, job, bytes_max);
      if (!done.ok()) {
        // Free the space. If that fails too, the next startup removes the file.
        (void)file_system->Unlink(JoinPath(job->directory, PreparingName(job->life)));
      }
      return done;
    }
    case FileJob::Kind::kRecycle: {
      absl::Status renamed =
          file_system->Rename(old_path, JoinPath(job->directory, SegmentName(job->life)));
      if (!renamed.ok()) return renamed;
      break;
    }
    case FileJob::Kind::kRemove: {
      absl::Status removed = file_system->Unlink(old_path);
      if (!removed.ok()) return removed;
      break;
    }
  }
  absl::Status synced = file_system->SyncDirectory(job->directory);
  if (!synced.ok()) return synced;
  return true;
}

absl::Status RunWholeFileJob(FileSystem* file_system, FileJob job) {
  while (true) {
    absl::StatusOr<bool> done = RunFileJobSlice(file_system, &job);
    if (!done.ok()) return done.status();
    if (*done) return absl::OkStatus();
  }
}

// The job must fill 4 bytes for every 3 that the log writes, and end an eighth of a segment early.
bool IsAheadOfLog(const FileJob& job, uint64_t log_room_bytes) {
  const uint64_t left_bytes = job.segment_bytes - job.done_bytes;
  return job.kind == FileJob::Kind::kPrepare &&
         log_room_bytes > left_bytes / 4 * 3 + job.segment_bytes / 8;
}

SpareSegments::SpareSegments(std::string directory, uint64_t segment_bytes, uint64_t life_max,
                             const std::vector<SegmentFile>& unused)
    : directory_(std::move(directory)),
      segment_bytes_(segment_bytes),
      life_max_(life_max),
      retired_(unused.begin(), unused.end()) {}

std::optional<SegmentFile> SpareSegments::Take(uint64_t bytes_needed) {
  if (bytes_needed > segment_bytes_ || ready_.empty()) return std::nullopt;
  LOCKD_REACH(kSegmentRolledIntoSpare);
  const SegmentFile spare = ready_.front();
  ready_.pop_front();
  return spare;
}

FileJob SpareSegments::MakeNow(uint64_t bytes_needed) {
  FileJob job{.kind = FileJob::Kind::kPrepare,
              .directory = directory_,
              .life = ++life_max_,
              .old_life = 0,
              .segment_bytes = std::max(segment_bytes_, bytes_needed),
              .done_bytes = 0,
              .in_background = false,
              .head = {}};
  if (bytes_needed <= segment_bytes_) RecycleIfPossible(&job);
  return job;
}

void SpareSegments::RecycleIfPossible(FileJob* job) {
  const auto recycled =
      std::find_if(retired_.begin(), retired_.end(),
                   [this](const SegmentFile& s) { return s.bytes == segment_bytes_; });
  if (recycled == retired_.end()) return;
  job->kind = FileJob::Kind::kRecycle;
  job->old_life = recycled->life;
  job->segment_bytes = segment_bytes_;
  retired_.erase(recycled);
}

void SpareSegments::Begun(uint64_t life) {
  newest_life_ = life;
  while (!ready_.empty() && ready_.front().life < life) {
    retired_.push_back(ready_.front());
    ready_.pop_front();
  }
}

void SpareSegments::CountWrite() {
  if (writes_until_prepare_ > 0) --writes_until_prepare_;
}

std::optional<FileJob> SpareSegments::TakeFileJob(size_t segments_in_use) {
  FileJob job{.kind = FileJob::Kind::kPrepare,
              .directory = directory_,
              .life = 0,
              .old_life = 0,
              .segment_bytes = segment_bytes_,
              .done_bytes = 0,
              .in_background = true,
              .head = {}};
  const auto fits = [this](const SegmentFile& s) { return s.bytes == segment_bytes_; };
  if (ready_.empty() && !preparing_ && writes_until_prepare_ == 0) {
    preparing_ = true;
    job.life = ++life_max_;
    RecycleIfPossible(&job);
    return job;
  }
  auto removed = std::find_if_not(retired_.begin(), retired_.end(), fits);
  const bool are_too_many = retired_.size() > segments_in_use + kRetiredMargin;
  if (removed == retired_.end() && are_too_many) removed = retired_.begin();
  if (removed == retired_.end()) return std::nullopt;
  job.kind = FileJob::Kind::kRemove;
  job.old_life = removed->life;
  retired_.erase(removed);
  return job;
}

void SpareSegments::FileJobDone(const FileJob& job, const absl::Status& status) {
  // A file whose recycling or removal failed is left alone; the next start finds it.
  if (job.kind == FileJob::Kind::kRemove) return;
  LOCKD_CHECK(preparing_, "a job that is not out");
  preparing_ = false;
  if (!status.ok()) {
    writes_until_prepare_ = kWritesUntilPrepare;
    return;
  }
  if (job.kind == FileJob::Kind::kRecycle) LOCKD_REACH(kSegmentRecycled);
  const SegmentFile ready{.life = job.life, .bytes = job.segment_bytes};
  (job.life > newest_life_ ? ready_ : retired_).push_back(ready);
}

uint64_t SpareSegments::bytes_on_disk() const {
  uint64_t bytes = 0;
  for (const SegmentFile& segment : ready_) bytes += segment.bytes;
  for (const SegmentFile& segment : retired_) bytes += segment.bytes;
  return bytes;
}

}  // namespace lockd::storage
