// Checks that lockctl can open enough file descriptors to run a command under a lock.
//
// Threading: any; other threads must not open files meanwhile.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_DESCRIPTORS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_DESCRIPTORS_H_

#include "absl/status/status.h"

namespace lockd::lockctl {

[[nodiscard]] absl::Status CheckDescriptors();

// Closes `first` and all higher file descriptors. Safe to call between fork and exec.
void CloseDescriptorsFrom(int first);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_DESCRIPTORS_H_
