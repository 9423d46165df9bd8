// SpareSegments: manages the segment files that hold no part of the log. These are preallocated
// future segments and retired segments. A retired segment is renamed for reuse, so a log of steady
// size fills no new files. It is removed only if the log has shrunk.
//
// This class only makes decisions. The I/O is slow and must not delay writes, so the file thread
// runs it as file jobs, in slices (RunFileJobSlice). If a write to the log finds no spare segment,
// it creates one itself (RunWholeFileJob).
//
// Threading: pure value, except the two functions that run jobs (any thread).
#ifndef LOCKD_CONSENSUS_STORAGE_SPARE_SEGMENTS_H_
#define LOCKD_CONSENSUS_STORAGE_SPARE_SEGMENTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/storage/file_system.h"
#include "consensus/storage/recovery.h"

namespace lockd::storage {

// Owns all its data, so it can be passed to another thread.
struct FileJob {
  enum class Kind : uint8_t {
    kPrepare,  // make a zero-filled file and give it the name of a segment
    kRecycle,  // rename a segment that is no longer needed
    kRemove,   // unlink a segment that is no longer needed
  };
  Kind kind = Kind::kPrepare;
  std::string directory = {};
  uint64_t life = 0;           // kPrepare, kRecycle: the life (number) of the future segment
  uint64_t old_life = 0;       // kRecycle, kRemove: the life of the retired segment
  uint64_t segment_bytes = 0;  // kPrepare
  uint64_t done_bytes = 0;     // kPrepare: zero-filled so far
  // For kPrepare. If true, the file is synced after every kFileJobSliceBytes, so that a log write
  // never waits behind a long device queue. It is false if a write waits for this file, because one
  // final sync is faster.
  bool in_background = true;
  std::string head = {};  // kPrepare, first segment of a log: written before the rename
};

inline constexpr size_t kFileJobSliceBytes = 256 * 1024;
// The log's next sync also flushes a slice. One of this size delays it by little.
inline constexpr size_t kGentleSliceBytes = 32 * 1024;

// Runs one slice of the job. A slice of kPrepare zero-fills at most `bytes_max`; the other kinds
// need only one slice. Returns true if the job is complete, false if more slices remain, or the I/O
// error.
absl::StatusOr<bool> RunFileJobSlice(FileSystem* file_system, FileJob* job,
                                     size_t bytes_max = kFileJobSliceBytes);
absl::Status RunWholeFileJob(FileSystem* file_system, FileJob job);
// Returns true if `job` fills a file and can afford gentle slices with rests between them, given
// that the log has `log_room_bytes` left in its newest segment.
[[nodiscard]] bool IsAheadOfLog(const FileJob& job, uint64_t log_room_bytes);

class SpareSegments {
 public:
  // A segment's life is the number in its file name. `life_max` is the highest life of any file in
  // the directory; new segments get higher ones. `unused` lists the files in which recovery found
  // no needed data.
  SpareSegments(std::string directory, uint64_t segment_bytes, uint64_t life_max,
                const std::vector<SegmentFile>& unused);

  // Removes and returns the next spare segment, or nullopt if no segment with room for
  // `bytes_needed` is ready.
  std::optional<SegmentFile> Take(uint64_t bytes_needed);
  // Returns a job that creates a segment with room for `bytes_needed`, for the caller to run
  // immediately. The job recycles a retired segment if one fits. Otherwise it fills a file of the
  // normal size, but at least `bytes_needed`.
  FileJob MakeNow(uint64_t bytes_needed);
  // Records that the log has started the segment `life`. Lives must increase along the log, so
  // spares with a lower life are retired. Such spares exist if MakeNow() has created a segment
  // after them.
  void Begun(uint64_t life);
  // Records that the log no longer needs this segment.
  void Retire(const SegmentFile& segment) { retired_.push_back(segment); }
  // Counts one written batch. After a failed job, preparation pauses for a number of batches.
  void CountWrite();

  // Returns the next background job, if any. At most one kPrepare or kRecycle job runs at a time.
  // The log currently consists of `segments_in_use` files.
  std::optional<FileJob> TakeFileJob(size_t segments_in_use);
  // Records the result of a job. A failure is harmless: preparation is retried later, at the latest
  // by the log write that needs the segment.
  void FileJobDone(const FileJob& job, const absl::Status& status);

  [[nodiscard]] uint64_t bytes_on_disk() const;

 private:
  // Turns `job` into one that recycles a retired segment of the normal size, if there is one.
  void RecycleIfPossible(FileJob* job);

  const std::string directory_;
  const uint64_t segment_bytes_;
  uint64_t life_max_;
  uint64_t newest_life_ = 0;           // of the newest segment in the log
  std::deque<SegmentFile> ready_;      // ascending by life, all above newest_life_
  std::deque<SegmentFile> retired_;    // to be recycled or removed
  bool preparing_ = false;             // a kPrepare or kRecycle job is running
  uint64_t writes_until_prepare_ = 0;  // counts down after a failed job
};

}  // namespace lockd::storage

#endif  // LOCKD_CONSENSUS_STORAGE_SPARE_SEGMENTS_H_
