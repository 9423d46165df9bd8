// SignalWitness: a helper process in the command's process group that notices terminating signals.
//
// A terminal sends Ctrl-C straight to its foreground group, so lockctl does not receive it. If the
// command catches the signal and exits, its exit status does not show that it was interrupted. The
// witness blocks all signals, and reports on request whether a terminating one is pending.
//
// Threading: as Child.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_SIGNAL_WITNESS_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_SIGNAL_WITNESS_H_

#include <sys/types.h>

namespace lockd::lockctl {

class SignalWitness {
 public:
  SignalWitness() = default;
  SignalWitness(SignalWitness&& other) noexcept;
  SignalWitness& operator=(SignalWitness&&) = delete;
  ~SignalWitness();

  // Starts the process in `group`. If the system refuses another process, there is no witness.
  void Start(pid_t group);

  // Ends the witness process. Returns a terminating signal that the group has received since
  // Start(), and HUP only if there was no other. Returns 0 without a signal or a witness.
  int Finish();

  // Must be called for each child process that was reaped elsewhere.
  void OnReaped(pid_t pid, int wait_status);

 private:
  pid_t pid_ = 0;  // 0 if there is no process
  int signal_ = 0;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_SIGNAL_WITNESS_H_
