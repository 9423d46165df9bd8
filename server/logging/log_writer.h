// LogWriter writes log lines to a destination that may be slow or stalled, such as a pipe, a
// terminal after Ctrl-S, journald or a hanging disk.
//
// Write never blocks, because a background thread does the I/O. While that thread is blocked, lines
// are buffered up to a limit. Further lines are dropped, and a line reports their number when
// writing resumes. spdlog's asynchronous logger is not used because a stalled destination would
// then keep the process from exiting.
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_LOGGING_LOG_WRITER_H_
#define LOCKD_SERVER_LOGGING_LOG_WRITER_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "protocol/base/mutex.h"

namespace lockd {

// Returns true if `fd` is a regular file that has no name.
[[nodiscard]] bool IsDeletedFile(int fd);

class LogWriter {
 public:
  // Returns the line that reports how many lines were dropped. Called on the writer's thread.
  using TellDropped = std::function<std::string(uint64_t lines)>;

  // Does not take ownership of `fd`. `bytes_max` limits the buffer, which does not include the
  // batch that is being written. See Write for the exceptions. If set, `prepare` runs on the
  // writer's thread before each batch. If it returns false, the batch counts as lost.
  LogWriter(int fd, size_t bytes_max, TellDropped tell_dropped, std::function<bool()> prepare = {});
  // Blocks until the write in progress and all buffered lines are written.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Buffers `line`, or drops it if the buffer is full. An empty buffer accepts a line of any
  // length. Priority lines may fill the buffer to twice `bytes_max`, so that a flood of ordinary
  // lines does not cause them to be dropped.
  void Write(absl::string_view line, bool is_priority = false);
  // Waits until every buffered line is written or has failed to be written. Returns false if
  // `timeout` passes first.
  bool Flush(std::chrono::milliseconds timeout);
  // Returns the number of lines lost since construction.
  [[nodiscard]] uint64_t lines_lost() const { return lines_lost_; }
  // Returns true from the loss of a line until the destination has accepted the report of the loss.
  [[nodiscard]] bool is_failing() const { return lines_lost_ > lines_reported_; }

 private:
  void Run();
  // Returns false if a write to `fd` failed and part of `text` was lost.
  [[nodiscard]] bool WriteAll(absl::string_view text) const;

  const int fd_;
  const size_t bytes_max_;
  const TellDropped tell_dropped_;
  const std::function<bool()> prepare_;

  std::atomic<uint64_t> lines_lost_ = 0;
  std::atomic<uint64_t> lines_reported_ = 0;
  Mutex mutex_;
  CondVar changed_;
  std::string waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;  // lines dropped after those in `waiting_`
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;

  std::thread thread_;  // declared last, because it uses all other members
};

}  // namespace lockd

#endif  // LOCKD_SERVER_LOGGING_LOG_WRITER_H_
