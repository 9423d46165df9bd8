// System services for the drivers and the ceiling: a clock, stop signals and loopback TCP. They use
// plain sockets to save CPU time, because they share the cores with the servers under test.
//
// Threading: any, but each object belongs to one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DRIVERS_SYSTEM_H_
#define LOCKD_TESTS_BENCH_COMPARE_DRIVERS_SYSTEM_H_

#include <cstdint>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd::compare {

// Reads CLOCK_MONOTONIC.
[[nodiscard]] int64_t NowNs();
[[nodiscard]] inline timespec ToTimespec(int64_t ns) {
  return {ns / 1'000'000'000, ns % 1'000'000'000};
}

// After this call, SIGINT, SIGTERM and SIGHUP only set StopSignal(), which is initially 0.
void CatchStopSignals();
[[nodiscard]] int StopSignal();

// Returns Unavailable with the message "<what>: <strerror(errno)>".
[[nodiscard]] absl::Status SystemError(absl::string_view what);

// Owns a file descriptor.
class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor();

  [[nodiscard]] int fd() const { return fd_; }
  [[nodiscard]] bool is_open() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

// A connection with its buffers. Flush and Fill return false once the connection has ended.
struct Stream {
  Descriptor socket{};
  std::string in{};
  std::string out{};

  // Sends as much of `out` as the socket takes now.
  bool Flush();
  // Appends to `in` with one system call; `flags` as for recv().
  bool Fill(int flags);
};

[[nodiscard]] std::string LoopbackAddress(uint16_t port);
[[nodiscard]] absl::StatusOr<Descriptor> Listen(uint16_t port);
[[nodiscard]] absl::StatusOr<Descriptor> Accept(const Descriptor& listener);
[[nodiscard]] absl::StatusOr<Descriptor> Dial(uint16_t port);
// Returns `count` distinct ports that are free at the moment.
[[nodiscard]] absl::StatusOr<std::vector<uint16_t>> FreePorts(size_t count);
// Sends `request` to a loopback port and returns the response, which ends when the server closes
// the connection or is silent for a second. Returns an empty string if it cannot connect.
[[nodiscard]] std::string Ask(uint16_t port, absl::string_view request);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DRIVERS_SYSTEM_H_
