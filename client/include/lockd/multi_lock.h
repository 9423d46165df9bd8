// MultiLock locks and unlocks several names as one, for use with std::unique_lock.
//
//   lockd::MultiLock accounts(client, {"account/1", "account/2"});
//   std::unique_lock guard(accounts);
//   storage.Transfer(..., accounts.token());
//
//   lockd::MultiLock copy(client, {{"source", lockd::LockMode::kShared}, {"target"}});
//
// Prefer MultiLock to a std::scoped_lock over several Lockables. A scoped_lock takes one lock after
// the other, and if one is busy, it releases them all and starts again. It makes progress, but each
// step is a request to the cluster, and each restart loses its place in the queues. MultiLock sends
// one request for all its names.
//
// Sessions, loss and errors work as lockable.h describes.
//
// Threading: any. Threads may share one object. It has one owner at a time, as std::timed_mutex
// has, even if its claims are all shared.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_

#include <chrono>
#include <memory>
#include <stop_token>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/detail/names.h>
#include <lockd/detail/timed_lockable.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_error.h>
#include <lockd/lock_request.h>

namespace lockd {

class MultiLock : public internal::TimedLockable<MultiLock> {
 public:
  // The claims may be in any order. Each name may occur once.
  MultiLock(BlockingClient& client, std::vector<Claim> claims);
  MultiLock(BlockingClient& client, std::vector<Claim> claims, SessionOptions options);
  MultiLock(BlockingSession session, std::vector<Claim> claims);
  // The same constructors for a list of names of any string type. All are locked exclusively.
  MultiLock(BlockingClient& client, internal::NameList names);
  MultiLock(BlockingClient& client, internal::NameList names, SessionOptions options);
  MultiLock(BlockingSession session, internal::NameList names);
  ~MultiLock();
  MultiLock(const MultiLock&) = delete;
  MultiLock& operator=(const MultiLock&) = delete;

  // These work as those of Lockable. try_lock_for() and try_lock_until() are inherited.
  void lock();
  [[nodiscard]] bool lock_or_stop(const std::stop_token& stop);
  [[nodiscard]] bool try_lock() { return try_lock_for(kTry); }
  void unlock();
  void hand_on();
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;  // one for all names
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 private:
  friend class internal::TimedLockable<MultiLock>;

  AcquireStatus Attempt(std::chrono::milliseconds wait, const std::stop_token& stop);

  const std::shared_ptr<internal::LockOwners> owners_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_MULTI_LOCK_H_
