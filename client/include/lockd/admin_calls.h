// AdminCalls has the calls of Client that inspect or change the cluster, as lockctl does. A program
// that only takes locks needs none of them.
//
//   absl::StatusOr<lockd::UnlockRecord> unlocked = co_await client.Unlock("orders/17");
//
// The rules of client.h apply. A call that completes with Cancelled or Unavailable may have taken effect.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_ADMIN_CALLS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_ADMIN_CALLS_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

#include <lockd/base/ids.h>
#include <lockd/base/policy.h>
#include <lockd/detail/client_base.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/options.h>
#include <lockd/records.h>

namespace lockd {

class AdminCalls : public internal::ClientBase {
 public:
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
  // kNoSuchMember. After Unavailable, repeat the call.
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
  // void(absl::Status). Makes a backup that the node's metrics count. Pass the record from
  // TakeSnapshot. It does what ReadSnapshot does, calls `commit`, and confirms its success to the
  // node. If the call fails although `commit` has succeeded, the backup is saved but may not be
  // counted.
  template <typename CompletionToken = internal::DefaultToken>
  auto SaveSnapshot(std::string endpoint, SnapshotRecord snapshot, SnapshotSink sink,
                    SnapshotCommit commit, ReadOptions options = {}, CompletionToken&& token = {}) {
    return InitiateCall<internal::SaveSnapshotCall, absl::Status>(
        std::forward<CompletionToken>(token), std::move(endpoint), std::move(snapshot),
        std::move(sink), std::move(commit), options);
  }

 private:
  friend class Client;
  AdminCalls() = default;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_ADMIN_CALLS_H_
