// Lockable and SharedLockable: one named lock with the interface that the standard's locks expect,
// std::unique_lock, std::scoped_lock and std::shared_lock.
//
//   lockd::Lockable resource(session, "resource1");
//   std::scoped_lock guard(resource);
//   storage.Write(data, resource.token());
//
//   lockd::SharedLockable resource(session, "resource1");        // another task, which reads
//   std::shared_lock guard(resource);                            // together with other readers
//
// For several names at once: multi_lock.h.
//
// Prefer DistributedLock. This interface cannot report that a lock was lost in the middle. So with
// it, it is even more important that the resource checks the token.
//
// lock() throws std::system_error if it cannot get the lock (the session is lost, a limit is
// reached), because the standard demands it. Nothing else in lockd throws. try_lock() and
// try_lock_for() return false instead.
//
// Threading: each task has an object of its own, also for the same name, and calls lock() and
// unlock() in turn.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_

#include <chrono>
#include <string>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_mode.h>
#include <lockd/options.h>

namespace lockd {

namespace internal {
// What lock() does with a result: throws std::system_error if it is not granted.
DistributedLock LockOrThrow(AcquireResult result);
}  // namespace internal

class Lockable {
 public:
  Lockable(BlockingSession session, std::string name);
  Lockable(const Lockable&) = delete;
  Lockable& operator=(const Lockable&) = delete;

  void lock();
  [[nodiscard]] bool try_lock();
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> wait) {
    return TryFor(std::chrono::ceil<std::chrono::milliseconds>(wait), LockMode::kExclusive);
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_for(until - Clock::now());
  }
  // Does not wait for the server. A later lock() of this session comes after it. To be sure that
  // others can have the lock, call BlockingSession::Release with a DistributedLock.
  void unlock();

  [[nodiscard]] bool held() const { return lock_.held(); }
  [[nodiscard]] FencingToken token() const { return lock_.token(); }
  [[nodiscard]] const DistributedLock& distributed_lock() const { return lock_; }

 protected:
  void Lock(LockMode mode);
  bool TryFor(std::chrono::milliseconds wait, LockMode mode);

 private:
  const BlockingSession session_;
  const std::string name_;
  DistributedLock lock_;
};

// The lock of readers and writers: lock() is exclusive, and lock_shared() lets other readers in.
// Needs a cluster at feature level 2 (lock_mode.h).
class SharedLockable : public Lockable {
 public:
  using Lockable::Lockable;

  void lock_shared() { Lock(LockMode::kShared); }
  [[nodiscard]] bool try_lock_shared() { return TryFor(kTry, LockMode::kShared); }
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_shared_for(std::chrono::duration<Rep, Period> wait) {
    return TryFor(std::chrono::ceil<std::chrono::milliseconds>(wait), LockMode::kShared);
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_shared_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_shared_for(until - Clock::now());
  }
  void unlock_shared() { unlock(); }
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
