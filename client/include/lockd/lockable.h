// Lockable and SharedLockable give one named lock the interface of std::timed_mutex and
// std::shared_timed_mutex, for use with std::unique_lock, std::scoped_lock and std::shared_lock.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420"}});
//   lockd::Lockable invoices(client, "invoices");
//   std::unique_lock guard(invoices);
//   storage.Write(data, invoices.token());
//
// They follow the rules in docs/clients.md. A hold belongs to the thread that locked: unlock there,
// or call hand_on() first. A lost lock does not interrupt its guard, so check held(), and let the
// resource check the token. To replace a lost hold, call unlock() and then lock().
//
// After an operator has revoked the hold, that unlock() lets the next holder start.
//
// Without hand_on(), an unlock() in another thread still releases the hold of a single owner, but
// aborts the process if there are several readers. It is ignored, with a warning, if it looks like
// a mistake: the unlocking thread has itself failed to lock the mutex since the owner's lock().
//
// On failure, the try_lock functions return false, and LastLockError() has the cause. lock() throws
// std::system_error with one of these codes:
//
//   connection_aborted               the given session, the client or the cluster is gone
//   host_unreachable                 the first session could not be opened
//   invalid_argument                 the name or an option is invalid
//   operation_canceled               Client::Close ended the wait, or an operator revoked the grant
//                                    before it arrived
//   permission_denied                the policy forbids the request
//   resource_deadlock_would_occur    the thread already holds the name
//   resource_unavailable_try_again   a limit is reached
//
// If the thread holds the name through another mutex of the client, lock() throws only after 10 s,
// and a mutex that was made from a session warns instead. While another thread is in exit(), lock()
// waits 10 s for the process to end, and then throws. A wait never continues in another cluster.
//
// Threading: any. Threads may share one object. The cluster serves them in order of arrival.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_

#include <chrono>
#include <concepts>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include <lockd/blocking_client.h>
#include <lockd/detail/names.h>
#include <lockd/detail/timed_lockable.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_error.h>
#include <lockd/lock_mode.h>
#include <lockd/options.h>

namespace lockd {

class Lockable : public internal::TimedLockable<Lockable> {
 public:
  // Uses the client's own session (ClientOptions::session). If it is lost, a waiting call continues
  // in a new one.
  Lockable(BlockingClient& client, std::string name);
  // Uses a session of its own, with these options.
  Lockable(BlockingClient& client, std::string name, SessionOptions options);
  // Cannot be locked after this session has ended.
  Lockable(BlockingSession session, std::string name);
  // The same three with a string view as the name.
  template <typename Source, internal::StringView Name, typename... Options>
  Lockable(Source&& source, const Name& name, Options... options)
      : Lockable(std::forward<Source>(source), std::string(name), std::move(options)...) {}
  // Releases the calling thread's hold. A hold of another thread, or one that was handed on, may still
  // be in use, so it is lost instead, together with its session and that session's other locks.
  ~Lockable();
  Lockable(const Lockable&) = delete;
  Lockable& operator=(const Lockable&) = delete;

  // try_lock_for() and try_lock_until() are inherited.
  void lock();
  // Returns false, with nothing held, if a stop is requested before the lock is acquired.
  //
  //   if (!invoices.lock_or_stop(stop)) return;
  //   std::unique_lock guard(invoices, std::adopt_lock);
  [[nodiscard]] bool lock_or_stop(const std::stop_token& stop);
  [[nodiscard]] bool try_lock() { return try_lock_for(kTry); }
  // Sends the release, and does not wait for the reply. A later lock() in the same session is
  // ordered after it.
  void unlock();
  // Makes the calling thread's hold, if it has one, belong to no thread. Any thread may then unlock,
  // and the caller's next lock() waits like any other.
  void hand_on();

  // In a thread that owns the mutex, these describe that thread's own hold. In any other thread
  // they describe the hold of the first owner, or return false and zero if there is no owner.
  [[nodiscard]] bool held() const;
  [[nodiscard]] FencingToken token() const;
  // Returns the same hold, for example for lost(). If threads share the object, only an owner may
  // use the result, and only until it unlocks.
  [[nodiscard]] const DistributedLock& distributed_lock() const;

 protected:
  void Lock(LockMode mode);
  bool LockOrStop(LockMode mode, const std::stop_token& stop);
  bool TryFor(std::chrono::milliseconds wait, LockMode mode);
  AcquireStatus Attempt(std::chrono::milliseconds wait, const std::stop_token& stop,
                        LockMode mode = LockMode::kExclusive);

 private:
  friend class internal::TimedLockable<Lockable>;

  const std::shared_ptr<internal::LockOwners> owners_;
};

// A read-write lock: lock() is exclusive, and lock_shared() admits other readers. A reader may call
// lock_shared() again, but not lock().
class SharedLockable : public Lockable {
 public:
  using Lockable::Lockable;

  void lock_shared() { Lock(LockMode::kShared); }
  [[nodiscard]] bool lock_shared_or_stop(const std::stop_token& stop) {
    return LockOrStop(LockMode::kShared, stop);
  }
  [[nodiscard]] bool try_lock_shared() { return TryFor(kTry, LockMode::kShared); }
  template <typename Rep, typename Period>
  [[nodiscard]] bool try_lock_shared_for(std::chrono::duration<Rep, Period> wait) {
    return try_lock_shared_for(wait, std::stop_token());
  }
  template <typename Clock, typename Duration>
  [[nodiscard]] bool try_lock_shared_until(std::chrono::time_point<Clock, Duration> until) {
    return try_lock_shared_until(until, std::stop_token());
  }
  template <typename Rep, typename Period, std::same_as<std::stop_token> StopToken>
  [[nodiscard]] bool try_lock_shared_for(std::chrono::duration<Rep, Period> wait,
                                         const StopToken& stop) {
    return Attempt(lockd::TimeToWait(wait), stop, LockMode::kShared) == AcquireStatus::kGranted;
  }
  template <typename Clock, typename Duration, std::same_as<std::stop_token> StopToken>
  [[nodiscard]] bool try_lock_shared_until(std::chrono::time_point<Clock, Duration> until,
                                           const StopToken& stop) {
    return internal::TryUntil(until, [&](std::chrono::milliseconds wait) {
      return Attempt(wait, stop, LockMode::kShared);
    });
  }
  void unlock_shared() { unlock(); }
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCKABLE_H_
