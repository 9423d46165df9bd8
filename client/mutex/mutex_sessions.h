// MutexSessions acquires the holds of a mutex or a C handle, which belong to a thread. It uses
// either a session of the program, or the sessions of a client.
//
// Threading: any.
#ifndef LOCKD_CLIENT_MUTEX_MUTEX_SESSIONS_H_
#define LOCKD_CLIENT_MUTEX_MUTEX_SESSIONS_H_

#include <memory>
#include <vector>

#include <lockd/blocking_client.h>
#include "client/calls/session_source.h"
#include "client/mutex/lock_deadline.h"
#include "client/net/warnings.h"

namespace lockd::internal {

class MutexSessions {
 public:
  explicit MutexSessions(BlockingSession session);
  explicit MutexSessions(BlockingClient& client);  // uses the client's own session
  MutexSessions(BlockingClient& client, SessionOptions options);

  // Waits for the lock until the deadline. If reopens() is true, all sessions of the wait must
  // belong to `*cluster`; if that id is zero, the first session sets it. The hold belongs to the calling
  // thread. If reopens() is true, a call without a limit returns kDeadlock once another hold of that
  // thread has blocked it for kLongWait.
  AcquireResult Acquire(const LockRequest& request, const LockDeadline& deadline,
                        ClusterId* cluster) const;

  [[nodiscard]] bool reopens() const { return source_ != nullptr; }
  [[nodiscard]] const std::shared_ptr<SessionSource>& source() const { return source_; }
  [[nodiscard]] const Warnings& warnings() const;
  // Returns one of `wanted` that conflicts with a hold of the calling thread, or null.
  [[nodiscard]] const Claim* FindOwnHold(const std::vector<Claim>& wanted,
                                         const HoldState* ignored = nullptr) const;
  // Takes the result of a try_lock function. Logs the first failure of each kind, unless the lock was
  // merely busy. An outage is logged again after a success.
  void LogAttempt(const std::vector<Claim>& claims, const AcquireResult& result) const;
  // Returns the result of an attempt in a forked child, and logs it in the same way.
  AcquireResult RefuseInherited(const std::vector<Claim>& claims,
                                const LockDeadline& deadline) const;

 private:
  MutexSessions(BlockingClient& client, std::shared_ptr<SessionSource> source);
  AcquireResult AcquireOnce(LockRequest request, const LockDeadline& deadline,
                            ClusterId* cluster) const;

  // Either given_ is set, or the two members before it are.
  std::shared_ptr<BackgroundLoop> loop_;  // first, because the source lives in it
  std::shared_ptr<SessionSource> source_;
  BlockingSession given_;
  std::shared_ptr<MutexScope> scope_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_MUTEX_MUTEX_SESSIONS_H_
