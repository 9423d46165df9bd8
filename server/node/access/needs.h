// What each kind of request needs of the policy. A kind that is missing here does not compile.
//
// What only keeps a session and its locks alive, or gives them back, needs nothing: a change of the
// policy takes no lock away.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_NEEDS_H_
#define LOCKD_SERVER_NODE_ACCESS_NEEDS_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/lock.pb.h"

namespace lockd::node {

struct Need {
  enum class Of : uint8_t {
    kNothing,
    kAnyRule,  // the policy knows the principal
    kCluster,
    kName,
    kSomeNames,  // one of those that begin with `name`
    kAllNames,   // all that begin with `name`
    kSession,    // it is the principal's own
  };
  Of of = Of::kNothing;
  Verb verb = Verb::kLock;
  absl::string_view name{};
  SessionId session{};
};

inline Need NeedOf(const pb::OpenSessionRequest&) {
  return {Need::Of::kSomeNames, Verb::kLock};
}
inline Need NeedOf(const pb::AttachSessionRequest& wire) {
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
// These count only on the connection that their session is attached to.
inline Need NeedOf(const pb::KeepAliveRequest&) {
  return {};
}
inline Need NeedOf(const pb::PingRequest&) {
  return {};
}
inline Need NeedOf(const pb::CloseSessionRequest&) {
  return {};
}

// Clients find the members by the status. `lockctl health` reads the settings through a majority.
inline Need NeedOf(const pb::GetSettingsRequest&) {
  return {};
}
inline Need NeedOf(const pb::StatusRequest&) {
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
// Of a prefix all names: the moment of an answer would tell of those that are left out.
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
inline Need NeedOf(const pb::SetPolicyRequest&) {
  return {Need::Of::kCluster, Verb::kPolicy};
}

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_NEEDS_H_
