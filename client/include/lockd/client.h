// Client gives asynchronous access to a lockd cluster: it acquires locks, reads their state, and
// makes admin calls.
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
//
// Every call supports cancellation of any type, and then completes with Cancelled unless it has
// already finished. An admin call that completes with Cancelled or Unavailable may have taken
// effect. The first call of a client with several endpoints may take 0.5 s to notice a
// cancellation. Any call fails with FailedPrecondition if the endpoints belong to several clusters.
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
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

#include <lockd/base/policy.h>
#include <lockd/completion.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/time_to_wait.h>
#include <lockd/watch.h>

namespace lockd {

namespace internal {
struct ClientShared;
class SessionSource;

// Checks the options; draws the seed.
std::shared_ptr<ClientShared> MakeClientShared(const boost::asio::any_io_executor& executor,
                                               ClientOptions options,
                                               const std::shared_ptr<BackgroundLoop>& background);

void StartAcquire(const std::shared_ptr<ClientShared>& shared,
                  std::shared_ptr<SessionSource> source, LockRequest request,
                  boost::asio::cancellation_slot slot, Completion<AcquireResult> done);
void StartOpen(std::shared_ptr<ClientShared> shared, SessionOptions options,
               boost::asio::cancellation_slot slot, Completion<absl::StatusOr<Session>> done);
void StartResume(std::shared_ptr<ClientShared> shared, std::string ticket,
                 boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<ResumedSession>> done);
void StartClose(std::shared_ptr<ClientShared> shared, boost::asio::cancellation_slot slot,
                Completion<absl::Status> done);
void StartLeader(std::shared_ptr<ClientShared> shared, std::string name, ReadOptions options,
                 boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<std::optional<HoldRecord>>> done);

// Starts a read or an admin call. The library defines the calls, and instantiates this template for
// each of them.
template <typename Call, typename Result, typename... Args>
struct CallStarter {
  static void Start(std::shared_ptr<ClientShared> shared, Args... args,
                    boost::asio::cancellation_slot slot, Completion<Result> done);
};

struct ChangeMembersCall;
struct ChangeSettingsCall;
struct EndSessionCall;
struct GetLockCall;
struct GetPolicyCall;
struct GetSettingsCall;
struct GetStatusCall;
struct ListLocksCall;
struct ListSessionsCall;
struct RaiseFeatureLevelCall;
struct ReadSnapshotCall;
struct SaveSnapshotCall;
struct SetPolicyCall;
struct TakeSnapshotCall;
struct TransferCall;
struct UnlockCall;
}  // namespace internal

class Client {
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

  // For BlockingClient::async(), the executor runs its work on the callback thread. End that work before
  // you destroy the BlockingClient: a timer or socket that still waits is never completed or freed.
  [[nodiscard]] executor_type get_executor() const noexcept {
    internal::build::CheckSharedContext();
    return context_.executor();
  }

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
  auto Acquire(internal::NameRef name, AcquireOptions options = {}, CompletionToken&& token = {}) {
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
  // These options are no default argument, which g++ 12 would destroy twice in a co_await (session.h).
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

  // void(absl::StatusOr<std::vector<SessionRecord>>). Lists all sessions in order of id.
  template <typename CompletionToken = internal::DefaultToken>
  auto ListSessions(ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::ListSessionsCall, absl::StatusOr<std::vector<SessionRecord>>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<NodeStatus>). Returns the status of the node at this address. Without a
  // `timeout` or `connect_timeout`, it gives up after 2 s unless the node has begun a TLS handshake.
  template <typename CompletionToken = internal::DefaultToken>
  auto GetStatus(std::string endpoint, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::GetStatusCall, absl::StatusOr<NodeStatus>>(
        std::forward<CompletionToken>(token), std::move(endpoint), options);
  }

  // Returns a stream of the events of one lock, or of all locks with a prefix (watch.h).
  [[nodiscard]] lockd::Watch Watch(WatchOptions options) const;

  // void(absl::StatusOr<UnlockRecord>). Ends the hold of another client, or frees a delayed name.
  // The next waiter gets the lock when the holder has confirmed the loss, or after the TTL of the
  // holder's session at the latest.
  template <typename CompletionToken = internal::DefaultToken>
  auto Unlock(std::string name, UnlockOptions options, CompletionToken&& token = {}) {
    return InitiateCall<internal::UnlockCall, absl::StatusOr<UnlockRecord>>(
        std::forward<CompletionToken>(token), std::move(name), std::move(options));
  }
  template <internal::TokenInPlaceOf<UnlockOptions> CompletionToken = internal::DefaultToken>
  auto Unlock(std::string name, CompletionToken&& token = {}) {
    return Unlock(std::move(name), UnlockOptions(), std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<EndSessionRecord>). Ends the session of another client with all its locks,
  // in the same way as Unlock.
  template <typename CompletionToken = internal::DefaultToken>
  auto EndSession(SessionId session, EndSessionOptions options, CompletionToken&& token = {}) {
    return InitiateCall<internal::EndSessionCall, absl::StatusOr<EndSessionRecord>>(
        std::forward<CompletionToken>(token), session, std::move(options));
  }
  template <internal::TokenInPlaceOf<EndSessionOptions> CompletionToken = internal::DefaultToken>
  auto EndSession(SessionId session, CompletionToken&& token = {}) {
    return EndSession(session, EndSessionOptions(), std::forward<CompletionToken>(token));
  }

  // void(absl::StatusOr<TransferRecord>). Transfers the leadership to node `to`, or to the most up-
  // to-date node if `to` is zero. If the reply is lost, the client repeats the request, which with
  // zero may transfer the leadership twice.
  template <typename CompletionToken = internal::DefaultToken>
  auto TransferLeadership(NodeId to, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::TransferCall, absl::StatusOr<TransferRecord>>(
        std::forward<CompletionToken>(token), to, options);
  }

  // void(absl::StatusOr<FeatureLevelRecord>). Raises the cluster's feature level now, if every
  // member supports it. Older versions of lockd cannot join afterwards.
  template <typename CompletionToken = internal::DefaultToken>
  auto RaiseFeatureLevel(ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::RaiseFeatureLevelCall, absl::StatusOr<FeatureLevelRecord>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<std::vector<Setting>>). Returns the cluster-wide limits.
  template <typename CompletionToken = internal::DefaultToken>
  auto GetSettings(ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::GetSettingsCall, absl::StatusOr<std::vector<Setting>>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<std::vector<Setting>>). Changes these settings atomically, and returns all
  // settings. After InvalidArgument nothing has changed, and the message gives the allowed values.
  // If the reply is lost, the client repeats the request, which may undo another operator's
  // concurrent change of the same settings.
  template <typename CompletionToken = internal::DefaultToken>
  auto ChangeSettings(std::vector<Setting> changes, ReadOptions options = {},
                      CompletionToken&& token = {}) {
    return InitiateCall<internal::ChangeSettingsCall, absl::StatusOr<std::vector<Setting>>>(
        std::forward<CompletionToken>(token), std::move(changes), options);
  }

  // void(absl::StatusOr<Policy>). Returns the access policy (ACL) from the leader.
  template <typename CompletionToken = internal::DefaultToken>
  auto GetPolicy(ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::GetPolicyCall, absl::StatusOr<Policy>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::Status). Replaces the policy, or removes it if `policy` is empty. After
  // InvalidArgument nothing has changed. One cause is a policy that would keep this client from
  // setting the next one. A large policy is sent in chunks, each with its own timeout, and takes
  // effect atomically.
  template <typename CompletionToken = internal::DefaultToken>
  auto SetPolicy(Policy policy, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::SetPolicyCall, absl::Status>(std::forward<CompletionToken>(token),
                                                               std::move(policy), options);
  }

  // void(absl::StatusOr<ChangeMembersRecord>). Adds, removes or promotes a member, or updates its
  // address, and completes when the change is committed. If the reply is lost, the client repeats
  // the request: an add then completes with kDone and the same id, and a removal with
  // kNoSuchMember. After Unavailable, repeat the call or list the members.
  template <typename CompletionToken = internal::DefaultToken>
  auto ChangeMembers(MemberChange change, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::ChangeMembersCall, absl::StatusOr<ChangeMembersRecord>>(
        std::forward<CompletionToken>(token), std::move(change), options);
  }

  // void(absl::StatusOr<SnapshotRecord>). Makes the node at this address take a snapshot, and
  // completes when it is verified and on that node's disk. The snapshot includes everything that
  // was committed before the call, unless `stale` is set. Fails with ResourceExhausted if the node
  // cannot write it now, and with Unavailable if the node does not reply or is behind, or if there
  // is no leader.
  template <typename CompletionToken = internal::DefaultToken>
  auto TakeSnapshot(std::string endpoint, SnapshotOptions options = {},
                    CompletionToken&& token = {}) {
    return InitiateCall<internal::TakeSnapshotCall, absl::StatusOr<SnapshotRecord>>(
        std::forward<CompletionToken>(token), std::move(endpoint), options);
  }

  // Receives the next bytes of a snapshot's content, where completion handlers run by default. If
  // it returns an error or throws, the call ends with an error.
  using SnapshotSink = absl::AnyInvocable<absl::Status(absl::string_view content)>;
  // void(absl::Status). Passes the content of a snapshot on this node to `sink`, in chunks. The
  // timeout applies to each chunk, and the client reconnects if necessary. Returns OK if the
  // content is complete and its checksum matches, NotFound if the node no longer has the snapshot,
  // and DataLoss if the node cannot read it or the checksum differs.
  template <typename CompletionToken = internal::DefaultToken>
  auto ReadSnapshot(std::string endpoint, SnapshotRecord snapshot, SnapshotSink sink,
                    ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::ReadSnapshotCall, absl::Status>(
        std::forward<CompletionToken>(token), std::move(endpoint), std::move(snapshot),
        std::move(sink), options);
  }

  // Makes the downloaded content durable, for example with fsync and rename. It runs like the sink.
  using SnapshotCommit = absl::AnyInvocable<absl::Status()>;
  // void(absl::Status). Makes a backup that the node's metrics count: does what ReadSnapshot does,
  // calls `commit`, and confirms its success to the node. If the call fails although `commit` has
  // succeeded, the backup is saved but may not be counted.
  template <typename CompletionToken = internal::DefaultToken>
  auto SaveSnapshot(std::string endpoint, SnapshotRecord snapshot, SnapshotSink sink,
                    SnapshotCommit commit, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::SaveSnapshotCall, absl::Status>(
        std::forward<CompletionToken>(token), std::move(endpoint), std::move(snapshot),
        std::move(sink), std::move(commit), options);
  }

  [[nodiscard]] const std::vector<std::string>& endpoints() const;

  // Internal: starts an asynchronous operation. Calls
  // start(std::shared_ptr<internal::ClientShared>, args..., slot, internal::Completion<Result>).
  template <typename Result, typename Start, typename CompletionToken, typename... Args>
  auto Initiate(Start start, CompletionToken&& token, Args... args) {
    return internal::Initiate<Result>(context_, start, std::forward<CompletionToken>(token),
                                      shared(), std::move(args)...);
  }
  // Internal: Initiate for the reads and the admin calls.
  template <typename Call, typename Result, typename CompletionToken, typename... Args>
  auto InitiateCall(CompletionToken&& token, Args... args) {
    return Initiate<Result>(&internal::CallStarter<Call, Result, Args...>::Start,
                            std::forward<CompletionToken>(token), std::move(args)...);
  }

 private:
  friend struct internal::Internals;

  // Aborts the process if the client was moved from.
  [[nodiscard]] const std::shared_ptr<internal::ClientShared>& shared() const;

  internal::CompletionContext context_;
  std::shared_ptr<internal::ClientShared> shared_;
  std::shared_ptr<internal::SessionSource> source_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_
