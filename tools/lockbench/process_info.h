// What lockbench and lockbench compare ask the kernel about processes.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKBENCH_PROCESS_INFO_H_
#define LOCKD_TOOLS_LOCKBENCH_PROCESS_INFO_H_

#include <cstdint>
#include <ctime>

namespace lockd::lockbench {

// Returns the CPU time of all threads of a process, by default this one, or 0 if it does not exist.
[[nodiscard]] inline int64_t ProcessCpuNs(pid_t pid = 0) {
  clockid_t clock{};
  timespec time{};
  if (clock_getcpuclockid(pid, &clock) == 0) clock_gettime(clock, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_PROCESS_INFO_H_
