// Guard is a helper process that kills the command's process group if lockctl dies abruptly (`kill
// -9`, the OOM killer). Without it, the kernel would kill only the command, and not the programs
// that the command has started.
//
//   lockctl ───────── guard        in its own session, so signals to a group miss it
//      └── command      │
//            └── ...    └ waits until lockctl's end of a pipe closes
//
// The pipe is the guard's only open file. The process is named lock-guard, so that `pkill -9
// lockctl` does not match it. It cannot kill processes of other users.
//
// Threading: as Child.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_

#include <sys/types.h>

#include "absl/status/statusor.h"

namespace lockd::lockctl {

class Guard {
 public:
  static absl::StatusOr<Guard> Start();
  // Ends the guard process without killing the group.
  ~Guard();
  Guard(Guard&& other) noexcept;
  Guard& operator=(Guard&&) = delete;

  // Registers the caller's process group with the guard. The group leader calls this between fork
  // and exec. Returns false if the guard is gone.
  [[nodiscard]] bool Enroll() const;

  void Dismiss();

  // Must be called for each reaped child. If the child was the guard, its pid may be reused and
  // must not be signalled again.
  void OnReaped(pid_t pid);

 private:
  Guard(pid_t pid, int pipe) : pid_(pid), pipe_(pipe) {}

  pid_t pid_;  // 0 if there is no guard process.
  int pipe_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_
