// CachedLock is an exclusive lock that this process keeps until another client asks for it. While
// it is cached, locking and unlocking cost about as much as with a mutex, and use no network.
//
//   lockd::CachedLock resource(client, "resource1");      // one object for all threads
//   std::unique_lock guard(resource);
//   storage.Write(data, resource.token());
//
// The time from lock() to unlock() is called a section. If another client requests the lock, this
// process releases it at the end of the current section, or at once if there is none. The next
// section must then wait in the cluster's queue. Because the release takes a round trip, the other
// client's first try_lock() can fail although this process is idle. Other clients should therefore
// use try_lock_for().
//
// Use CachedLock if one process does most of the work on a resource. If several processes alternate
// all the time, each section costs as much as with a Lockable.
//
// All sections of one cached hold have the same fencing token, so the resource cannot tell a late
// write of one section from the writes of the next. Wait for every write to finish before unlock().
//
// While the session is in jeopardy, no section begins. Apart from that, sessions, loss and errors
// work as lockable.h describes. Between sections, a revoked hold passes on at once.
//
// Threading: any. The thread that locks must unlock or call hand_on(), or the process aborts.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_

#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include <lockd/blocking_client.h>
#include <lockd/detail/names.h>
#include <lockd/detail/timed_lockable.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_error.h>

namespace lockd {

class CachedLock : public internal::TimedLockable<CachedLock> {
 public:
  // These work as the constructors of Lockable.
  CachedLock(BlockingClient& client, std::string name);
  CachedLock(BlockingClient& client, std::string name, SessionOptions options);
  CachedLock(BlockingSession session, std::string name);
  template <typename Source, internal::StringView Name, typename... Options>
  CachedLock(Source&& source, const Name& name, Options... options)
      : CachedLock(std::forward<Source>(source), std::string(name), std::move(options)...) {}
  // Releases the cached hold, which a close of the client or session would only lose. Aborts the process
  // inside the caller's own section. During any other section, the session is lost, as in ~Lockable.
  ~CachedLock();
  CachedLock(const CachedLock&) = delete;
  CachedLock& operator=(const CachedLock&) = delete;

  // try_lock_for() and try_lock_until() are inherited.
  void lock();
  [[nodiscard]] bool lock_or_stop(const std::stop_token& stop);
  [[nodiscard]] bool try_lock() { return try_lock_for(kTry); }
  void unlock();
  void hand_on();

  // Any thread may call these. Between sections they describe the cached hold, if there is one.
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;
  // Only the thread that is in a section may use the result, and only until it unlocks.
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 private:
  friend class internal::TimedLockable<CachedLock>;

  AcquireStatus Attempt(std::chrono::milliseconds wait, const std::stop_token& stop);

  const std::shared_ptr<internal::CachedHold> hold_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_CACHED_LOCK_H_
