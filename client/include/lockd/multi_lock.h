// MultiLock: several named locks that are locked and unlocked as one, for std::unique_lock.
//
//   lockd::MultiLock accounts(session, {{"account/1"}, {"account/2"}});
//   std::unique_lock guard(accounts);
//   storage.Transfer(..., accounts.token());
//
// std::scoped_lock over several Lockables is no substitute. It takes one lock after the other, and
// when one is not free it gives all back and begins again with that one. Each step is a request to
// the cluster. Two programs that do this may give back and begin again for a long time, and others
// get a lock between the steps. MultiLock sends one request, which waits in line for all its names.
//
// As with Lockable, a loss in the middle is not reported, so the resource must check the token, and
// only lock() throws, std::system_error. Needs a cluster at feature level 2 (lock_request.h).
//
// Threading: any. Threads may share one object. It has one owner at a time, as std::timed_mutex
// has, even if its claims are all shared.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_

#include <chrono>
#include <memory>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/timed_lockable.h>

namespace lockd {

namespace internal {
class LockOwners;
}

class MultiLock : public internal::TimedLockable<MultiLock> {
 public:
  // In any order, each name once.
  MultiLock(BlockingSession session, std::vector<Claim> claims);
  ~MultiLock();
  MultiLock(const MultiLock&) = delete;
  MultiLock& operator=(const MultiLock&) = delete;

  // These work as those of Lockable. try_lock(), try_lock_for() and try_lock_until() are inherited.
  void lock();
  void unlock();
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;  // one for all names
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 private:
  friend class internal::TimedLockable<MultiLock>;

  bool TryFor(std::chrono::milliseconds wait);
  AcquireResult Acquire(std::chrono::milliseconds wait);

  const BlockingSession session_;
  const std::vector<Claim> claims_;
  const std::unique_ptr<internal::LockOwners> owners_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
