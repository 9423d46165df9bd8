// Lockable and SharedLockable give one named lock the interface of std::timed_mutex and
// std::shared_timed_mutex, for use with std::unique_lock, std::scoped_lock and std::shared_lock.
//
//   lockd::Lockable resource(session, "resource1");
//   std::scoped_lock guard(resource);
//   storage.Write(data, resource.token());
//
//   lockd::SharedLockable table(session, "table1");
//   std::shared_lock guard(table);                    // other readers may hold it too
//
// To lock several names at once, see multi_lock.h.
//
// A guard is not interrupted if the lock is lost. Check held(), and let the resource check the
// token. After a loss, other threads cannot lock the same object until its owners have unlocked it.
// The only owner may lock it again to replace the lost hold; one of several owners gets an error.
//
// These types are not recursive: a thread that locks one again while it holds it waits for itself.
//
// lock() throws std::system_error if it cannot acquire the lock, for example because the session is
// lost or a limit is reached. The standard requires this; nothing else in lockd throws. The
// try_lock functions return false instead.
//
// Threading: any. Threads may share one object, as they share a standard mutex. Each call that
// locks sends a request to the cluster, which serves threads and processes in order of arrival.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_

#include <chrono>
#include <memory>
#include <string>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_mode.h>
#include <lockd/options.h>
#include <lockd/timed_lockable.h>

namespace lockd {

namespace internal {
class LockOwners;
// What lock() does with a result: throws std::system_error if it is not granted.
DistributedLock LockOrThrow(AcquireResult result);
}  // namespace internal

class Lockable : public internal::TimedLockable<Lockable> {
 public:
  Lockable(BlockingSession session, std::string name);
  ~Lockable();
  Lockable(const Lockable&) = delete;
  Lockable& operator=(const Lockable&) = delete;

  // try_lock(), try_lock_for() and try_lock_until() are inherited.
  void lock();
  // Does not wait for the server. A later lock() of this session comes after it. To be sure that
  // others can have the lock, call BlockingSession::Release with a DistributedLock.
  void unlock();

  // Any thread may call these. They describe the hold of the current owners, and return false and
  // zero if the object is not locked. Readers that overlap see the same hold.
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;
  // Returns the same hold, for example for lost(). If threads share the object, only an owner may
  // use the result, and only until it unlocks.
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 protected:
  void Lock(LockMode mode);
  bool TryFor(std::chrono::milliseconds wait, LockMode mode = LockMode::kExclusive);

 private:
  friend class internal::TimedLockable<Lockable>;

  AcquireResult Acquire(std::chrono::milliseconds wait, LockMode mode);

  const BlockingSession session_;
  const std::string name_;
  const std::unique_ptr<internal::LockOwners> owners_;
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
    return TryFor(internal::TimeToWait(wait), LockMode::kShared);
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_shared_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_shared_for(internal::TimeToWait(until));
  }
  void unlock_shared() { unlock(); }
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
