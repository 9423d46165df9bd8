// CallerIo lets a thread in a blocking call send its own request and read its own reply, so that
// the call needs no other thread.
//
// The caller enters the client's strand only if it is free, and never blocks there. If the strand
// is busy, the I/O thread does the work instead, and batches it with that of other callers.
//
// The socket of an attached session is in two poll sets: this one, and then the I/O thread's. The
// system wakes a caller that waits on this set, and otherwise the I/O thread. So nothing has to be
// passed back when the caller stops waiting, for example to run a signal handler. If a system wakes
// both threads, one of them finds nothing to read.
//
// A signal handler that ran inside the strand could stall the client. Signals are therefore blocked
// there whenever the client has a hold or a request other than the caller's own. That leaves the
// few instructions that enter the strand, as with any mutex. Input that has woken a caller just
// before its handler runs is read together with the next input, at the latest the reply to a ping.
//
// Threading: any, except as noted.
#ifndef LOCKD_CLIENT_NET_CALLER_IO_H_
#define LOCKD_CLIENT_NET_CALLER_IO_H_

#include <atomic>
#include <cstddef>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "client/net/background_loop.h"
#include "client/net/environment.h"
#include "client/net/parker.h"
#include "protocol/net/socket_poller.h"

namespace lockd::client {

class CallerIo {
 public:
  // Each object costs three descriptors, which a process with hundreds of clients may not have.
  static constexpr size_t kObjectsMax = 16;

  // Returns null if the process has kObjectsMax objects or no descriptor left, and under an
  // Environment. The I/O thread then does all the work.
  [[nodiscard]] static std::shared_ptr<CallerIo> Open(const Strand& strand,
                                                      internal::BackgroundLoop& background);
  CallerIo(const Strand& strand, internal::BackgroundLoop& background);
  ~CallerIo();
  CallerIo(const CallerIo&) = delete;
  CallerIo& operator=(const CallerIo&) = delete;

  // Runs `work` on the strand. Returns true if the calling thread has run it, and false if it is
  // queued for the I/O thread. `own_operations` of the counted operations are the caller's.
  bool Run(absl::AnyInvocable<void()> work, size_t own_operations = 0);
  // Returns true inside Run for this client. There, no code of the program may be called. No thread
  // may be started either, because it would inherit the caller's priority.
  [[nodiscard]] static bool IsRunning(const internal::BackgroundLoop& background);

  // Blocks until `is_over` returns true. Whatever makes it true must also wake `parker`. At first,
  // the thread reads replies itself, unless another one does or many are waiting.
  void Wait(absl::FunctionRef<bool()> is_over, Parker& parker);

  // Loop only. The socket must belong to poller(), and be removed before it is closed.
  [[nodiscard]] bool Add(int socket);
  void Remove(int socket) const;
  // Loop only. A session reports how its number of holds and pending calls has changed.
  void CountOperations(size_t before, size_t now) { operations_ = operations_ - before + now; }

  // Returns the poller for all sockets of the client.
  [[nodiscard]] const std::shared_ptr<net::SocketPoller>& poller() const { return poller_; }

 private:
  void ReadBriefly(absl::FunctionRef<bool()> is_over, Parker& parker);
  // Calls the poller's `function` for `count` sockets of ready_, and returns as Run does.
  bool RunForSockets(size_t count, void (net::SocketPoller::*function)(int));

  const Strand strand_;
  internal::BackgroundLoop& background_;
  const std::shared_ptr<net::SocketPoller> poller_;
  const int set_;
  const int event_;        // in set_, to wake the reading caller
  size_t operations_ = 0;  // loop only
  std::atomic<int> waiters_{0};
  std::atomic<bool> has_reader_{false};
  sys::ReadyDescriptors ready_{};  // of the reading caller, whose stack may be small
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CALLER_IO_H_
