// Client: asynchronous access to a cluster of lockd nodes. It opens sessions, reads what the
// cluster holds, and has the calls for operators.
//
//   asio::io_context context;
//   lockd::Client client(context, {.endpoints = {"node-a:7420", "node-b:7420", "node-c:7420"}});
//   asio::co_spawn(context, Work(client), asio::detached);
//   context.run();
//
// Programs without an event loop use BlockingClient (blocking_client.h).
//
// Reads need no session. By default the leader answers, and the answer contains everything that was
// acknowledged before the call. If an answer is older than one that this client has seen before,
// the client asks again.
//
// The client asks the endpoints for the leader. The leader itself need not be among them. A session
// learns the addresses of all members, and outlives the replacement of the endpoints. New sessions
// and reads begin at the endpoints, so one of these has to be a member then (README.md).
//
// Every call supports cancellation of any type, and then ends with Cancelled, unless it was done
// before. A cancelled call that changes something may have taken effect, as one that ends with
// Unavailable. OpenSession and ResumeSession promise more, see there. The first call of a client
// with several endpoints may take up to 0.5 s to notice its cancellation.
//
// The io_context must outlive the client and everything that comes from it. Any number of threads
// may run it. It also sends the keep-alives, so its handlers and the stop callbacks of locks must
// not block. If they may block, use BlockingClient::async(), which has a thread for callbacks.
//
// Threading: any. Handlers run on their own executor, by default on the io_context.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

#include <lockd/base/policy.h>
#include <lockd/completion.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/session.h>
#include <lockd/watch.h>

namespace lockd {

namespace internal {
struct ClientShared;

void StartOpen(std::shared_ptr<ClientShared> shared, SessionOptions options,
               boost::asio::cancellation_slot slot, Completion<absl::StatusOr<Session>> done);
void StartResume(std::shared_ptr<ClientShared> shared, std::string ticket,
                 boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<ResumedSession>> done);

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
struct SetPolicyCall;
struct TakeSnapshotCall;
struct TransferCall;
struct UnlockCall;
}  // namespace internal

class Client {
 public:
  Client(boost::asio::io_context& context, ClientOptions options);
  // Internal: for BlockingClient.
  explicit Client(std::shared_ptr<internal::ClientShared> shared);
  ~Client();
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;

  // void(absl::StatusOr<Session>). Unavailable: no leader answered within the operation timeout.
  // InvalidArgument: an option is out of its range. FailedPrecondition, as of every call that asks
  // the cluster: the endpoints belong to several clusters.
  //
  // Cancelled: if the request may have reached a node, the client waits for the answer in the
  // background, and closes the session. Without an answer within the operation timeout, a session
  // that the cluster has opened ends by its TTL. It holds nothing.
  template <typename CompletionToken>
  auto OpenSession(SessionOptions options, CompletionToken&& token) {
    return Initiate<absl::StatusOr<Session>>(
        &internal::StartOpen, std::forward<CompletionToken>(token), std::move(options));
  }

  // void(absl::StatusOr<ResumedSession>): goes on with a session of another process, and with its
  // locks, by the ticket that Session::WriteTicket has written there. FailedPrecondition: the
  // ticket was used before. NotFound: the session has ended. InvalidArgument: this is no ticket, or
  // the cluster is below feature level 2. Unavailable: no leader answered while the session lived.
  //
  // Cancelled: the ticket is unused. A cancellation is ignored once the call has connected to a
  // node: the ticket may be used up by then, and giving up would lose the locks.
  template <typename CompletionToken>
  auto ResumeSession(std::string ticket, CompletionToken&& token) {
    return Initiate<absl::StatusOr<ResumedSession>>(
        &internal::StartResume, std::forward<CompletionToken>(token), std::move(ticket));
  }

  // void(absl::StatusOr<LockRecord>). A name that was never used is a free lock.
  template <typename CompletionToken>
  auto GetLock(std::string name, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::GetLockCall, absl::StatusOr<LockRecord>>(
        std::forward<CompletionToken>(token), std::move(name), options);
  }

  // void(absl::StatusOr<std::vector<LockRecord>>): the held locks whose names begin with this
  // prefix, in order of name. They are read in pages. A lock that was held the whole time is in the
  // list; one that was acquired or released meanwhile may be missing.
  template <typename CompletionToken>
  auto ListLocks(std::string prefix, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::ListLocksCall, absl::StatusOr<std::vector<LockRecord>>>(
        std::forward<CompletionToken>(token), std::move(prefix), options);
  }

  // void(absl::StatusOr<std::vector<SessionRecord>>), in order of id.
  template <typename CompletionToken>
  auto ListSessions(ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::ListSessionsCall, absl::StatusOr<std::vector<SessionRecord>>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<NodeStatus>): the status of the node at this address.
  template <typename CompletionToken>
  auto GetStatus(std::string endpoint, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::GetStatusCall, absl::StatusOr<NodeStatus>>(
        std::forward<CompletionToken>(token), std::move(endpoint), options);
  }

  // What happens to a lock, or to all whose names begin with a prefix (watch.h).
  [[nodiscard]] lockd::Watch Watch(WatchOptions options) const;

  // void(absl::StatusOr<UnlockRecord>): ends a hold that is somebody else's, or opens a lock that
  // is closed for a time. The owner learns it and confirms it, and then the next one gets the lock.
  // This takes no longer than the time to live of the owner's session. The cluster must be at
  // feature level 2.
  template <typename CompletionToken>
  auto Unlock(std::string name, UnlockOptions options, CompletionToken&& token) {
    return InitiateCall<internal::UnlockCall, absl::StatusOr<UnlockRecord>>(
        std::forward<CompletionToken>(token), std::move(name), std::move(options));
  }

  // void(absl::StatusOr<EndSessionRecord>): ends a session that is somebody else's, with all that
  // it holds: it is not renewed any more. As Unlock in all else.
  template <typename CompletionToken>
  auto EndSession(SessionId session, EndSessionOptions options, CompletionToken&& token) {
    return InitiateCall<internal::EndSessionCall, absl::StatusOr<EndSessionRecord>>(
        std::forward<CompletionToken>(token), session, std::move(options));
  }

  // void(absl::StatusOr<TransferRecord>): moves the leadership to this node; zero: to the node that
  // has most of the log. If the answer is lost, the client asks again. With zero this may move the
  // leadership twice.
  template <typename CompletionToken>
  auto TransferLeadership(NodeId to, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::TransferCall, absl::StatusOr<TransferRecord>>(
        std::forward<CompletionToken>(token), to, options);
  }

  // void(absl::StatusOr<FeatureLevelRecord>): raises the cluster's feature level now, if every
  // member can follow. Older versions of lockd can no longer take part afterwards.
  template <typename CompletionToken>
  auto RaiseFeatureLevel(ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::RaiseFeatureLevelCall, absl::StatusOr<FeatureLevelRecord>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<std::vector<Setting>>): the limits that belong to the cluster.
  template <typename CompletionToken>
  auto GetSettings(ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::GetSettingsCall, absl::StatusOr<std::vector<Setting>>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::StatusOr<std::vector<Setting>>): changes these settings together and leaves the
  // others as they are. Completes with all of them, after the change. InvalidArgument: nothing was
  // changed; the message says which value is allowed. If the answer is lost, the client asks again.
  // This may undo what another operator has done to the same settings in between.
  template <typename CompletionToken>
  auto ChangeSettings(std::vector<Setting> changes, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::ChangeSettingsCall, absl::StatusOr<std::vector<Setting>>>(
        std::forward<CompletionToken>(token), std::move(changes), options);
  }

  // void(absl::StatusOr<Policy>): who may do what, as the leader has it.
  template <typename CompletionToken>
  auto GetPolicy(ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::GetPolicyCall, absl::StatusOr<Policy>>(
        std::forward<CompletionToken>(token), options);
  }

  // void(absl::Status): replaces the policy; an empty one removes it. InvalidArgument: nothing was
  // changed, for example because this client could not set the next one.
  template <typename CompletionToken>
  auto SetPolicy(Policy policy, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::SetPolicyCall, absl::Status>(std::forward<CompletionToken>(token),
                                                               std::move(policy), options);
  }

  // void(absl::StatusOr<ChangeMembersRecord>): adds, removes or promotes a member of the cluster,
  // or says where it is now. The leader answers when the change is committed. If the answer is
  // lost, the client asks again: an add then finds the member by its peer address, and completes
  // with kDone and its id; a removal that was done before completes with kNoSuchMember.
  // Unavailable: the change may have been made or not. Ask for the same again, or look at the
  // members.
  template <typename CompletionToken>
  auto ChangeMembers(MemberChange change, ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::ChangeMembersCall, absl::StatusOr<ChangeMembersRecord>>(
        std::forward<CompletionToken>(token), std::move(change), options);
  }

  // void(absl::StatusOr<SnapshotRecord>): makes the node at this address, leader or not, take a
  // snapshot. On completion the snapshot is verified and on that node's disk. It contains
  // everything that was done before the call; for this the client asks the leader first. With
  // `stale` it contains what the node had applied. ResourceExhausted: the node cannot write it now.
  // Unavailable: the node does not answer, has no state yet or is behind, or no leader is found.
  template <typename CompletionToken>
  auto TakeSnapshot(std::string endpoint, SnapshotOptions options, CompletionToken&& token) {
    return InitiateCall<internal::TakeSnapshotCall, absl::StatusOr<SnapshotRecord>>(
        std::forward<CompletionToken>(token), std::move(endpoint), options);
  }

  // Receives the next bytes of a snapshot's content, where completion handlers run by default. If
  // it returns an error or throws, the call ends with an error.
  using SnapshotSink = absl::AnyInvocable<absl::Status(absl::string_view content)>;
  // void(absl::Status): reads the whole content of a snapshot that this node has taken, piece by
  // piece. The timeout applies to each piece. If the connection breaks, the client dials again. OK:
  // the content is complete and its checksum is right. NotFound: the node no longer has the
  // snapshot. DataLoss: the node cannot read it, or has sent something else.
  template <typename CompletionToken>
  auto ReadSnapshot(std::string endpoint, SnapshotRecord snapshot, SnapshotSink sink,
                    ReadOptions options, CompletionToken&& token) {
    return InitiateCall<internal::ReadSnapshotCall, absl::Status>(
        std::forward<CompletionToken>(token), std::move(endpoint), std::move(snapshot),
        std::move(sink), options);
  }

  [[nodiscard]] const std::vector<std::string>& endpoints() const;

  // Internal: starts an asynchronous operation. Calls
  // start(std::shared_ptr<internal::ClientShared>, args..., slot, internal::Completion<Result>).
  template <typename Result, typename Start, typename CompletionToken, typename... Args>
  auto Initiate(Start start, CompletionToken&& token, Args... args) {
    return boost::asio::async_initiate<CompletionToken, void(Result)>(
        [](auto handler, Start start_function, const internal::CompletionContext& context,
           std::shared_ptr<internal::ClientShared> shared, Args... arguments) {
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          start_function(std::move(shared), std::move(arguments)..., slot,
                         internal::MakeCompletion<Result>(std::move(handler), context));
        },
        token, start, context_, shared(), std::move(args)...);
  }
  // Internal: Initiate for the reads and the admin calls.
  template <typename Call, typename Result, typename CompletionToken, typename... Args>
  auto InitiateCall(CompletionToken&& token, Args... args) {
    return Initiate<Result>(&internal::CallStarter<Call, Result, Args...>::Start,
                            std::forward<CompletionToken>(token), std::move(args)...);
  }

 private:
  // Aborts the process if the client was moved from.
  [[nodiscard]] const std::shared_ptr<internal::ClientShared>& shared() const;

  internal::CompletionContext context_;
  std::shared_ptr<internal::ClientShared> shared_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_CLIENT_H_
