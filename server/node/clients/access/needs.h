// The right that each kind of request requires. Passing a request type without a NeedOf() overload
// to the Gate is a compile error.
//
// Requests that only keep a session alive or release its locks require no verb, so a change of the
// policy never takes a lock away.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_NEEDS_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_NEEDS_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"

namespace lockd::node {

struct Need {
  enum class Of : uint8_t {
    kNothing,
    kAnyRule,  // any rule names the principal
    kCluster,
    kName,
    kSomeNames,  // at least one name with the prefix `name`
    kAllNames,   // all names with the prefix `name`
    kSession,    // the session belongs to the principal
  };
  Of of = Of::kNothing;
  Verb verb = Verb::kLock;
  absl::string_view name{};
  SessionId session{};
};

// An open with an acquire also needs kLock for each of its names.
inline Need NeedOf(const pb::OpenSessionRequest&) {
  return {Need::Of::kSomeNames, Verb::kLock};
}
inline Need NeedOf(const pb::AttachSessionRequest& wire) {
  return {.of = Need::Of::kSession, .session = SessionId{wire.session_id()}};
}
inline Need NeedOf(const pb::AbandonSessionRequest& wire) {
  return {.of = Need::Of::kSession, .session = SessionId{wire.session_id()}};
}
// Without a nonce, the session must be attached to the same connection.
inline Need NeedOf(const pb::CloseSessionRequest& wire) {
  if (wire.nonce().empty()) return {};
  return {.of = Need::Of::kSession, .session = SessionId{wire.session_id()}};
}
inline Need NeedOf(const pb::Mutation& wire) {
  return {.of = Need::Of::kSession, .session = SessionId{wire.session_id()}};
}
// An acquire also needs kLock for each of its names.
inline Need NeedOf(const pb::AcquireRequest& wire) {
  return NeedOf(wire.mutation());
}
inline Need NeedOf(const pb::ReleaseRequest& wire) {
  return NeedOf(wire.mutation());
}
inline Need NeedOf(const pb::SetValueRequest& wire) {
  return NeedOf(wire.mutation());
}
inline Need NeedOf(const pb::CancelRequest& wire) {
  return NeedOf(wire.mutation());
}
inline Need NeedOf(const pb::ReconcileRequest& wire) {
  return NeedOf(wire.mutation());
}
// These affect only sessions that are attached to the same connection.
inline Need NeedOf(const pb::KeepAliveRequest&) {
  return {};
}
inline Need NeedOf(const pb::PingRequest&) {
  return {};
}

// Any client may read the status and the settings. Clients discover the members through the status,
// and `lockctl health` reads the settings to test for a quorum.
inline Need NeedOf(const pb::GetSettingsRequest&) {
  return {};
}
inline Need NeedOf(const pb::StatusRequest&) {
  return {};
}
// Any client may ask about itself. UsageRequests checks the right to see other principals.
inline Need NeedOf(const pb::WhoAmIRequest&) {
  return {};
}
inline Need NeedOf(const pb::ListUsageRequest&) {
  return {};
}
inline Need NeedOf(const pb::GetLockRequest& wire) {
  return {Need::Of::kName, Verb::kRead, wire.name()};
}
inline Need NeedOf(const pb::ListLocksRequest& wire) {
  return {Need::Of::kSomeNames, Verb::kRead, wire.prefix()};
}
inline Need NeedOf(const pb::ListSessionsRequest&) {
  return {Need::Of::kAnyRule, Verb::kRead};
}
// A prefix watch needs the right for all names with that prefix. Filtering out forbidden events
// would not be enough, because the timing of the replies would reveal them.
inline Need NeedOf(const pb::WatchRequest& wire) {
  if (wire.name().empty()) return {Need::Of::kAllNames, Verb::kWatch, wire.prefix()};
  return {Need::Of::kName, Verb::kWatch, wire.name()};
}

inline Need NeedOf(const pb::UnlockRequest& wire) {
  return {Need::Of::kName, Verb::kUnlock, wire.name()};
}
inline Need NeedOf(const pb::EndSessionRequest&) {
  return {Need::Of::kAllNames, Verb::kUnlock};
}
inline Need NeedOf(const pb::TransferLeadershipRequest&) {
  return {Need::Of::kCluster, Verb::kMembers};
}
inline Need NeedOf(const pb::ChangeMembersRequest&) {
  return {Need::Of::kCluster, Verb::kMembers};
}
inline Need NeedOf(const pb::RaiseFeatureLevelRequest&) {
  return {Need::Of::kCluster, Verb::kMembers};
}
inline Need NeedOf(const pb::RaiseTokenFloorRequest&) {
  return {Need::Of::kCluster, Verb::kMembers};
}
inline Need NeedOf(const pb::ChangeSettingsRequest&) {
  return {Need::Of::kCluster, Verb::kMembers};
}
inline Need NeedOf(const pb::TakeSnapshotRequest&) {
  return {Need::Of::kCluster, Verb::kSnapshot};
}
inline Need NeedOf(const pb::ReadSnapshotRequest&) {
  return {Need::Of::kCluster, Verb::kSnapshot};
}
inline Need NeedOf(const pb::GetPolicyRequest&) {
  return {Need::Of::kCluster, Verb::kPolicy};
}
inline Need NeedOf(const pb::GetPolicyChunkRequest&) {
  return {Need::Of::kCluster, Verb::kPolicy};
}
inline Need NeedOf(const pb::StagePolicyRequest&) {
  return {Need::Of::kCluster, Verb::kPolicy};
}
inline Need NeedOf(const pb::SetPolicyRequest&) {
  return {Need::Of::kCluster, Verb::kPolicy};
}

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_NEEDS_H_
