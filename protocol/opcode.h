// Frame kinds and protocol versions. docs/reference/protocol.md describes every frame.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_OPCODE_H_
#define LOCKD_PROTOCOL_OPCODE_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace lockd {

// The range of protocol versions that this build speaks. The hello of each side carries its range;
// the highest common version is used, and a side that finds none says so in a reason frame and
// closes.
inline constexpr uint32_t kProtocolVersionMin = 1;
inline constexpr uint32_t kProtocolVersionMax = 1;

// First field of every hello, so that a stranger is recognised at once. On the wire: "LOCKDCL1" and
// "LOCKDPR1".
inline constexpr uint64_t kClientMagic = 0x314c43444b434f4cu;
inline constexpr uint64_t kPeerMagic = 0x315250444b434f4cu;

// Bits of ClientHello.features and ServerHello.features. A simple client gets the answer to each of
// its requests from the node that it asks, and nothing else (docs/reference/protocol.md).
inline constexpr uint64_t kClientFeatureSimple = 1;
// It learns from answers which of its holds are wanted or revoked (HoldMarks).
inline constexpr uint64_t kClientFeatureMarks = 2;
// It knows ERROR_CODE_PERMISSION_DENIED.
inline constexpr uint64_t kClientFeatureDenials = 4;
// This hello parks the connection, until an ordinary one follows. Only clients of 0.8.0 send it.
inline constexpr uint64_t kClientFeatureStandby = 8;
// A follower forwards the requests of this client to the leader, and returns replies and pushes.
inline constexpr uint64_t kClientFeatureRelay = 16;
// The client may repeat its hello. The node replies when it knows a leader, or after kLeaderPollMs.
inline constexpr uint64_t kClientFeatureLeaderPoll = 32;
inline constexpr int64_t kLeaderPollMs = 500;
// From this hello or a poll until the next request, the connection is a spare: the node counts it
// apart from the others, and sends it another hello whenever there is a new leader.
inline constexpr uint64_t kClientFeatureSpare = 64;

// Bits of PeerHello.features.
inline constexpr uint64_t kPeerFeatureOnlyTls = 2;  // it refuses plain connections
// Digests, probes, relays at the peer port, and several snapshot chunks in flight. Nodes of 0.8.0
// use each only with a peer that sends its bit.
inline constexpr uint64_t kPeerFeaturesOfEveryNode = 1 | 4 | 8 | 16;
inline constexpr uint64_t kPeerFeatureTrunks = 32;  // it dials and accepts trunks

// A request and its reply have the same opcode; a reply carries kFlagReply. Numbers never change
// meaning and are never re-used.
enum class Opcode : uint8_t {
  // Both ports.
  kHello = 1,   // ClientHello/ServerHello, PeerHello
  kReason = 2,  // Reason: why the sender is about to close
  // Client port: sessions.
  kOpenSession = 16,
  kAttachSession = 17,
  kKeepAlive = 18,
  kCloseSession = 19,
  kPing = 20,
  // After an attach: what the client still owns; the server cancels and releases the rest.
  kReconcile = 21,
  kAbandonSession = 22,
  // Client port: locks.
  kAcquire = 32,
  kRelease = 33,
  kCancel = 34,
  kAcquireOutcome = 35,  // push: the outcome of a queued acquire
  kSessionEnded = 36,    // push: the session is gone, and all its locks with it
  kNotLeader = 37,       // push: this node serves no sessions any more, go to the leader
  kSetValue = 38,
  kHoldMarked = 39,  // push: somebody waits for a hold, or an operator has ended it
  // Client port: reads.
  kGetLock = 48,
  kListLocks = 49,
  kListSessions = 50,
  kStatus = 51,
  kWatch = 52,
  // Client port: operators.
  kTransferLeadership = 64,
  kChangeMembers = 65,
  kTakeSnapshot = 66,
  kReadSnapshot = 67,
  kRaiseFeatureLevel = 68,
  kGetSettings = 69,
  kChangeSettings = 70,
  kUnlock = 71,
  kEndSession = 72,
  kGetPolicy = 73,
  kSetPolicy = 74,
  kStagePolicy = 75,
  kGetPolicyChunk = 76,
  // Client port: principals.
  kWhoAmI = 77,
  kListUsage = 78,
  // Client port: operators, continued.
  kRaiseTokenFloor = 79,
  // Peer port.
  kVote = 128,
  kVoteReply = 129,
  kAppend = 130,
  kAppendReply = 131,
  kHeartbeat = 132,
  kHeartbeatReply = 133,
  kTimeoutNow = 134,
  kSnapshotChunk = 136,
  kSnapshotChunkReply = 137,
  kDigestReport = 138,
  kDigestVerdict = 139,
  kPolicyOverride = 140,
  kProbe = 141,
  // Peer port: trunks.
  kTrunkHello = 142,
  kTrunkBatch = 143,
};

// The name for logs and traces, or "unknown".
[[nodiscard]] absl::string_view OpcodeName(Opcode opcode);

// Whether a frame of this kind may be *received* on the named port (in any state). Nothing on the
// client port reaches Raft.
[[nodiscard]] bool IsClientRequest(Opcode opcode);
[[nodiscard]] bool IsServerToClient(Opcode opcode);
[[nodiscard]] bool IsPeerFrame(Opcode opcode);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_OPCODE_H_
