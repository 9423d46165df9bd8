#include "server/logging/log_writer.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace lockd {
namespace {

// A full disk can cut a line, which would spoil the next one too. `written` has just been written.
void RemovePartialLine(int fd, absl::string_view written) {
  const auto partial = static_cast<off_t>(written.size() - (written.rfind('\n') + 1));
  struct stat info {};
  if (partial == 0 || fstat(fd, &info) != 0 || info.st_size != lseek(fd, 0, SEEK_CUR)) return;
  if (ftruncate(fd, info.st_size - partial) == 0) lseek(fd, 0, SEEK_END);
}

}  // namespace

bool IsDeletedFile(int fd) {
  struct stat info {};
  return fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_nlink == 0;
}

LogWriter::LogWriter(int fd, size_t bytes_max, TellDropped tell_dropped,
                     std::function<bool()> prepare)
    : fd_(fd),
      bytes_max_(bytes_max),
      tell_dropped_(std::move(tell_dropped)),
      prepare_(std::move(prepare)),
      thread_([this] { Run(); }) {}

LogWriter::~LogWriter() {
  {
    const MutexLock lock(&mutex_);
    is_ending_ = true;
    changed_.NotifyAll();
  }
  thread_.join();
}

void LogWriter::Write(absl::string_view line, bool is_priority) {
  const MutexLock lock(&mutex_);
  // Once a line is dropped, the following ordinary lines are dropped too until the thread takes the
  // buffer, so that the log has a single gap. If the buffer is empty, a line of any length is
  // accepted.
  const size_t bytes = waiting_.empty() ? 0 : waiting_.size() + line.size();
  if (is_priority ? bytes > 2 * bytes_max_ : dropped_ > 0 || bytes > bytes_max_) {
    ++dropped_;
    ++lines_lost_;
    return;
  }
  waiting_.append(line.data(), line.size());
  changed_.NotifyAll();
}

bool LogWriter::Flush(std::chrono::milliseconds timeout) {
  const auto until = std::chrono::steady_clock::now() + timeout;
  const MutexLock lock(&mutex_);
  while (is_writing_ || !waiting_.empty()) {
    if (std::chrono::steady_clock::now() >= until) return false;
    changed_.WaitUntil(&mutex_, until);
  }
  return true;
}

void LogWriter::Run() {
  uint64_t untold = 0;
  for (;;) {
    std::string text;
    {
      const MutexLock lock(&mutex_);
      is_writing_ = false;
      if (waiting_.empty()) changed_.NotifyAll();
      while (waiting_.empty() && !is_ending_) changed_.Wait(&mutex_);
      if (waiting_.empty()) return;
      text.swap(waiting_);
      untold += std::exchange(dropped_, 0);
      is_writing_ = true;
    }
    if ((prepare_ && !prepare_()) || !WriteAll(text)) {
      const auto lines = static_cast<uint64_t>(std::count(text.begin(), text.end(), '\n'));
      untold += lines;
      lines_lost_ += lines;
    } else if (untold > 0 && WriteAll(tell_dropped_(untold))) {
      lines_reported_ += std::exchange(untold, 0);
    }
  }
}

bool LogWriter::WriteAll(absl::string_view text) const {
  const absl::string_view all = text;
  while (!text.empty()) {
    const ssize_t written = write(fd_, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<size_t>(written));
    } else if (errno == EAGAIN) {
      // The descriptor is non-blocking: it was opened that way, or another process that shares it
      // has changed it.
      pollfd writable{.fd = fd_, .events = POLLOUT, .revents = 0};
      poll(&writable, 1, -1);
    } else if (errno != EINTR) {
      RemovePartialLine(fd_, all.substr(0, all.size() - text.size()));
      return false;
    }
  }
  return true;
}

}  // namespace lockd
