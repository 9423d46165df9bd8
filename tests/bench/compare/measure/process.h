// Process owns a server that this program has started. The server is killed when the object is
// destroyed, or when this program ends for any reason.
//
// Threading: main thread only, because the server is killed when the thread that started it exits.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_PROCESS_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_PROCESS_H_

#include <sys/types.h>

#include <csignal>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tests/bench/compare/delays/slow_disk.h"

namespace lockd::compare {

class Process {
 public:
  Process() = default;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;
  ~Process() { Kill(); }

  // Starts `command` in `folder`, and appends its output to `log`. The first word of `command` must
  // be the program's path, because PATH is not searched. If `disk` is not null, it delays the
  // server's syncs.
  absl::Status Start(std::vector<std::string> command, const std::filesystem::path& folder,
                     const std::filesystem::path& log, SlowDisk* disk);
  // Kill sends SIGKILL, and Freeze sends SIGSTOP. Both block until the signal has taken effect.
  void Kill() { End(SIGKILL); }
  void Freeze();
  // Sends the signal, and blocks until the server has exited.
  void End(int signal);

  [[nodiscard]] bool is_running() const;
  // Returns the CPU time that all threads of the server have used.
  [[nodiscard]] int64_t CpuNs() const;
  [[nodiscard]] int64_t ResidentBytes() const;

 private:
  pid_t pid_ = 0;  // 0, or a child that has not been reaped, so its id cannot have been reused
};

// Runs `command` with an empty environment, and appends its output to `log`. Returns an error unless
// it exits with status 0 within 30 s. Unlike a fork, its start costs the same however large this
// process is.
absl::Status RunCommand(std::vector<std::string> command, const std::filesystem::path& log);

// Returns the absolute path of the program `name` on PATH, or an empty string if there is none.
[[nodiscard]] std::string FindProgram(const std::string& name);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_PROCESS_H_
