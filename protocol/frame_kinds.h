// The table of frame kinds: what each is called, what it carries and who may receive it. opcode.h
// has the numbers; everything else that depends on the kind of a frame is made from these rows.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_FRAME_KINDS_H_
#define LOCKD_PROTOCOL_FRAME_KINDS_H_

#include <tuple>

#include "absl/strings/string_view.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"
#include "protocol/raft.pb.h"

namespace lockd {

template <typename RequestMessage, typename ReplyMessage>
struct FrameKind {
  using Request = RequestMessage;
  using Reply = ReplyMessage;
  Opcode opcode;
  absl::string_view name;  // for logs and traces
};

// A message that has no reply.
template <typename Message>
using OneWay = FrameKind<Message, void>;

// Client port: a client asks, the node answers.
inline constexpr std::tuple kClientRequests{
    FrameKind<pb::OpenSessionRequest, pb::OpenSessionReply>{Opcode::kOpenSession, "open-session"},
    FrameKind<pb::AttachSessionRequest, pb::AttachSessionReply>{Opcode::kAttachSession,
                                                                "attach-session"},
    FrameKind<pb::KeepAliveRequest, pb::KeepAliveReply>{Opcode::kKeepAlive, "keep-alive"},
    FrameKind<pb::CloseSessionRequest, pb::CloseSessionReply>{Opcode::kCloseSession,
                                                              "close-session"},
    FrameKind<pb::PingRequest, pb::PingReply>{Opcode::kPing, "ping"},
    FrameKind<pb::ReconcileRequest, pb::ReconcileReply>{Opcode::kReconcile, "reconcile"},
    FrameKind<pb::AbandonSessionRequest, pb::AbandonSessionReply>{Opcode::kAbandonSession,
                                                                  "abandon-session"},
    FrameKind<pb::AcquireRequest, pb::AcquireReply>{Opcode::kAcquire, "acquire"},
    FrameKind<pb::ReleaseRequest, pb::ReleaseReply>{Opcode::kRelease, "release"},
    FrameKind<pb::CancelRequest, pb::CancelReply>{Opcode::kCancel, "cancel"},
    FrameKind<pb::SetValueRequest, pb::SetValueReply>{Opcode::kSetValue, "set-value"},
    FrameKind<pb::GetLockRequest, pb::GetLockReply>{Opcode::kGetLock, "get-lock"},
    FrameKind<pb::ListLocksRequest, pb::ListLocksReply>{Opcode::kListLocks, "list-locks"},
    FrameKind<pb::ListSessionsRequest, pb::ListSessionsReply>{Opcode::kListSessions,
                                                              "list-sessions"},
    FrameKind<pb::WhoAmIRequest, pb::WhoAmIReply>{Opcode::kWhoAmI, "who-am-i"},
    FrameKind<pb::ListUsageRequest, pb::ListUsageReply>{Opcode::kListUsage, "list-usage"},
    FrameKind<pb::StatusRequest, pb::StatusReply>{Opcode::kStatus, "status"},
    FrameKind<pb::WatchRequest, pb::WatchReply>{Opcode::kWatch, "watch"},
    FrameKind<pb::TransferLeadershipRequest, pb::TransferLeadershipReply>{
        Opcode::kTransferLeadership, "transfer-leadership"},
    FrameKind<pb::ChangeMembersRequest, pb::ChangeMembersReply>{Opcode::kChangeMembers,
                                                                "change-members"},
    FrameKind<pb::TakeSnapshotRequest, pb::TakeSnapshotReply>{Opcode::kTakeSnapshot,
                                                              "take-snapshot"},
    FrameKind<pb::ReadSnapshotRequest, pb::ReadSnapshotReply>{Opcode::kReadSnapshot,
                                                              "read-snapshot"},
    FrameKind<pb::RaiseFeatureLevelRequest, pb::RaiseFeatureLevelReply>{Opcode::kRaiseFeatureLevel,
                                                                        "raise-feature-level"},
    FrameKind<pb::GetSettingsRequest, pb::GetSettingsReply>{Opcode::kGetSettings, "get-settings"},
    FrameKind<pb::ChangeSettingsRequest, pb::ChangeSettingsReply>{Opcode::kChangeSettings,
                                                                  "change-settings"},
    FrameKind<pb::UnlockRequest, pb::UnlockReply>{Opcode::kUnlock, "unlock"},
    FrameKind<pb::EndSessionRequest, pb::EndSessionReply>{Opcode::kEndSession, "end-session"},
    FrameKind<pb::GetPolicyRequest, pb::GetPolicyReply>{Opcode::kGetPolicy, "get-policy"},
    FrameKind<pb::SetPolicyRequest, pb::SetPolicyReply>{Opcode::kSetPolicy, "set-policy"},
    FrameKind<pb::StagePolicyRequest, pb::StagePolicyReply>{Opcode::kStagePolicy, "stage-policy"},
    FrameKind<pb::GetPolicyChunkRequest, pb::GetPolicyChunkReply>{Opcode::kGetPolicyChunk,
                                                                  "get-policy-chunk"},
    FrameKind<pb::RaiseTokenFloorRequest, pb::RaiseTokenFloorReply>{Opcode::kRaiseTokenFloor,
                                                                    "raise-token-floor"},
};

// Client port: the node tells a client without being asked.
inline constexpr std::tuple kClientPushes{
    OneWay<pb::AcquireOutcome>{Opcode::kAcquireOutcome, "acquire-outcome"},
    OneWay<pb::SessionEnded>{Opcode::kSessionEnded, "session-ended"},
    OneWay<pb::NotLeader>{Opcode::kNotLeader, "not-leader"},
    OneWay<pb::HoldMarked>{Opcode::kHoldMarked, "hold-marked"},
};

// Peer port, in both directions. What answers another one is a kind of its own.
inline constexpr std::tuple kPeerFrames{
    OneWay<pb::VoteRequest>{Opcode::kVote, "vote"},
    OneWay<pb::VoteReply>{Opcode::kVoteReply, "vote-reply"},
    OneWay<pb::AppendRequest>{Opcode::kAppend, "append"},
    OneWay<pb::AppendReply>{Opcode::kAppendReply, "append-reply"},
    OneWay<pb::Heartbeat>{Opcode::kHeartbeat, "heartbeat"},
    OneWay<pb::HeartbeatReply>{Opcode::kHeartbeatReply, "heartbeat-reply"},
    OneWay<pb::TimeoutNow>{Opcode::kTimeoutNow, "timeout-now"},
    OneWay<pb::SnapshotChunk>{Opcode::kSnapshotChunk, "snapshot-chunk"},
    OneWay<pb::SnapshotChunkReply>{Opcode::kSnapshotChunkReply, "snapshot-chunk-reply"},
    OneWay<pb::DigestPoint>{Opcode::kDigestReport, "digest-report"},
    OneWay<pb::DigestPoint>{Opcode::kDigestVerdict, "digest-verdict"},
    OneWay<pb::PolicyOverride>{Opcode::kPolicyOverride, "policy-override"},
    OneWay<pb::PeerProbe>{Opcode::kProbe, "probe"},
    OneWay<pb::PeerHello>{Opcode::kTrunkHello, "trunk-hello"},
    OneWay<pb::TrunkBatch>{Opcode::kTrunkBatch, "trunk-batch"},
};

// Both ports: how a connection begins, and why it ends.
inline constexpr FrameKind<pb::ClientHello, pb::ServerHello> kClientHello{Opcode::kHello, "hello"};
inline constexpr FrameKind<pb::PeerHello, pb::PeerHello> kPeerHello{Opcode::kHello, "hello"};
inline constexpr OneWay<pb::Reason> kReasonFrame{Opcode::kReason, "reason"};

// Calls `visit` with the row of this kind; false: the table has none.
template <typename Table, typename Visit>
bool VisitFrameKind(const Table& table, Opcode opcode, const Visit& visit) {
  return std::apply(
      [&](const auto&... kinds) {
        return ((kinds.opcode == opcode && (visit(kinds), true)) || ...);
      },
      table);
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_FRAME_KINDS_H_
