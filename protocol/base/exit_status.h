// The exit statuses of all programs. Scripts and service managers depend on these numbers.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_
#define LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_

namespace lockd {

// ---- All programs
// Success.
inline constexpr int kExitOk = 0;
// A flag or setting is invalid.
inline constexpr int kExitUsage = 2;

// ---- Programs that test the code: sim, raft_script
// An invariant was violated, or a result differs from the expected one.
inline constexpr int kExitTestFailed = 1;

// ---- wal_dump
// A crash interrupted the last write, which the node discards at its next start.
inline constexpr int kExitTornTail = 1;
// The files are damaged, or the path is not a log.
inline constexpr int kExitDamagedLog = 2;

// ---- Programs that connect to a cluster
// The named object does not exist.
inline constexpr int kExitNoSuch = 1;
// No node that could serve the request responded.
inline constexpr int kExitUnavailable = 3;
// The request was refused or denied by the policy, or the output could not be written.
inline constexpr int kExitRefused = 4;

// ---- lockctl lock
// All small numbers except kExitUsage are left to the command that it runs.

// The lock was lost, or the command was stopped to prevent that.
inline constexpr int kExitLockLost = 122;
// lockctl or the cluster failed.
inline constexpr int kExitFailure = 123;
// The lock was not acquired.
inline constexpr int kExitNotAcquired = 124;
// Waiting for the lock would deadlock.
inline constexpr int kExitDeadlock = 125;
// The command could not be executed.
inline constexpr int kExitNotRunnable = 126;
// The command was not found.
inline constexpr int kExitNotFound = 127;
// A signal ended the command; its number is added to this status.
inline constexpr int kExitSignalBase = 128;

// ---- lockd
// Another process is using the data directory.
inline constexpr int kExitDirectoryInUse = 10;
// The data directory belongs to another node, cluster or incarnation.
inline constexpr int kExitWrongDirectory = 11;
// The data directory has wrong permissions or an unknown format, or is not a directory.
inline constexpr int kExitUnusableDirectory = 12;
// A listen address is in use or cannot be bound.
inline constexpr int kExitPortInUse = 13;
// The log or a required snapshot is damaged or missing.
inline constexpr int kExitDamaged = 14;
// A write or sync to the disk failed.
inline constexpr int kExitWriteFailed = 15;
// An internal check failed.
inline constexpr int kExitBrokenInvariant = 16;
// The node was removed, or has an empty data directory under an id that the cluster knows.
inline constexpr int kExitRemoved = 17;
// Resources are short, or an address, TLS file or audit pipe is not usable yet; restart the node.
inline constexpr int kExitNotReady = 18;

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_
