// LogStore: the durable log of one node: entries, hard state, and whose log it is.
//
// Format, recovery table and rationale: docs/internals/storage.md. Order of use:
//
//   directory = DataDirectory::Open(...)      // the lock, first
//   opened = LogStore::Open(&file_system, {...})        // recovers
//   Raft raft(options, opened.log);
//   for each write, in order, once CanPlan(write):
//     job = store.Plan(write);                // decides on offset and bytes
//     job->Run();                             // any thread, concurrently with other jobs
//     store.Complete(std::move(job));         // in any order; after an error the process must end
//     while (auto done = store.TakeAcknowledged()) ...    // durable, in order
//     while (auto job = store.TakeFileJob()) hand it to the file thread
//   file thread, for each job:  repeat RunFileJobSlice(&file_system, &job) until it returns true or
//                               an error; then FileJobDone(job, status) on the store
//
// The accessors and Read describe the log with all planned writes. A write that does not fit begins
// the next segment, which a file job has zero-filled meanwhile; if that job is late, the write does
// its work itself (correct, slow).
//
// Threading: one thread at a time.
#ifndef LOCKD_CONSENSUS_STORAGE_LOG_STORE_H_
#define LOCKD_CONSENSUS_STORAGE_LOG_STORE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/raft/types.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/file_system.h"
#include "consensus/storage/log_index.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/recovery.h"
#include "consensus/storage/spare_segments.h"
#include "consensus/storage/wal_format.h"
#include "consensus/storage/wal_writer.h"
#include "consensus/storage/write_job.h"

namespace lockd::storage {

struct LogStoreOptions {
  std::string directory;  // of the segments (DataDirectory::wal_path()); made if missing
  // What the log must belong to; a new log is given to them.
  NodeId node_id;
  std::string cluster_name;
  // A random number other than zero; becomes the directory's incarnation if the log is new.
  Incarnation incarnation_draw;
  // Size of a segment file; a multiple of 512, at least kSegmentBytesMin. A new log fills two of
  // them with zeros, the second one in the background.
  uint64_t segment_bytes = 64 * 1024 * 1024;
  // How much of the newest entries RecoveredLog::tail holds (sum of Entry::size_bytes); all above
  // the recovered commit index are held whatever this says (see RecoveredLog::tail).
  size_t tail_bytes_max = 64 * 1024 * 1024;
  // Where a new log begins: after what a snapshot holds; default: with entry 1.
  LogBase new_log_base = {};
};

// Returns kWrongOwner if a log with `identity` belongs to another node or cluster name.
[[nodiscard]] absl::Status CheckOwner(const LogStoreOptions& options, const Identity& identity);

class LogStore;
struct OpenedLog {
  std::unique_ptr<LogStore> store;
  raft::RecoveredLog log;
  Identity identity;
  bool created = false;  // the directory held no log
  // A write that was under way at the crash was cut off (it had not been acknowledged).
  bool tail_was_torn = false;
  std::vector<std::string> notes;  // what recovery did that an operator may want to read
};

class LogStore {
 public:
  // Recovers the log in options.directory, or makes a new one. Failures: kWrongOwner (exit status
  // 11), kUnusable (12), kDamaged (14), kWriteFailed (15). `file_system` must outlive the store.
  static absl::StatusOr<OpenedLog> Open(FileSystem* file_system, const LogStoreOptions& options);
  ~LogStore() = default;
  LogStore(const LogStore&) = delete;
  LogStore& operator=(const LogStore&) = delete;

  // Returns false if `write` must wait for writes in flight: there are too many, or it or one of
  // them begins a segment.
  [[nodiscard]] bool CanPlan(const LogWrite& write) const;
  // Requires CanPlan. Does no I/O, except that the first write after a stored log in format 2 may
  // read that log, to copy it into format 3.
  std::unique_ptr<WriteJob> Plan(const LogWrite& write);
  // Takes back a job that has run. An error is final: no write is acknowledged afterwards, and
  // every later call returns it too.
  absl::Status Complete(std::unique_ptr<WriteJob> job, int64_t took_ns = 0);
  // Returns the oldest write in flight, if it is complete. Only then may it be treated as durable.
  std::optional<LogWriteDone> TakeAcknowledged();
  // Does all of the above on this thread. No write may be in flight. Durable when OK.
  absl::Status Write(const LogWrite& write);
  [[nodiscard]] size_t writes_in_flight() const { return in_flight_.size(); }
  [[nodiscard]] size_t writes_in_flight_max() const;

  // Returns false while a write in flight holds an entry up to `read.last`.
  [[nodiscard]] bool CanRead(const LogRead& read) const;
  // Requires CanRead.
  // Entries as LogRead says; the range must lie within the log (base, last]. kDamaged when the
  // bytes are not what was written.
  absl::StatusOr<std::vector<raft::Entry>> Read(const LogRead& read);

  // Background work, see spare_segments.h.
  std::optional<FileJob> TakeFileJob();
  void FileJobDone(const FileJob& job, const absl::Status& status) {
    spares_.FileJobDone(job, status);
  }

  [[nodiscard]] const LogIndex& index() const { return index_; }
  [[nodiscard]] const LogBase& base() const { return index_.base(); }
  [[nodiscard]] raft::Index last_index() const { return index_.last().index; }
  [[nodiscard]] const raft::HardState& hard_state() const { return hard_state_; }
  [[nodiscard]] const Identity& identity() const { return identity_; }
  [[nodiscard]] WalFormat format() const { return position_.format; }
  [[nodiscard]] uint64_t bytes_on_disk() const;  // all segment files
  // Returns how much of the newest segment is still free.
  [[nodiscard]] uint64_t room_bytes() const { return segments_.back().bytes - position_.offset; }

 private:
  struct InFlight {
    LogWriteDone done;
    uint64_t sequence = 0;  // of its batch, or of the next batch if it has none
    std::optional<raft::Index> first_entry = {};
    uint64_t retires_below = 0;  // once it is durable, the segments with lower lives are not needed
    bool begins_segment = false;
    bool is_complete = false;
  };

  LogStore(FileSystem* file_system, const LogStoreOptions& options, const Recovery& recovery);

  static absl::StatusOr<OpenedLog> Create(FileSystem* file_system, const LogStoreOptions& options);
  static absl::StatusOr<OpenedLog> Resume(FileSystem* file_system, const LogStoreOptions& options,
                                          Recovery recovery);
  absl::Status SealPrevious(const SegmentHead& head);
  absl::StatusOr<raft::RecoveredLog> Recovered();

  void CheckContract(const LogWrite& write) const;
  [[nodiscard]] bool BeginsSegment(const LogWrite& write) const;
  [[nodiscard]] bool is_switching() const;
  LogWrite WithShortLog(const LogWrite& write);
  std::unique_ptr<WriteJob> PlanChecked(const LogWrite& write);
  std::unique_ptr<WriteJob> TakeIdleJob();
  std::unique_ptr<WriteJob> PlanSwitch(const LogWrite& write);
  void Encode(const LogWrite& write, bool forgets_all);
  void Remember(const LogWrite& write, bool forgets_all, uint64_t offset);
  [[nodiscard]] uint64_t oldest_needed_life() const;
  void RetireSegmentsBelow(uint64_t life);
  absl::Status ReadRun(const LogIndex::Found& run, const LogRead& read,
                       std::vector<raft::Entry>* entries, size_t* bytes, bool* full);
  absl::StatusOr<File*> FileToRead(uint64_t life);
  [[nodiscard]] WalFormat FormatOf(uint64_t life) const;
  [[nodiscard]] std::string PathOf(uint64_t life) const;

  FileSystem* const file_system_;
  const LogStoreOptions options_;

  Identity identity_;
  raft::HardState hard_state_;
  LogIndex index_;
  absl::Status failed_;  // not OK: the first failed write, for ever

  WalWriter writer_;
  WalPosition position_;             // after all planned writes
  std::deque<InFlight> in_flight_;   // oldest first
  uint64_t acknowledged_count_ = 0;  // also the number of the oldest write in flight
  std::vector<std::unique_ptr<WriteJob>> idle_jobs_;  // for the newest segment
  std::vector<SegmentFile> segments_;  // in use, ascending by life; the newest is last
  SpareSegments spares_;
  bool is_disk_low_ = false;  // as of the last write

  std::unique_ptr<File> read_file_;  // kept for the next Read
  uint64_t read_life_ = 0;
};

}  // namespace lockd::storage

#endif  // LOCKD_CONSENSUS_STORAGE_LOG_STORE_H_
