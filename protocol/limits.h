// Limits that more than one part keeps to: both ends of a connection, or the programs that people
// type into and the nodes that check again. What is above them is refused. The limits that a
// cluster can change are in server/state/types.h (Settings).
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_LIMITS_H_
#define LOCKD_PROTOCOL_LIMITS_H_

#include <cstddef>
#include <cstdint>

namespace lockd {

// ---- Names and texts, in bytes
inline constexpr size_t kLockNameBytesMax = 1'024;  // and at least one
inline constexpr size_t kOwnerIdBytesMax = 256;
inline constexpr size_t kClientNameBytesMax = 64;   // cut off above that: it is only for logs
inline constexpr size_t kClusterNameBytesMax = 64;  // and at least one
inline constexpr size_t kNoteBytesMax = 256;        // who ends what is not theirs, and why
inline constexpr size_t kAddressBytesMax = 256;     // HOST:PORT
inline constexpr size_t kTraceIdBytesMax = 64;      // cut off above that: it is only for logs
inline constexpr size_t kTokenBytesMin = 16;        // the secret of a principal
inline constexpr size_t kTokenBytesMax = 256;
inline constexpr size_t kNonceBytes = 16;  // exactly

// ---- Numbers
inline constexpr uint64_t kIdMax = (uint64_t{1} << 63) - 1;  // sessions, sequences, tokens, indexes
inline constexpr uint64_t kNodeIdMax = 1'000'000;            // that people may give
inline constexpr size_t kMembersMax = 64;                    // of all roles together
// The longest duration in any command (about 31 years), so that no sum with a time overflows.
inline constexpr int64_t kDurationMsMax = 1'000'000'000'000;

// ---- One session's requests
// How far a sequence number may be above what the client has acknowledged.
inline constexpr uint64_t kSequenceWindow = 1'024;
inline constexpr size_t kAcknowledgedAcquiresMax = 1'024;  // in one request
inline constexpr size_t kReconcileAcquiresMax = 8'192;     // live acquires in one Reconcile
// Of each kind in one answer, and revoked holds that wait for their owner's word.
inline constexpr size_t kMarkedHoldsMax = 1'024;

// ---- Watching
inline constexpr int64_t kWatchWaitMsMax = 30'000;

// ---- One request for locks
inline constexpr size_t kNamesMax = 128;                            // in one acquire
inline constexpr size_t kNamesBytesMax = 32 * 1'024;                // all of them together
inline constexpr size_t kWaitedForByMax = 64;                       // holds that depend on it
inline constexpr size_t kValueBytesMax = 4'096;                     // of a hold
inline constexpr uint64_t kPermitsMax = 1'000'000'000;              // of a semaphore
inline constexpr int64_t kAtLeastMsMax = 31 * int64_t{86'400'000};  // a month
inline constexpr int64_t kClosedMsMax = 3'600'000;                  // lock-delay; 1 h

// ---- Frames, in bytes with their header. Checked against the length field before anything is
// allocated.
inline constexpr size_t kHelloFrameBytesMax = 1'024;        // before the hello of the other side
inline constexpr size_t kClientFrameBytesMax = 64 * 1'024;  // client port, after it
inline constexpr size_t kPeerFrameBytesMax = 4 * 1'024 * 1'024;  // peer port, after it

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_LIMITS_H_
