// What the system reports about the threads of this process. The definitions are in system.cc.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_
#define LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_

#include <cstdint>
#include <vector>

namespace lockd::sys {

// Returns no ids if the system does not list the threads.
[[nodiscard]] std::vector<int> ThreadIds();
[[nodiscard]] int OwnThreadId();

struct ThreadState {
  bool is_blocked = false;  // false if it can run, waits for a disk, or has just ended
  uint64_t blocks = 0;      // how often it has blocked
};
[[nodiscard]] ThreadState StateOfThread(int id);

}  // namespace lockd::sys

#endif  // LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_
