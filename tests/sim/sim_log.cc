#include "tests/sim/sim_log.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/base/check.h"

namespace lockd::sim {

SimLog::SimLog(Scheduler* scheduler, FaultBook* faults, Random* random, DiskTiming* timing,
               Listeners listeners)
    : scheduler_(scheduler),
      faults_(faults),
      random_(random),
      timing_(timing),
      listeners_(std::move(listeners)) {}

void SimLog::Open(storage::MemFileSystem* disk, std::unique_ptr<storage::LogStore> store) {
  disk_ = disk;
  store_ = std::move(store);
  StartFileJobs();
}

void SimLog::Close() {
  ++life_;
  window_.clear();
  queue_.clear();
  store_.reset();
  armed_.clear();
  read_event_ = 0;
  busy_until_ = 0;
  has_error_ = false;
}

void SimLog::Heal() {
  armed_.clear();
  busy_until_ = 0;
  for (Write& write : window_) {
    if (write.stage != Stage::kComplete) ScheduleWrite(write, DrawEnd());
  }
  if (read_event_ != 0) ScheduleRead();
}

void SimLog::Submit(node::DiskJob job) {
  queue_.push_back(std::move(job));
  Dispatch();
}

void SimLog::Dispatch() {
  while (!queue_.empty() && read_event_ == 0) {
    if (const auto* read = std::get_if<storage::LogRead>(&queue_.front())) {
      if (store_->CanRead(*read)) ScheduleRead();
      return;
    }
    auto& write = std::get<storage::LogWrite>(queue_.front());
    if (!store_->CanPlan(write)) return;
    Plan(std::move(write));
    queue_.pop_front();
  }
}

Time SimLog::DrawEnd() {
  const Time end = timing_->DrawEnd(random_, scheduler_->now(), busy_until_);
  busy_until_ = std::max(busy_until_, end);
  return end;
}

// ---- Writes

// A sync makes all earlier writes to its file durable. A gap therefore needs a write whose thread
// is late, and has not even passed its bytes to the kernel.
void SimLog::Plan(storage::LogWrite write) {
  listeners_.on_planned(write);
  std::unique_ptr<storage::WriteJob> job = store_->Plan(write);
  window_.push_back({.write = std::move(write),
                     .job = std::move(job),
                     .began = scheduler_->now(),
                     .is_held_back = faults_->Chooses(Fault::kWriteOvertaken)});
  Write& planned = window_.back();
  Time end = DrawEnd();
  if (planned.is_held_back) end += 2 * timing_->Draw(random_);
  ScheduleWrite(planned, end);
  const bool is_late = !armed_.empty() || (planned.is_held_back && random_->Chance(1, 2));
  if (!is_late) Start(planned);
  if (armed_.empty() || window_.size() < 2) return;
  scheduler_->After(0, [this, life = life_] {
    if (life == life_) InjectInWindow();
  });
}

void SimLog::Start(Write& write) {
  if (write.stage != Stage::kPlanned) return;
  write.stage = Stage::kStarted;
  write.job->Start();
  NoteError(write.job->status());
}

void SimLog::Run(Write& write) {
  if (write.stage >= Stage::kRun) return;
  write.stage = Stage::kRun;
  write.job->Run();
  NoteError(write.job->status());
}

void SimLog::NoteError(const absl::Status& status) {
  if (status.ok() || !disk_->power_is_on() || std::exchange(has_error_, true)) return;
  listeners_.on_error(std::string(status.message()));
}

// The disk continues while the process is paused. Only the delivery of the result waits.
void SimLog::ScheduleWrite(Write& write, Time at) {
  write.event = ++last_event_;
  scheduler_->At(at, [this, event = write.event] { FinishWrite(event); });
}

void SimLog::FinishWrite(uint64_t event) {
  const auto write = std::find_if(window_.begin(), window_.end(),
                                  [event](const Write& each) { return each.event == event; });
  if (write == window_.end()) return;
  if (write->stage < Stage::kRun) {
    if (armed_.contains(Fault::kCrashInWrite) || armed_.contains(Fault::kCrashAfterGap)) {
      CrashIn(*write);
      return;
    }
    Run(*write);
    // Other writes may complete before the failed one is reported.
    if (!write->job->status().ok()) {
      ScheduleWrite(*write, DrawEnd());
      return;
    }
  }
  const bool overtakes = std::any_of(window_.begin(), write, [](const Write& earlier) {
    return earlier.is_held_back && earlier.stage < Stage::kRun;
  });
  if (overtakes) faults_->Happened(Fault::kWriteOvertaken);
  Complete(*write);
}

void SimLog::Complete(Write& write) {
  const bool has_failed = !write.job->status().ok();
  write.stage = Stage::kComplete;
  const absl::Status status =
      store_->Complete(std::move(write.job), scheduler_->now() - write.began);
  LOCKD_CHECK(status.ok() != has_failed, "ErrorFailsAllWrites: write ", write.write.id,
              has_failed ? " failed" : " succeeded", ", but the store reports ", status.ToString());
  if (has_failed) {
    Fail(status);
  } else {
    Acknowledge();
  }
}

void SimLog::Acknowledge() {
  const uint64_t life = life_;
  while (const std::optional<storage::LogWriteDone> done = store_->TakeAcknowledged()) {
    LOCKD_CHECK(!window_.empty() && window_.front().write.id == done->id &&
                    window_.front().stage == Stage::kComplete,
                "AcknowledgedAfterSync: write ", done->id,
                " is acknowledged, but is not the oldest one or not complete");
    const storage::LogWrite write = std::move(window_.front().write);
    window_.pop_front();
    listeners_.on_acknowledged(write, *done);
    if (life != life_) return;
  }
  StartFileJobs();
  Dispatch();
}

// Some of the other threads finish before the process exits.
void SimLog::Fail(const absl::Status& status) {
  for (Write& write : window_) {
    if (write.stage == Stage::kComplete || random_->Chance(1, 2)) continue;
    Run(write);
    const bool is_accepted = store_->Complete(std::move(write.job)).ok();
    LOCKD_CHECK(!is_accepted, "ErrorFailsAllWrites: write ", write.write.id,
                " completes after: ", status.message());
  }
  LOCKD_CHECK(!store_->TakeAcknowledged().has_value(),
              "ErrorFailsAllWrites: a write is acknowledged after: ", status.message());
  listeners_.on_failed(std::string(status.message()));
}

// ---- Reads and file jobs

void SimLog::ScheduleRead() {
  read_event_ = ++last_event_;
  scheduler_->At(DrawEnd(), [this, event = read_event_] {
    if (event == read_event_) FinishRead();
  });
}

void SimLog::FinishRead() {
  const storage::LogRead read = std::get<storage::LogRead>(queue_.front());
  queue_.pop_front();
  read_event_ = 0;
  absl::StatusOr<std::vector<raft::Entry>> entries = store_->Read(read);
  if (!entries.ok()) {
    NoteError(entries.status());
    listeners_.on_failed(std::string(entries.status().message()));
    return;
  }
  Dispatch();
  listeners_.on_read({read.id, *std::move(entries)});
}

void SimLog::StartFileJobs() {
  while (std::optional<storage::FileJob> job = store_->TakeFileJob()) {
    scheduler_->After(timing_->Draw(random_),
                      [this, life = life_, job = *std::move(job)]() mutable {
                        if (life != life_) return;
                        absl::StatusOr<bool> done = false;
                        while (done.ok() && !*done) done = storage::RunFileJobSlice(disk_, &job);
                        store_->FileJobDone(job, done.status());
                        StartFileJobs();
                      });
  }
}

// ---- Faults

void SimLog::CrashIn(Write& write) {
  if (armed_.contains(Fault::kCrashAfterGap)) {
    // Nothing is synced, so this write may survive while unsynced repairs of the recovery do not.
    Start(write);
    listeners_.on_crash(Fault::kCrashAfterGap);
    return;
  }
  // The power goes before, between or after its steps. A segment switch has five of them.
  disk_->CutPowerAt(random_->Between(1, store_->writes_in_flight_max() == 1 ? 6 : 3));
  Run(write);
  listeners_.on_crash(Fault::kCrashInWrite);
}

void SimLog::InjectInWindow() {
  const auto unfinished = std::count_if(
      window_.begin(), window_.end(), [](const Write& write) { return write.stage < Stage::kRun; });
  // Sometimes the window grows first.
  if (unfinished < 2 || has_error_ || random_->Chance(1, 3)) return;
  if (armed_.erase(Fault::kErrorInWindow) > 0) {
    FailInWindow();
  } else if (armed_.contains(Fault::kCrashInWindow)) {
    CrashInWindow();
  }
}

// Each write stops at a random stage. With a gap, one is not started and the newest is durable.
void SimLog::CrashInWindow() {
  const auto missing = std::find_if(window_.begin(), window_.end() - 1, [](const Write& write) {
    return write.stage == Stage::kPlanned;
  });
  const bool has_gap = missing != window_.end() - 1 && faults_->Chooses(Fault::kGapInWindow);
  for (Write& write : window_) {
    if (has_gap && &write == &*missing) continue;
    if (random_->Chance(1, 4) || (has_gap && &write == &window_.back())) Run(write);
    if (random_->Chance(3, 4)) Start(write);
  }
  listeners_.on_crash(has_gap ? Fault::kGapInWindow : Fault::kCrashInWindow);
}

// The pwrite or the sync of any one write fails now, and is reported late. A failed sync also drops
// the bytes of the writes that have started.
void SimLog::FailInWindow() {
  std::vector<Write*> unfinished;
  for (Write& write : window_) {
    if (write.stage >= Stage::kRun) continue;
    unfinished.push_back(&write);
    if (random_->Chance(2, 3)) Start(write);
  }
  Write& victim = *unfinished[random_->Below(unfinished.size())];
  disk_->FailAt(1);
  victim.stage = Stage::kRun;
  victim.job->Run();
  disk_->FailAt(storage::MemFileSystem::kNever);
  if (victim.job->status().ok()) return;  // an empty write
  has_error_ = true;
  faults_->Happened(Fault::kErrorInWindow);
  ScheduleWrite(victim, DrawEnd());
}

}  // namespace lockd::sim
