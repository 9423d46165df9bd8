// Process: a server that this program has started. It is killed when the object goes, and when this
// program dies, however it does.
//
// Threading: the main thread; Linux ties a child to the thread that started it.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_PROCESS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_PROCESS_H_

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace lockd::compare {

class Process {
 public:
  Process() = default;
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;
  ~Process() { Kill(); }

  // Runs `command` in `folder` and appends its output to `log`. The program is given by its path.
  absl::Status Start(std::vector<std::string> command, const std::filesystem::path& folder,
                     const std::filesystem::path& log);
  // With SIGKILL and SIGSTOP. Both return when the signal has taken effect.
  void Kill();
  void Freeze();

  [[nodiscard]] bool is_running() const;
  // Of all its threads.
  [[nodiscard]] int64_t CpuNs() const;
  [[nodiscard]] int64_t ResidentBytes() const;

 private:
  pid_t pid_ = 0;  // not reaped yet, so the id is still its own
};

// The path of a program on PATH; empty if there is none.
[[nodiscard]] std::string FindProgram(const std::string& name);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_PROCESS_H_
