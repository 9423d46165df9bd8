// CachedLock: an exclusive lock that this process keeps while nobody else wants it. Until then
// locking and unlocking are as cheap as with a mutex, and cost no network.
//
//   lockd::CachedLock resource(session, "resource1");     // one for all threads
//   std::unique_lock guard(resource);
//   storage.Write(data, resource.token());
//
// From the lock() on, this is a *section*. Threads exclude each other as with a mutex, and other
// processes as with any lock. As soon as somebody else wants the lock, the section that is under
// way is the last one: at its end the lock is given back, and later sections wait in line at the
// server. So nobody waits for longer than one section.
//
// Use it where one process does most of the work on a resource. Where several take turns all the
// time, each section costs the network as that of a Lockable does.
//
// All sections between two losses of the lock have the same token. So the resource cannot tell a
// late write of one section from those of the next: before unlock(), wait until each write is
// answered.
//
// When the session is in jeopardy (outcomes.h), no section begins until the cluster has answered.
// As with Lockable, a loss in the middle of a section is not reported, so the resource must check
// the token, and only lock() throws, std::system_error. Needs a cluster at feature level 2.
//
// Threading: any. The thread that locks is the one that unlocks. Not for the background thread of
// the BlockingClient. No thread may use it any more when it is destroyed.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_

#include <chrono>
#include <memory>
#include <string>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/timed_lockable.h>

namespace lockd {

namespace internal {
class CachedHold;
}

class CachedLock : public internal::TimedLockable<CachedLock> {
 public:
  CachedLock(BlockingSession session, std::string name);
  ~CachedLock();  // gives the lock back
  CachedLock(const CachedLock&) = delete;
  CachedLock& operator=(const CachedLock&) = delete;

  // try_lock(), try_lock_for() and try_lock_until() are inherited.
  void lock();
  void unlock();

  // Any thread may call these. Between sections they describe the cached hold, if there is one.
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;
  // Only the thread that is in a section may use the result, and only until it unlocks.
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 private:
  friend class internal::TimedLockable<CachedLock>;

  bool TryFor(std::chrono::milliseconds wait);

  const std::unique_ptr<internal::CachedHold> hold_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_
