// What the system reports about the threads of this process. The definitions are in system.cc.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_
#define LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_

#include <cstdint>
#include <optional>
#include <vector>

namespace lockd::sys {

// Returns no ids if the system does not list the threads.
[[nodiscard]] std::vector<int> ThreadIds();
[[nodiscard]] int OwnThreadId();
// Returns the thread's count of context switches, or nullopt if it can run, waits for a disk, or has
// just ended.
[[nodiscard]] std::optional<uint64_t> SwitchesOfBlockedThread(int id);

}  // namespace lockd::sys

#endif  // LOCKD_PROTOCOL_BASE_SYSTEM_THREADS_H_
