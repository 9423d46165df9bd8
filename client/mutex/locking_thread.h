// LockingThread is the per-thread state of the mutex types: an identity, and the backoff that lets
// std::lock and std::scoped_lock make progress.
//
// std::lock(a, b) locks a and tries b. If b is busy, it unlocks a, locks b and tries a. Every step
// takes a round trip, so two processes with opposite orders stay in step, and both fail for ever.
// A thread that follows this pattern therefore pauses for a random time before it locks again. It
// holds nothing during the pause, and other uses of try_lock() are not delayed.
//
// Threading: each thread uses its own instance.
#ifndef LOCKD_CLIENT_MUTEX_LOCKING_THREAD_H_
#define LOCKD_CLIENT_MUTEX_LOCKING_THREAD_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>

#include <lockd/distributed_lock.h>
#include "absl/functional/function_ref.h"
#include "client/mutex/lock_deadline.h"

namespace lockd::internal {

class LockingThread {
 public:
  static LockingThread& Current() {
    static thread_local constinit LockingThread current;
    return current;
  }

  // Returns a number other than zero. Unlike a std::thread::id, it is never reused.
  uint64_t id() { return id_ != 0 ? id_ : id_ = NextId(); }
  // Returns a pointer that expires when the thread ends.
  std::weak_ptr<const void> lifetime();

  // Calls `lock`, which must lock `mutex`, and returns its result. If the call looks like a retry
  // of std::lock, pauses first. Returns kDeadlock instead if the thread keeps blocking itself.
  AcquireResult Lock(const void* mutex, const LockDeadline& deadline,
                     absl::FunctionRef<AcquireResult()> lock);
  void OnUnlock() { has_unlocked_ = true; }
  // Records that the running try_lock() has failed because of another mutex of this thread.
  void OnBlockedByOwnMutex() { was_blocked_by_own_mutex_ = true; }

 private:
  static uint64_t NextId();
  void Pause(const std::stop_token& stop) const;

  uint64_t id_ = 0;
  bool has_ended_ = false;            // destructors of static objects may still lock a mutex
  const void* busy_mutex_ = nullptr;  // set if the last call was a failed try_lock()
  std::chrono::nanoseconds round_trip_{0};
  bool has_unlocked_ = false;  // since that call
  int retries_ = 0;
  bool was_blocked_by_own_mutex_ = false;  // in the last call
  int futile_retries_ = 0;                 // consecutive retries after such a call
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_MUTEX_LOCKING_THREAD_H_
