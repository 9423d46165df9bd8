// A HandOver marks a thread while it passes work to a client's loop, which takes Asio's mutexes.
//
// Programs call exit() from signal handlers, which runs the destructors of clients and holds. If the
// signal has interrupted a hand-over, they would wait for those mutexes for ever. They do nothing
// instead, and the session expires.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_HAND_OVER_H_
#define LOCKD_CLIENT_NET_HAND_OVER_H_

#include <atomic>

namespace lockd::client {

class HandOver {
 public:
  HandOver() { Set(true); }
  ~HandOver() { Set(false); }
  HandOver(const HandOver&) = delete;
  HandOver& operator=(const HandOver&) = delete;

  // Returns true if the calling thread is inside a hand-over. It must not begin another.
  [[nodiscard]] static bool IsInterrupted() { return Flag().load(std::memory_order_relaxed); }

 private:
  static std::atomic<bool>& Flag() {
    static thread_local constinit std::atomic<bool> flag{false};
    return flag;
  }
  static void Set(bool value) {
    std::atomic_signal_fence(std::memory_order_seq_cst);
    Flag().store(value, std::memory_order_relaxed);
    std::atomic_signal_fence(std::memory_order_seq_cst);
  }
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_HAND_OVER_H_
