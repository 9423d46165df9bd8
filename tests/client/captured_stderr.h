// Collects what the process writes to stderr while this object exists.
#ifndef LOCKD_TESTS_CLIENT_CAPTURED_STDERR_H_
#define LOCKD_TESTS_CLIENT_CAPTURED_STDERR_H_

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <string>

namespace lockd {

class CapturedStderr {
 public:
  CapturedStderr() {
    fcntl(file_, F_SETFL, O_APPEND);  // several threads write
    dup2(file_, STDERR_FILENO);
  }
  ~CapturedStderr() {
    dup2(original_, STDERR_FILENO);
    close(original_);
    close(file_);
  }
  [[nodiscard]] std::string Text() const {
    std::string text(4096, '\0');
    const ssize_t size = pread(file_, text.data(), text.size(), 0);
    return text.substr(0, size < 0 ? 0 : static_cast<size_t>(size));
  }
  [[nodiscard]] size_t Count(const std::string& part) const {
    const std::string text = Text();
    size_t count = 0;
    for (size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1))
      ++count;
    return count;
  }

 private:
  const int original_ = dup(STDERR_FILENO);
  const int file_ = memfd_create("stderr", MFD_CLOEXEC);
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_CAPTURED_STDERR_H_
