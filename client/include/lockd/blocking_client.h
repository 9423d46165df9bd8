// BlockingClient: the client for programs without an event loop. Everything, keep-alives included,
// runs on one background thread of its own. So the program may compute or block for any time.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420"}});
//   absl::StatusOr<lockd::BlockingSession> session = client.OpenSession({.ttl = 10s});
//   lockd::AcquireResult result = session->Acquire("resource1", {.wait = 5s});
//   ...
//   session->Release(std::move(result.lock));
//
// The asynchronous functions can be used as well (`session->async()`, with callbacks or
// asio::use_future). Their completions run on the background thread; do not block it.
//
// The destructor closes the sessions that are still open, waits at most one second for the answers,
// and joins the thread. Locks and sessions that outlive the client are lost. They are still safe to
// use and to destroy.
//
// Threading: any, except the background thread: it would wait for itself.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/client.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/watch.h>

namespace lockd {

namespace internal {
class BackgroundLoop;
}

class BlockingSession {
 public:
  BlockingSession() = default;  // no session: only assignment and destruction are allowed

  // Blocks for at most `options.wait` and 0.5 s for the answer; with kTry, for at most the
  // operation timeout.
  [[nodiscard]] AcquireResult Acquire(std::string name, AcquireOptions options = {}) const;
  // Several names, or one with a value.
  [[nodiscard]] AcquireResult Acquire(LockRequest request) const;
  // These block for at most the operation timeout.
  ReleaseStatus Release(DistributedLock lock) const;
  SetValueStatus SetValue(const DistributedLock& lock, std::string value) const;
  // Blocks as an acquire does. If no leader answers, it blocks until the session is lost.
  ConvertResult Convert(const DistributedLock& lock, LockMode mode,
                        ConvertOptions options = {}) const;
  absl::Status Close() const;
  // Session::WriteTicket: for BlockingClient::ResumeSession in another process.
  [[nodiscard]] absl::StatusOr<std::string> WriteTicket() const;

  [[nodiscard]] SessionId id() const { return session_.id(); }
  [[nodiscard]] SessionState state() const { return session_.state(); }
  [[nodiscard]] SessionValidity validity() const { return session_.validity(); }
  [[nodiscard]] std::stop_token lost() const { return session_.lost(); }
  [[nodiscard]] const Session& async() const { return session_; }

 private:
  friend class BlockingClient;
  BlockingSession(std::shared_ptr<internal::BackgroundLoop> loop, Session session)
      : loop_(std::move(loop)), session_(std::move(session)) {}
  // Declared first, because it must be destroyed last.
  std::shared_ptr<internal::BackgroundLoop> loop_;
  Session session_;
};

// As ResumedSession.
struct BlockingResumedSession {
  BlockingSession session;
  std::vector<DistributedLock> locks;
};

// What happens to locks (watch.h).
class BlockingWatch {
 public:
  BlockingWatch() = default;  // no watch: only assignment and destruction are allowed

  // Blocks until something happens. DeadlineExceeded: nothing has within `wait`; call it again.
  [[nodiscard]] absl::StatusOr<LockEvent> Next(
      std::chrono::milliseconds wait = kWaitWithoutLimit) const;
  [[nodiscard]] const Watch& async() const { return watch_; }

 private:
  friend class BlockingClient;
  // Declared first, because it must be destroyed last.
  std::shared_ptr<internal::BackgroundLoop> loop_;
  Watch watch_;
};

class BlockingClient {
 public:
  explicit BlockingClient(ClientOptions options = {});
  ~BlockingClient();
  BlockingClient(const BlockingClient&) = delete;
  BlockingClient& operator=(const BlockingClient&) = delete;

  [[nodiscard]] absl::StatusOr<BlockingSession> OpenSession(SessionOptions options = {});
  [[nodiscard]] absl::StatusOr<BlockingResumedSession> ResumeSession(std::string ticket);
  [[nodiscard]] absl::StatusOr<LockRecord> GetLock(std::string name, ReadOptions options = {});
  [[nodiscard]] absl::StatusOr<std::vector<LockRecord>> ListLocks(std::string prefix,
                                                                  ReadOptions options = {});
  [[nodiscard]] absl::StatusOr<std::vector<SessionRecord>> ListSessions(ReadOptions options = {});
  [[nodiscard]] absl::StatusOr<NodeStatus> GetStatus(std::string endpoint,
                                                     ReadOptions options = {});
  [[nodiscard]] BlockingWatch Watch(WatchOptions options) const;
  // For operators, who end what is somebody else's; see Client.
  [[nodiscard]] absl::StatusOr<UnlockRecord> Unlock(std::string name, UnlockOptions options = {});
  [[nodiscard]] absl::StatusOr<EndSessionRecord> EndSession(SessionId session,
                                                            EndSessionOptions options = {});

  [[nodiscard]] const std::vector<std::string>& endpoints() const;
  // For asynchronous calls beside the blocking ones.
  [[nodiscard]] Client& async();

 private:
  std::shared_ptr<internal::BackgroundLoop> loop_;
  std::shared_ptr<internal::ClientShared> shared_;
  std::unique_ptr<Client> client_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_CLIENT_H_
