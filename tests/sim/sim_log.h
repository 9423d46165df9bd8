// SimLog: runs a node's log writes and reads against the production LogStore, as StorageExecutor
// does with threads. It plans each write as soon as the store allows, so several are in flight.
// Each takes its own time, and they complete in any order.
//
// It checks what the store promises to its caller:
//
//   AcknowledgedAfterSync  writes are acknowledged in order, and only after they have completed
//   ErrorFailsAllWrites    the store reports a failed write, and acknowledges nothing afterwards
//
// Order of use: Open at each start of the process, and Close at its end. The listeners may call
// Submit and Close. No listener but `on_planned` and `on_error` runs inside Submit.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_LOG_H_
#define LOCKD_TESTS_SIM_SIM_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "consensus/storage/log_store.h"
#include "protocol/base/random.h"
#include "server/node/types.h"
#include "tests/sim/disk_timing.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/scheduler.h"
#include "tests/support/mem_file_system.h"

namespace lockd::sim {

class SimLog {
 public:
  struct Listeners {
    std::function<void(const storage::LogWrite&)> on_planned;
    std::function<void(const storage::LogWrite&, storage::LogWriteDone)> on_acknowledged;
    std::function<void(storage::LogReadDone)> on_read;
    // The disk returned its first error, and this class did not inject it. `on_failed` follows.
    std::function<void(const std::string&)> on_error;
    // The process must exit.
    std::function<void(const std::string&)> on_failed;
    // The process must crash, because of this fault.
    std::function<void(Fault)> on_crash;
  };

  // The pointers must outlive this object.
  SimLog(Scheduler* scheduler, FaultBook* faults, Random* random, DiskTiming* timing,
         Listeners listeners);

  void Open(storage::MemFileSystem* disk, std::unique_ptr<storage::LogStore> store);
  void Close();
  void Submit(node::DiskJob job);

  // Injects the fault at the next opportunity: kCrashInWrite and kCrashAfterGap in the next write,
  // kCrashInWindow and kErrorInWindow when several writes are in flight.
  void Arm(Fault fault) { armed_.insert(fault); }
  // Disarms all faults, and gives the calls in flight new times.
  void Heal();
  // Returns true if a write has failed, and the process has not noticed it yet.
  [[nodiscard]] bool has_error() const { return has_error_; }
  [[nodiscard]] size_t writes_in_flight() const { return window_.size(); }

 private:
  enum class Stage : uint8_t { kPlanned, kStarted, kRun, kComplete };
  struct Write {
    storage::LogWrite write;
    std::unique_ptr<storage::WriteJob> job;  // null once complete
    Stage stage = Stage::kPlanned;
    Time began = 0;
    uint64_t event = 0;  // the only scheduled event that is still valid for this write
    bool is_held_back = false;
  };

  // Begins as many queued jobs as the store allows.
  void Dispatch();
  void Plan(storage::LogWrite write);
  void Start(Write& write);
  void Run(Write& write);
  void NoteError(const absl::Status& status);
  Time DrawEnd();
  void ScheduleWrite(Write& write, Time at);
  void FinishWrite(uint64_t event);
  void Complete(Write& write);
  void Acknowledge();
  void Fail(const absl::Status& status);
  void ScheduleRead();
  void FinishRead();
  void StartFileJobs();

  void CrashIn(Write& write);
  void InjectInWindow();
  void CrashInWindow();
  void FailInWindow();

  Scheduler* const scheduler_;
  FaultBook* const faults_;
  Random* const random_;
  DiskTiming* const timing_;
  const Listeners listeners_;
  uint64_t life_ = 0;
  uint64_t last_event_ = 0;

  storage::MemFileSystem* disk_ = nullptr;
  std::unique_ptr<storage::LogStore> store_;
  std::deque<node::DiskJob> queue_;  // not begun, except for a read at the front
  uint64_t read_event_ = 0;          // zero if no read is in flight
  std::deque<Write> window_;         // planned and not acknowledged, oldest first
  Time busy_until_ = 0;
  std::set<Fault> armed_;
  bool has_error_ = false;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_LOG_H_
