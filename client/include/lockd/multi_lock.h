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
// Threading: each task has a MultiLock of its own, and calls lock() and unlock() in turn.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_

#include <chrono>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>

namespace lockd {

class MultiLock {
 public:
  // In any order, each name once.
  MultiLock(BlockingSession session, std::vector<Claim> claims);
  MultiLock(const MultiLock&) = delete;
  MultiLock& operator=(const MultiLock&) = delete;

  void lock();
  [[nodiscard]] bool try_lock();
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_for(std::chrono::duration<Rep, Period> wait) {
    return TryFor(std::chrono::ceil<std::chrono::milliseconds>(wait));
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_for(until - Clock::now());
  }
  // Does not wait for the server, as that of Lockable.
  void unlock();

  [[nodiscard]] bool held() const { return lock_.held(); }
  [[nodiscard]] FencingToken token() const { return lock_.token(); }  // one for all names
  [[nodiscard]] const DistributedLock& distributed_lock() const { return lock_; }

 private:
  bool TryFor(std::chrono::milliseconds wait);

  const BlockingSession session_;
  const std::vector<Claim> claims_;
  DistributedLock lock_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
