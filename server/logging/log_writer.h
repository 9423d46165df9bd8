// LogWriter: the lines of the log on their way to whoever reads them, who may be slow or stand
// still: a pipe, a terminal after Ctrl-S, journald, a hanging disk.
//
// Write never waits: a thread of this object writes. While that stands still, lines are collected
// up to a bound; what comes on top is dropped, counted, and told in its place once writing goes on.
// (spdlog's own asynchronous logger waits for its reader when the process ends.)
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

class LogWriter {
 public:
  // The line that tells how many were dropped. Called on the writer's thread.
  using TellDropped = std::function<std::string(uint64_t lines)>;

  // `fd` stays open. At most `bytes_max` wait, and as much again is being written.
  LogWriter(int fd, size_t bytes_max, TellDropped tell_dropped);
  // Waits for the write that is under way; what waits behind it is written too.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Rare lines have as much room again, so that no flood of others displaces them.
  void Write(absl::string_view line, bool is_priority = false);
  // Until everything is written, but no longer than this. False: it is not.
  bool Flush(std::chrono::milliseconds timeout);
  // Since the beginning.
  [[nodiscard]] uint64_t lines_lost() const { return lines_lost_; }

 private:
  void Run();
  // False: some of it was lost, because `fd` takes nothing any more.
  [[nodiscard]] bool WriteAll(absl::string_view text) const;

  const int fd_;
  const size_t bytes_max_;
  const TellDropped tell_dropped_;

  std::atomic<uint64_t> lines_lost_ = 0;
  Mutex mutex_;
  CondVar changed_;
  std::string waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;  // behind what waits
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;

  std::thread thread_;  // last: it uses all of the above
};

}  // namespace lockd

#endif  // LOCKD_SERVER_LOGGING_LOG_WRITER_H_
