// Log is the ceiling's log: a ring of 4 KiB blocks in one file, which is never read. One system
// call writes and syncs a batch. The file is filled with zeros first, so that later syncs do not
// have to write metadata.
//
// While the disk is fast, the caller's thread writes, which saves two wake-ups. On a slow disk,
// writer threads take over, with several writes in flight if the disk can overlap them.
//
// Threading: one thread calls the functions. The writers never stop, so a Log must live until the
// process exits.
#ifndef LOCKD_TESTS_BENCH_COMPARE_CEILING_LOG_H_
#define LOCKD_TESTS_BENCH_COMPARE_CEILING_LOG_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/mutex.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare::ceiling {

class Log {
 public:
  // Creates the file `log` in the working directory. Whenever a writer thread has advanced
  // durable_index(), it calls `on_durable`. Those calls do not overlap.
  absl::Status Create(std::function<void()> on_durable);

  // Appends the entries up to `last_index`. Returns true if they are durable, and false if a writer
  // thread takes them. Blocks if the disk lags too far behind. A failed write ends the process.
  bool Append(absl::string_view bytes, uint64_t last_index);

  // All entries up to this one are durable.
  [[nodiscard]] uint64_t durable_index() const { return durable_index_; }

 private:
  static constexpr size_t kBlockBytes = 4'096;
  struct alignas(kBlockBytes) Block {
    std::array<char, kBlockBytes> bytes;
  };
  struct Write {
    uint64_t last_index;
    bool is_done = false;
  };

  [[nodiscard]] bool CanOverlapWrites() const;
  void RunWriter();
  // Returns the offset for the next write, which has `bytes` bytes.
  size_t Reserve(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns how long the write took.
  int64_t WriteAt(size_t offset, absl::string_view bytes, std::vector<Block>& blocks) const;

  Descriptor file_;
  std::function<void()> on_durable_;
  std::vector<Block> blocks_;  // for the caller's writes
  std::atomic<uint64_t> durable_index_ = 0;

  Mutex mutex_;
  CondVar has_pending_;
  CondVar has_room_;
  std::string pending_ ABSL_GUARDED_BY(mutex_);
  uint64_t pending_index_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Write> writes_ ABSL_GUARDED_BY(mutex_);  // of the writer threads, in log order
  size_t end_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t last_write_ns_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace lockd::compare::ceiling

#endif  // LOCKD_TESTS_BENCH_COMPARE_CEILING_LOG_H_
