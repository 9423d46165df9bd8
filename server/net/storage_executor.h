// StorageExecutor: carries out a node's disk jobs on threads of its own.
//
//   loop ──Submit──► log threads: plan and read in order; write in parallel ──completions──► loop
//    │                   │  ▲                                                                 ▲
//    │            FileJob│  │done                                                             │
//    │                   ▼  │                                                                 │
//    └─Submit──────► file thread: zero-fills, recycles and removes segments; snapshots ───────┘
//
// There is one log thread for each write in flight, started when it is first needed. They take
// turns using the LogStore, and give it up while they write. Writes are reported in order.
//
// The file thread works in slices. The log's files come first, between any two slices of a
// snapshot: a log that has to wait for its next segment holds up commits. While the log has
// room and no snapshot job waits, a new segment is filled in small slices with rests between them,
// which commits hardly notice. When nothing else is to be done the thread destroys what the node has
// discarded.
//
// While the log threads have nothing to do, the loop may borrow the log and make a write itself.
//
// Completions reach the loop through asio::post, all that became due together in one. The first
// failed write or sync is handed to `on_failed`, and no log job completes after it: the process
// must end (a retried fsync would lie, known bug S-01).
//
// Threading: loop only, except WriteHere; callbacks run on the loop, on_failed where it failed.
#ifndef LOCKD_SERVER_NET_STORAGE_EXECUTOR_H_
#define LOCKD_SERVER_NET_STORAGE_EXECUTOR_H_

#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "consensus/storage/file_system.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/log_store.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "consensus/storage/snapshot/snapshot_store.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"
#include "server/node/types.h"

namespace lockd::net {

class StorageExecutor {
 public:
  struct Callbacks {
    std::function<void(storage::LogWriteDone)> on_write_done;
    std::function<void(storage::LogReadDone)> on_read_done;
    std::function<void(const storage::SnapshotJobDone&)> on_snapshot_job_done;
    std::function<void(const absl::Status&)> on_failed;
  };

  // `file_system` and `io` must outlive the executor.
  StorageExecutor(boost::asio::io_context* io, storage::FileSystem* file_system,
                  std::unique_ptr<storage::LogStore> store,
                  std::unique_ptr<storage::SnapshotStore> snapshots, Callbacks callbacks);
  // Stops and joins.
  ~StorageExecutor();
  StorageExecutor(const StorageExecutor&) = delete;
  StorageExecutor& operator=(const StorageExecutor&) = delete;

  void Submit(storage::LogWrite write);
  void Submit(storage::LogRead read);
  void Submit(storage::SnapshotJob job);
  void Destroy(node::Discard state);
  // Returns false if a log job is unfinished. Otherwise call WriteHere, and then ReturnLog.
  [[nodiscard]] bool BorrowLog();
  // Writes on the calling thread, without a callback. Returns nullopt on failure; the log must not
  // be returned then.
  [[nodiscard]] std::optional<storage::LogWriteDone> WriteHere(const storage::LogWrite& write);
  // Lets the log threads continue. Returns false if Stop was called meanwhile.
  bool ReturnLog() { return ReturnLog(std::nullopt); }
  // Returns for how long the file thread has been in its current slice, or 0 if it is idle.
  [[nodiscard]] int64_t FileWorkMs();
  // Finishes the jobs under way, drops the others (nobody was promised them), and joins all
  // threads. Nothing completes afterwards.
  void Stop();

 private:
  struct FileJobDone {
    storage::FileJob job;
    absl::Status status;
  };
  using WalJob = std::variant<storage::LogWrite, storage::LogRead, FileJobDone>;
  using Completion =
      std::variant<storage::LogWriteDone, storage::LogReadDone, storage::SnapshotJobDone>;

  void AddLogThread();
  void LogThread();
  [[nodiscard]] bool CanTakeLogJob() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Takes the log and its next job. Returns nullopt if the executor is stopping.
  [[nodiscard]] std::optional<WalJob> TakeLogJob();
  // Each returns the log, or false if the thread must end.
  bool Carry(const storage::LogWrite& write);
  bool Carry(const storage::LogRead& read);
  bool Carry(const FileJobDone& done);
  // Returns false if the executor is stopping and another thread has the log.
  [[nodiscard]] bool TakeLog();
  // Also reports `read` and the acknowledged writes. Returns false if the executor is stopping.
  bool ReturnLog(std::optional<storage::LogReadDone> read);
  void FileThread();
  void RunFileJob(storage::FileJob job);
  void RunSnapshotSlice(const storage::SnapshotJob& job);
  void Push(WalJob job);
  void Complete(Completion completion);
  void PostDelivery();
  void DeliverCompletions();

  // Constant after construction.
  boost::asio::io_context* const io_;
  storage::FileSystem* const file_system_;
  const Callbacks callbacks_;

  // Of whoever has set is_log_taken_, for ever once the log has failed. Otherwise under mutex_.
  std::unique_ptr<storage::LogStore> store_;

  // File thread only.
  std::unique_ptr<storage::SnapshotStore> snapshots_;

  Mutex mutex_;
  CondVar wal_wake_;
  CondVar log_returned_;
  CondVar file_wake_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_log_taken_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t log_room_bytes_ ABSL_GUARDED_BY(mutex_) = 0;  // LogStore::room_bytes()
  std::optional<LocalTime> slice_began_ ABSL_GUARDED_BY(mutex_);
  std::deque<WalJob> wal_queue_
      ABSL_GUARDED_BY(mutex_);  // bounded by the node: a few writes and reads
  std::deque<storage::FileJob> file_queue_
      ABSL_GUARDED_BY(mutex_);  // bounded by LogStore::TakeFileJob
  std::deque<storage::SnapshotJob> snapshot_queue_
      ABSL_GUARDED_BY(mutex_);  // bounded by the node: a few at once
  std::deque<node::Discard> discards_ ABSL_GUARDED_BY(mutex_);
  std::vector<Completion> completions_ ABSL_GUARDED_BY(mutex_);
  // Expires with the executor, so that a posted delivery that comes too late does nothing. Loop
  // only.
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);

  size_t unreported_writes_ = 0;  // loop only
  std::vector<std::thread> log_threads_;
  std::thread file_thread_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_STORAGE_EXECUTOR_H_
