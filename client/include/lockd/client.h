// Client gives asynchronous access to a lockd cluster: it acquires locks and reads their state.
// It inherits the calls for operators from admin_calls.h.
//
//   asio::awaitable<void> Work(lockd::Client& client) {
//     lockd::AcquireResult result = co_await client.Acquire("a", 5s);
//     if (result) co_await Write(result.lock.token());
//   }
//
//   asio::io_context context;
//   lockd::Client client(context, lockd::ClientOptions::FromEnvironment());
//   asio::co_spawn(context, Work(client), asio::detached);
//   context.run();
//
// Programs without an event loop use BlockingClient (blocking_client.h).
//
// Reads need no session. By default they are linearizable: the leader replies, and the reply
// includes everything that was acknowledged before the call. If a reply is older than an earlier
// one, the client repeats the read.
//
// The client finds the leader through its endpoints, which need not include the leader. A session
// learns the addresses of all members, so it survives the replacement of the endpoints. New
// sessions and reads start at the endpoints, so one of them must still be a member.
//
// The last argument of each call is an Asio completion token. The default is asio::deferred, so a call
// without one starts only when it is awaited. Close, Release and ReleaseUnused have no default.
// A call's comment begins with its completion signature: void(R) means that co_await returns an R.
//
// Every call supports cancellation of any type, and then completes with Cancelled unless it has
// already finished. The first call of a client with several endpoints may take 0.5 s to notice a
// cancellation. If the endpoints belong to several clusters, Acquire returns kInvalid, and other
// calls fail with FailedPrecondition.
//
// The execution context must outlive the client and everything that comes from it. Any number of
// threads may run it. Unless the executor is a strand, handlers and stop callbacks then run
// concurrently. The executor also sends the keep-alives, so handlers must not block it. If they may,
// use BlockingClient::async(), which has a thread for callbacks.
//
// Threading: any. Handlers run on their own executor, by default on the client's.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/admin_calls.h>
#include <lockd/detail/acquire_forms.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/name_ref.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/time_to_wait.h>
#include <lockd/watch.h>

namespace lockd {

class Client : public AdminCalls {
 public:
  using executor_type = boost::asio::any_io_executor;

  Client(const executor_type& executor, ClientOptions options)
      : Client(internal::MakeClientShared(executor, std::move(options), nullptr)) {
    internal::build::CheckSharedContext();
  }
  Client(boost::asio::io_context& context, ClientOptions options)
      : Client(context.get_executor(), std::move(options)) {}
  // Takes any other execution context, such as an asio::thread_pool.
  template <std::derived_from<boost::asio::execution_context> Context>
  Client(Context& context, ClientOptions options)
      : Client(context.get_executor(), std::move(options)) {}
  // Internal: for BlockingClient.
  explicit Client(std::shared_ptr<internal::ClientShared> shared);
  // Pending calls and holds continue without the client. To end them, call Close.
  ~Client();
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;

  // void(AcquireResult). Acquires the lock in the client's own session (ClientOptions::session).
  // The client opens that session when it needs one, and opens another after a loss. It closes the
  // session a second after its last hold or wait, so that io_context::run can return.
  //
  // A wait survives outages: if the session is lost, it queues again within its original limit. Until
  // the client has opened its first session, the endpoints may be wrong, so a wait without a limit
  // then ends with kUnavailable after the operation timeout.
  //
  // Locks are not re-entrant: two acquires of one name exclude each other, as those of two processes
  // do. A cancellation completes with kCancelled, and leaves nothing held or queued.
  template <typename CompletionToken = internal::DefaultToken>
  auto Acquire(NameRef name, AcquireOptions options = {}, CompletionToken&& token = {}) {
    return Acquire(LockRequest::For(name, options), std::forward<CompletionToken>(token));
  }
  // Takes several names as a list or a std::vector<std::string>. The options apply to every name.
  template <internal::NamesBeyondRef Names = internal::AcquireList,
            typename CompletionToken = internal::DefaultToken>
  auto Acquire(const Names& names, AcquireOptions options = {}, CompletionToken&& token = {}) {
    return Acquire(internal::RequestFor(names, options), std::forward<CompletionToken>(token));
  }
  // Takes only a timeout, of any duration type.
  template <internal::AnyNames Names = internal::AcquireList, typename Rep, typename Period,
            typename CompletionToken = internal::DefaultToken>
  auto Acquire(const Names& names, std::chrono::duration<Rep, Period> wait,
               CompletionToken&& token = {}) {
    return Acquire(names, AcquireOptions{.wait = lockd::TimeToWait(wait)},
                   std::forward<CompletionToken>(token));
  }
  // Takes the default options.
  template <internal::AnyNames Names = internal::AcquireList,
            internal::TokenInPlaceOf<AcquireOptions> CompletionToken>
  auto Acquire(const Names& names, CompletionToken&& token) {
    return Acquire(names, AcquireOptions(), std::forward<CompletionToken>(token));
  }
  // The general form, for a value, deadlock detection, or names with different modes.
  template <typename CompletionToken = internal::DefaultToken>
  auto Acquire(LockRequest request, CompletionToken&& token = {}) {
    return Initiate<AcquireResult>(&internal::StartAcquire, std::forward<CompletionToken>(token),
                                   source_, std::move(request));
  }

  // void(absl::StatusOr<Session>). Fails with Unavailable if no leader replies within the operation
  // timeout or if a quota or limit is reached, and with InvalidArgument for an invalid option.
  //
  // After a cancellation, the client closes the session in the background if the cluster has opened
  // it. If no reply arrives within the operation timeout, that empty session expires by its TTL.
  template <typename CompletionToken = internal::DefaultToken>
  auto OpenSession(SessionOptions options, CompletionToken&& token = {}) {
    return Initiate<absl::StatusOr<Session>>(
        &internal::StartOpen, std::forward<CompletionToken>(token), std::move(options));
  }
  // Takes the default options. (g++ 12 would destroy a default argument twice in a co_await.)
  template <internal::TokenInPlaceOf<SessionOptions> CompletionToken = internal::DefaultToken>
  auto OpenSession(CompletionToken&& token = {}) {
    return OpenSession(SessionOptions(), std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<ResumedSession>). Takes over a session and its locks, with a ticket from
  // Session::WriteTicket. Fails with FailedPrecondition if the ticket was already used, NotFound if
  // the session has ended, InvalidArgument if the ticket is malformed, and Unavailable if no
  // leader replies within the TTL.
  //
  // After Cancelled, the ticket is unused. Once a node has answered, the call ignores
  // cancellation, because giving up could lose the locks.
  template <typename CompletionToken = internal::DefaultToken>
  auto ResumeSession(std::string ticket, CompletionToken&& token = {}) {
    return Initiate<absl::StatusOr<ResumedSession>>(
        &internal::StartResume, std::forward<CompletionToken>(token), std::move(ticket));
  }

  // void(absl::StatusOr<LockRecord>). A name that was never used is a free lock.
  template <typename CompletionToken = internal::DefaultToken>
  auto GetLock(std::string name, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::GetLockCall, absl::StatusOr<LockRecord>>(
        std::forward<CompletionToken>(token), std::move(name), options);
  }
  template <internal::TokenInPlaceOf<ReadOptions> CompletionToken>
  auto GetLock(std::string name, CompletionToken&& token) {
    return GetLock(std::move(name), ReadOptions(), std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<std::optional<HoldRecord>>). Returns the hold of the leader of this election
  // (async_election.h), or nullopt if there is no leader.
  template <typename CompletionToken = internal::DefaultToken>
  auto Leader(std::string name, ReadOptions options = {}, CompletionToken&& token = {}) {
    return Initiate<absl::StatusOr<std::optional<HoldRecord>>>(
        &internal::StartLeader, std::forward<CompletionToken>(token), std::move(name), options);
  }
  template <internal::TokenInPlaceOf<ReadOptions> CompletionToken>
  auto Leader(std::string name, CompletionToken&& token) {
    return Leader(std::move(name), ReadOptions(), std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<std::vector<LockRecord>>). Lists the held locks with this prefix, in order
  // of name. The list is read in pages, so a lock that is acquired or released during the call may
  // be missing. A free lock that is about to pass to a waiter can appear too, without holders.
  // Fails with PermissionDenied unless the policy lets the client read the whole prefix. Only with an
  // empty prefix does the list omit what the client may not read.
  template <typename CompletionToken = internal::DefaultToken>
  auto ListLocks(std::string prefix, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::ListLocksCall, absl::StatusOr<std::vector<LockRecord>>>(
        std::forward<CompletionToken>(token), std::move(prefix), options);
  }

  // Returns a stream of the events of one lock, or of all locks with a prefix (watch.h).
  [[nodiscard]] lockd::Watch Watch(WatchOptions options) const;

  // void(absl::Status). Shuts the client down, so that io_context::run can return. It cancels the
  // pending calls, including watches, WaitForLoss and elections, but not releases or SetValue.
  // Later calls on the client are cancelled too.
  //
  // Holds stay valid. The client's own sessions end when the program has released all their holds,
  // including lost ones and that of a CachedLock, and the call completes then. Do not await it while
  // you keep such a hold. A session from OpenSession or ResumeSession stays open until you close or
  // drop it.
  //
  // The result is DeadlineExceeded if the cluster has not confirmed the end. After Cancelled, the
  // close continues in the background.
  template <typename CompletionToken>
  auto Close(CompletionToken&& token) {
    return Initiate<absl::Status>(&internal::StartClose, std::forward<CompletionToken>(token));
  }

  // For BlockingClient::async(), the executor runs its work on the callback thread. End that work before
  // you destroy the BlockingClient: a timer or socket that still waits is never completed or freed.
  [[nodiscard]] executor_type get_executor() const noexcept {
    internal::build::CheckSharedContext();
    return context_.executor();
  }

  [[nodiscard]] const std::vector<std::string>& endpoints() const;

 private:
  friend struct internal::Internals;

  std::shared_ptr<internal::SessionSource> source_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_
