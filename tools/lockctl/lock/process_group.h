// Finds out whether a process group still has running members.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_PROCESS_GROUP_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_PROCESS_GROUP_H_

#include <sys/types.h>

#include <cstdint>

namespace lockd::lockctl {

enum class GroupState : uint8_t {
  kEmpty,           // No members are left, or only zombies that another process has to reap.
  kRunning,         // Stopped processes count as running, and so do the caller's own zombies.
  kOnlyOtherUsers,  // Members are left, but the caller may not signal any of them.
};

[[nodiscard]] GroupState StateOfGroup(pid_t group);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_PROCESS_GROUP_H_
