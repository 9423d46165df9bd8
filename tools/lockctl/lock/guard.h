// The guard is a helper process between lockctl and the command.
//
//   lockctl ─── guard ─┬─ command ─── ...
//                      └─ orphans of the job
//
// It adopts the job's orphans, so the job consists of exactly the guard's descendants. It exits
// when the last of them has ended. If lockctl dies (`kill -9`, the OOM killer), it kills them all,
// except those of other users. Once all are dead, it reports that to the cluster.
//
// It also kills them at a time that lockctl keeps postponing, because a suspended lockctl cannot.
//
// Scripts use $PPID to signal lockctl, so the guard forwards all signals to it, with the sender's id
// as their value. Child handles the two that cannot be forwarded, KILL and STOP.
//
// The guard has its own process group and the name lock-guard, so that it survives `kill -9 %1`
// and `pkill -9 lockctl`.
//
// Threading: as Child.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_

#include <sys/types.h>

#include <atomic>
#include <csignal>
#include <functional>
#include <memory>

#include <lockd/boot_clock.h>

namespace lockd::lockctl {

inline constexpr char kGuardName[] = "lock-guard";

// Tells the cluster that lockctl and its job are dead. May be empty.
using DeathReport = std::function<void()>;

// When the guard kills the job. The maximum means never. SIGCHLD makes the guard read it again.
using GuardDeadline = std::atomic<BootClock::time_point>;
static_assert(GuardDeadline::is_always_lock_free);

// Returns a deadline that forked children share. On failure, returns null and sets errno.
[[nodiscard]] std::shared_ptr<GuardDeadline> ShareDeadline(BootClock::time_point time);

// A message to lockctl. The first is kStarted or kForkFailed. SIGCHLD follows kStopped and kEnded.
struct GuardReport {
  enum class Kind : int {
    kStarted,     // The value is the id of the command and of its process group.
    kForkFailed,  // errno
    kExecFailed,  // errno
    kStopped,     // the signal that stopped the command or, after its end, a member of its group
    kEnded,       // the command's wait status
    kOverdue,     // The deadline has passed, and the guard is about to kill the job.
  };
  Kind kind;
  int value;
};

struct GuardedCommand {
  char* const* argv;
  char* const* environment;
  int terminal;   // The command starts in its foreground. -1 if there is none.
  sigset_t mask;  // the command's blocked signals
  const GuardDeadline* deadline;
};

// Turns a forked child of `lockctl` into the guard, which starts the command and reports to `pipe`.
[[noreturn]] void BecomeGuard(pid_t lockctl, int pipe, const GuardedCommand& command,
                              const DeathReport& report);

// Runs `report` in a forked child of lockctl, and exits.
[[noreturn]] void ReportDeathAndExit(const DeathReport& report);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_GUARD_H_
