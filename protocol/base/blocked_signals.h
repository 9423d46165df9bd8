// BlockedSignals blocks the signals of the calling thread while it exists. Faults stay unblocked,
// because runtimes such as the JVM handle them in the thread that causes them.
//
// Threading: one thread.
#ifndef LOCKD_PROTOCOL_BASE_BLOCKED_SIGNALS_H_
#define LOCKD_PROTOCOL_BASE_BLOCKED_SIGNALS_H_

#include <csignal>
#include <initializer_list>

namespace lockd {

class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int fault : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP}) {
      sigdelset(&blocked, fault);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  // Blocks exactly the signals in `mask`.
  explicit BlockedSignals(const sigset_t& mask) { pthread_sigmask(SIG_SETMASK, &mask, &before_); }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

  [[nodiscard]] static sigset_t Current() {
    sigset_t mask{};
    pthread_sigmask(SIG_BLOCK, nullptr, &mask);
    return mask;
  }

 private:
  sigset_t before_{};
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_BLOCKED_SIGNALS_H_
