#include "server/net/storage_executor.h"

#include <boost/asio/post.hpp>
#include <chrono>
#include <system_error>

#include "protocol/base/local_clock.h"
#include "protocol/base/time.h"

namespace lockd::net {

StorageExecutor::StorageExecutor(boost::asio::io_context* io, storage::FileSystem* file_system,
                                 std::unique_ptr<storage::LogStore> store,
                                 std::unique_ptr<storage::SnapshotStore> snapshots,
                                 Callbacks callbacks)
    : io_(io),
      file_system_(file_system),
      callbacks_(std::move(callbacks)),
      store_(std::move(store)),
      snapshots_(std::move(snapshots)) {
  log_threads_.emplace_back([this] { LogThread(); });
  file_thread_ = std::thread([this] { FileThread(); });
}

StorageExecutor::~StorageExecutor() {
  Stop();
}

void StorageExecutor::Submit(storage::LogWrite write) {
  if (++unreported_writes_ > log_threads_.size()) AddLogThread();
  Push(std::move(write));
}

void StorageExecutor::Submit(storage::LogRead read) {
  Push(read);
}

void StorageExecutor::Submit(storage::SnapshotJob job) {
  MutexLock lock(&mutex_);
  snapshot_queue_.push_back(std::move(job));
  file_wake_.NotifyOne();
}

void StorageExecutor::Destroy(node::Discard state) {
  MutexLock lock(&mutex_);
  discards_.push_back(std::move(state));
  file_wake_.NotifyOne();
}

int64_t StorageExecutor::FileWorkMs() {
  const MutexLock lock(&mutex_);
  return slice_began_ ? (LocalClock::Now() - *slice_began_) / kNanosPerMilli : 0;
}

void StorageExecutor::Stop() {
  *is_alive_ = false;
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    wal_wake_.NotifyAll();
    log_returned_.NotifyAll();
    file_wake_.NotifyAll();
  }
  for (std::thread& thread : log_threads_) thread.join();
  log_threads_.clear();
  if (file_thread_.joinable()) file_thread_.join();
}

void StorageExecutor::Push(WalJob job) {
  {
    const MutexLock lock(&mutex_);
    wal_queue_.push_back(std::move(job));
  }
  wal_wake_.NotifyOne();  // after the unlock, or the thread wakes up only to wait for it
}

void StorageExecutor::AddLogThread() {
  if (!*is_alive_ || log_threads_.size() == storage::kWritesInFlightMax) return;
  try {
    log_threads_.emplace_back([this] { LogThread(); });
  } catch (const std::system_error&) {
    return;  // The process may have no more threads. The write waits for an existing one.
  }
}

void StorageExecutor::LogThread() {
  while (const std::optional<WalJob> job = TakeLogJob()) {
    if (!std::visit([this](const auto& each) { return Carry(each); }, *job)) return;
  }
}

bool StorageExecutor::CanTakeLogJob() const {
  if (wal_queue_.empty() || is_log_taken_) return false;
  const WalJob& next = wal_queue_.front();
  if (const auto* write = std::get_if<storage::LogWrite>(&next)) return store_->CanPlan(*write);
  if (const auto* read = std::get_if<storage::LogRead>(&next)) return store_->CanRead(*read);
  return true;
}

std::optional<StorageExecutor::WalJob> StorageExecutor::TakeLogJob() {
  const MutexLock lock(&mutex_);
  while (!stopping_ && !CanTakeLogJob()) wal_wake_.Wait(&mutex_);
  if (stopping_) return std::nullopt;
  is_log_taken_ = true;
  std::optional<WalJob> job = std::move(wal_queue_.front());
  wal_queue_.pop_front();
  return job;
}

bool StorageExecutor::Carry(const storage::LogWrite& write) {
  const LocalTime begin = LocalClock::Now();
  std::unique_ptr<storage::WriteJob> job = store_->Plan(write);
  ReturnLog();
  job->Run();
  const int64_t took_ns = LocalClock::Now() - begin;
  if (!TakeLog()) return false;
  const absl::Status status = store_->Complete(std::move(job), took_ns);
  if (status.ok()) return ReturnLog();
  callbacks_.on_failed(status);
  return false;
}

bool StorageExecutor::Carry(const storage::LogRead& read) {
  absl::StatusOr<std::vector<raft::Entry>> entries = store_->Read(read);
  if (entries.ok()) return ReturnLog(storage::LogReadDone{read.id, *std::move(entries)});
  callbacks_.on_failed(entries.status());
  return false;
}

bool StorageExecutor::Carry(const FileJobDone& done) {
  store_->FileJobDone(done.job, done.status);
  return ReturnLog();
}

bool StorageExecutor::TakeLog() {
  const MutexLock lock(&mutex_);
  while (is_log_taken_ && !stopping_) log_returned_.Wait(&mutex_);
  return !std::exchange(is_log_taken_, true);
}

// One critical section keeps the completions in order, and lets the loop find the log free.
bool StorageExecutor::ReturnLog(std::optional<storage::LogReadDone> read) {
  bool needs_delivery = false;
  {
    const MutexLock lock(&mutex_);
    is_log_taken_ = false;
    if (stopping_) return false;
    const bool has_delivery = !completions_.empty();
    if (read) completions_.emplace_back(*std::move(read));
    while (const auto done = store_->TakeAcknowledged()) completions_.emplace_back(*done);
    needs_delivery = !has_delivery && !completions_.empty();
    log_room_bytes_ = store_->room_bytes();
    while (std::optional<storage::FileJob> file_job = store_->TakeFileJob()) {
      file_queue_.push_back(*std::move(file_job));
      file_wake_.NotifyOne();
    }
    log_returned_.NotifyOne();
    if (CanTakeLogJob()) wal_wake_.NotifyOne();
  }
  if (needs_delivery) PostDelivery();
  return true;
}

bool StorageExecutor::BorrowLog() {
  if (unreported_writes_ > 0) return false;
  const MutexLock lock(&mutex_);
  return !stopping_ && wal_queue_.empty() && !std::exchange(is_log_taken_, true);
}

std::optional<storage::LogWriteDone> StorageExecutor::WriteHere(const storage::LogWrite& write) {
  const LocalTime begin = LocalClock::Now();
  const absl::Status status = store_->Write(write);
  if (status.ok()) return storage::LogWriteDone{write.id, LocalClock::Now() - begin};
  callbacks_.on_failed(status);
  return std::nullopt;
}

void StorageExecutor::FileThread() {
  while (true) {
    std::optional<storage::FileJob> file_job;
    const storage::SnapshotJob* snapshot_job = nullptr;
    std::optional<node::Discard> discard;
    {
      MutexLock lock(&mutex_);
      slice_began_.reset();
      while (file_queue_.empty() && snapshot_queue_.empty() && discards_.empty() && !stopping_) {
        file_wake_.Wait(&mutex_);
      }
      if (stopping_) return;
      if (!file_queue_.empty()) {
        file_job = std::move(file_queue_.front());
        file_queue_.pop_front();
      } else if (!snapshot_queue_.empty()) {
        // Stays there until it is done; what is pushed behind it does not move it.
        snapshot_job = &snapshot_queue_.front();
        slice_began_ = LocalClock::Now();
      } else {
        discard = std::move(discards_.front());
        discards_.pop_front();
      }
    }
    if (file_job) RunFileJob(*std::move(file_job));
    if (snapshot_job != nullptr) RunSnapshotSlice(*snapshot_job);
  }
}

void StorageExecutor::RunSnapshotSlice(const storage::SnapshotJob& job) {
  std::optional<storage::SnapshotJobDone> done = snapshots_->RunSlice(job);
  if (!done) return;
  {
    MutexLock lock(&mutex_);
    snapshot_queue_.pop_front();
  }
  Complete(*std::move(done));
}

void StorageExecutor::RunFileJob(storage::FileJob job) {
  absl::StatusOr<bool> done = false;
  std::chrono::nanoseconds took{0};
  while (done.ok() && !*done) {
    size_t bytes_max = storage::kFileJobSliceBytes;
    LocalTime began;
    {
      MutexLock lock(&mutex_);
      if (!stopping_ && snapshot_queue_.empty() && storage::IsAheadOfLog(job, log_room_bytes_)) {
        bytes_max = storage::kGentleSliceBytes;
        slice_began_.reset();
        // The log has the disk to itself for two thirds of the time.
        file_wake_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + 2 * took);
      }
      if (stopping_) return;  // a half-made file is made anew at the next start
      slice_began_ = began = LocalClock::Now();
    }
    done = storage::RunFileJobSlice(file_system_, &job, bytes_max);
    took = std::chrono::nanoseconds(LocalClock::Now() - began);
  }
  Push(FileJobDone{std::move(job), done.status()});
}

void StorageExecutor::Complete(Completion completion) {
  {
    MutexLock lock(&mutex_);
    completions_.push_back(std::move(completion));
    if (completions_.size() > 1) return;  // a delivery is on its way
  }
  PostDelivery();
}

void StorageExecutor::PostDelivery() {
  boost::asio::post(*io_, [this, is_alive = is_alive_] {
    if (*is_alive) DeliverCompletions();
  });
}

void StorageExecutor::DeliverCompletions() {
  std::vector<Completion> completions;
  {
    MutexLock lock(&mutex_);
    completions.swap(completions_);
  }
  for (Completion& completion : completions) {
    if (auto* write = std::get_if<storage::LogWriteDone>(&completion)) {
      --unreported_writes_;
      callbacks_.on_write_done(*write);
    } else if (auto* read = std::get_if<storage::LogReadDone>(&completion)) {
      callbacks_.on_read_done(std::move(*read));
    } else {
      callbacks_.on_snapshot_job_done(std::get<storage::SnapshotJobDone>(completion));
    }
  }
}

}  // namespace lockd::net
