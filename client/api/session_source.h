// SessionSource provides the session for the mutex types. It either wraps a session of the program,
// or opens sessions on a client: the first when it is needed, and a new one after each loss.
//
// Threading: any (locked).
#ifndef LOCKD_CLIENT_API_SESSION_SOURCE_H_
#define LOCKD_CLIENT_API_SESSION_SOURCE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include <lockd/blocking_client.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/api/lock_deadline.h"
#include "client/driver/thread_holds.h"
#include "client/driver/warnings.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

class SessionSource : public std::enable_shared_from_this<SessionSource> {
 public:
  static std::shared_ptr<SessionSource> Of(BlockingSession session);
  static std::shared_ptr<SessionSource> Of(BlockingClient& client, SessionOptions options);
  // Returns the source that the client's mutexes share by default.
  static std::shared_ptr<SessionSource> Of(BlockingClient& client) {
    return client.mutex_sessions_;
  }

  // Waits for the lock until the deadline. If the session is lost and reopens() is true, the wait
  // continues in a new session. All these sessions must belong to `*cluster`; if that id is zero,
  // the first session sets it. The hold belongs to the calling thread. If reopens() is true, a call
  // without a limit returns kDeadlock once another hold of that thread has blocked it for kLongWait.
  AcquireResult Acquire(const LockRequest& request, const LockDeadline& deadline,
                        ClusterId* cluster);
  // Opens a session unless one is live. Returns kGranted without a lock, or fails as Acquire would.
  AcquireResult Open(const LockDeadline& deadline);

  // These two require reopens(). The last session may have ended.
  [[nodiscard]] const absl::Status& client_options_status() const;
  [[nodiscard]] BlockingSession LastSession() ABSL_LOCKS_EXCLUDED(mutex_);

  [[nodiscard]] bool reopens() const { return loop_ != nullptr; }
  [[nodiscard]] bool is_quiet() const;
  // Returns one of `wanted` that conflicts with a hold of the calling thread, or null.
  [[nodiscard]] const Claim* FindOwnHold(const std::vector<Claim>& wanted,
                                         const HoldState* ignored = nullptr) const;
  // Takes the result of a try_lock function. Logs the first failure of each kind, unless the lock was
  // merely busy. An outage is logged again after a success.
  void LogAttempt(const std::vector<Claim>& claims, const AcquireResult& result);

 private:
  [[nodiscard]] ThreadHolds& thread_holds() const;
  AcquireResult AcquireInAnySession(LockRequest request, const LockDeadline& deadline,
                                    ClusterId* cluster);
  // If reopens() is false, returns the program's session, even if it has ended. Otherwise returns
  // the live session, or opens a new one, which must be in `cluster` unless that id is zero.
  absl::StatusOr<BlockingSession> GetSession(const LockDeadline& deadline, ClusterId cluster)
      ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool HasLiveSession() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  [[nodiscard]] bool IsWorthRetrying(const LockDeadline& deadline,
                                     const LockDeadline& first_open) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnOpened(absl::StatusOr<Session> opened) ABSL_LOCKS_EXCLUDED(mutex_);

  // Constant after Of(). Either given_ is set, or the three members before it are.
  std::shared_ptr<BackgroundLoop> loop_;
  std::shared_ptr<ClientShared> shared_;
  SessionOptions options_;
  BlockingSession given_;

  std::atomic<uint32_t> logged_statuses_{0};  // a bit for each AcquireStatus
  Mutex mutex_;
  CondVar opened_;
  Session session_ ABSL_GUARDED_BY(mutex_);  // the last one that was opened
  bool is_opening_ ABSL_GUARDED_BY(mutex_) = false;
  LockDeadline open_timeout_ ABSL_GUARDED_BY(mutex_){kTry};  // of the last open that was started
  uint64_t attempts_ ABSL_GUARDED_BY(mutex_) = 0;            // counts finished opens
  absl::Status last_open_ ABSL_GUARDED_BY(mutex_);           // the result of the last of them
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_SESSION_SOURCE_H_
