// Fixed limits that several components share: both ends of a connection, or the command-line tools
// and the nodes. Larger values are rejected. The limits that a cluster can change are in
// server/state/types.h (Settings).
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_LIMITS_H_
#define LOCKD_PROTOCOL_LIMITS_H_

#include <cstddef>
#include <cstdint>

namespace lockd {

// ---- Names and texts, in bytes
// Maximum length of a lock name, which must not be empty.
inline constexpr size_t kLockNameBytesMax = 1'024;
// Maximum length of an owner id.
inline constexpr size_t kOwnerIdBytesMax = 256;
// Length at which a client name is truncated in logs.
inline constexpr size_t kClientNameBytesMax = 64;
// Maximum length of a cluster name, which must not be empty.
inline constexpr size_t kClusterNameBytesMax = 64;
// Maximum length of an operator's note on why a hold or session was ended.
inline constexpr size_t kNoteBytesMax = 256;
// Maximum length of a HOST:PORT address.
inline constexpr size_t kAddressBytesMax = 256;
// Length at which a trace id is truncated in logs.
inline constexpr size_t kTraceIdBytesMax = 64;
// Minimum length of an access token.
inline constexpr size_t kTokenBytesMin = 16;
// Maximum length of an access token.
inline constexpr size_t kTokenBytesMax = 256;
// Exact length of a session's nonce.
inline constexpr size_t kNonceBytes = 16;

// ---- Numbers
// Highest session id, sequence number, fencing token or log index.
inline constexpr uint64_t kIdMax = (uint64_t{1} << 63) - 1;
// Highest node id that an operator may assign.
inline constexpr uint64_t kNodeIdMax = 1'000'000;
// Maximum number of cluster members, including learners.
inline constexpr size_t kMembersMax = 64;
// Longest duration in any command (about 31 years), so that adding it to a time cannot overflow.
inline constexpr int64_t kDurationMsMax = 1'000'000'000'000;

// ---- One session's requests
// Maximum distance of a sequence number above the last one that the client acknowledged.
inline constexpr uint64_t kSequenceWindow = 1'024;
// Maximum number of acquires that one request can acknowledge.
inline constexpr size_t kAcknowledgedAcquiresMax = 1'024;
// Maximum number of live acquires in one Reconcile request.
inline constexpr size_t kReconcileAcquiresMax = 8'192;
// Maximum number of wanted or revoked holds in a reply, and of unconfirmed revocations per session.
inline constexpr size_t kMarkedHoldsMax = 1'024;

// ---- Watching
// Longest time that one watch request waits for events.
inline constexpr int64_t kWatchWaitMsMax = 30'000;
// Maximum number of waiting watch requests on one connection.
inline constexpr size_t kWatchesPerConnectionMax = 1'024;
// Maximum number of distinct lengths among their prefixes.
inline constexpr size_t kWatchPrefixLengthsPerConnectionMax = 16;
// Maximum number of locks and subfolders on one page of the web UI.
inline constexpr size_t kFolderEntriesMax = 50;
// Maximum number of recent events in a lock's timeline.
inline constexpr size_t kRecentEventsMax = 100;

// ---- One request for locks
// Maximum number of lock names in one acquire.
inline constexpr size_t kNamesMax = 128;
// Maximum total length of the lock names in one acquire.
inline constexpr size_t kNamesBytesMax = 32 * 1'024;
// Maximum number of holds that can be declared as waiting for one acquire.
inline constexpr size_t kWaitedForByMax = 64;
// Maximum size of a hold's value.
inline constexpr size_t kValueBytesMax = 4'096;
// Maximum number of permits of a semaphore.
inline constexpr uint64_t kPermitsMax = 1'000'000'000;
// Longest `at_least` period (31 days).
inline constexpr int64_t kAtLeastMsMax = 31 * int64_t{86'400'000};
// Longest lock-delay (1 hour).
inline constexpr int64_t kClosedMsMax = 3'600'000;

// ---- Frames, in bytes with the header. The length field is checked before any allocation.
// Maximum frame size before the peer's hello.
inline constexpr size_t kHelloFrameBytesMax = 1'024;
// Maximum frame size on the client port.
inline constexpr size_t kClientFrameBytesMax = 64 * 1'024;
// Maximum frame size on the peer port.
inline constexpr size_t kPeerFrameBytesMax = 4 * 1'024 * 1'024;

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_LIMITS_H_
