// SessionSource opens a session when a wait needs one, and another after each loss. The waits that
// share a source (lock_wait.h) share its session, and its open.
//
// The source does not own its session. It only keeps an unused one open for some time.
//
// Threading: any thread may create and destroy a source, and call its const functions. The rest is
// loop only.
#ifndef LOCKD_CLIENT_CALLS_SESSION_SOURCE_H_
#define LOCKD_CLIENT_CALLS_SESSION_SOURCE_H_

#include <atomic>
#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include <lockd/options.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/calls/client_shared.h"

namespace lockd::internal {

// Fills the options that are not set with those of the client.
[[nodiscard]] SessionOptions Inherit(SessionOptions options, const SessionOptions& of_client);

class SessionSource : public std::enable_shared_from_this<SessionSource> {
 public:
  // The session of an asynchronous client keeps its io_context running, so it is closed when it has
  // been unused for this long. That of a BlockingClient stays open for as long as the source exists.
  static constexpr std::chrono::milliseconds kIdleMax{1'000};

  struct Opened {
    absl::StatusOr<std::shared_ptr<SessionCore>> session;
    bool has_timed_out = false;  // false if the open has failed early, as it does at a quota
  };
  using OnOpened = absl::AnyInvocable<void(const Opened&)>;

  SessionSource(std::shared_ptr<ClientShared> shared, SessionOptions options, OpenTerms terms = {});
  ~SessionSource();
  SessionSource(const SessionSource&) = delete;
  SessionSource& operator=(const SessionSource&) = delete;

  [[nodiscard]] const std::shared_ptr<ClientShared>& shared() const { return shared_; }
  [[nodiscard]] std::chrono::milliseconds operation_timeout() const;
  [[nodiscard]] bool has_opened() const { return has_opened_; }

  // Returns the current session, or null if it is known to have ended.
  [[nodiscard]] std::shared_ptr<SessionCore> Find() const;
  // Joins the open in progress, or starts one in `cluster`, which may be zero. Only a new open uses
  // `kind` and `before_open` (OpenTerms).
  void Open(ClusterId cluster, client::OpenKind kind, SessionCore::BeforeOpen before_open,
            OnOpened done);
  // Returns why the open in progress has not succeeded yet, or an empty string.
  [[nodiscard]] std::string DescribeOpen() const;
  // Stops using `session`, which is closed when its last hold has gone.
  void Forget(SessionCore& session);

 private:
  absl::StatusOr<std::shared_ptr<SessionCore>> Adopt(const absl::StatusOr<Session>& opened);

  const std::shared_ptr<ClientShared> shared_;
  const SessionOptions options_;
  const OpenTerms terms_;
  std::atomic<bool> has_opened_{false};
  std::weak_ptr<SessionCore> session_;
  // The open's completion owns these, because they own the source.
  std::weak_ptr<std::vector<OnOpened>> waiting_;
  std::weak_ptr<CallCancellation> open_;
  boost::asio::cancellation_signal cancel_open_;
};

// Returns the source of the client's own session if that has these options, and otherwise a new one.
[[nodiscard]] std::shared_ptr<SessionSource> SourceFor(const Client& client,
                                                       const SessionOptions& options);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_SESSION_SOURCE_H_
