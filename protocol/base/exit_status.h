// How our programs leave. Scripts and service managers depend on these numbers.
// docs/reference/exit-statuses.md has the table for operators.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_
#define LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_

namespace lockd {

// ---- All programs
inline constexpr int kExitOk = 0;
inline constexpr int kExitUsage = 2;  // a flag or setting; the message names it and what is allowed

// ---- Programs that test the code: sim, raft_script
inline constexpr int kExitTestFailed = 1;  // a rule is broken, or something is not as expected

// ---- wal_dump
inline constexpr int kExitTornTail = 1;  // as a crash leaves it; a start of the node mends that
inline constexpr int kExitDamagedLog = 2;

// ---- Programs that ask a cluster
inline constexpr int kExitNoSuch = 1;       // what was named does not exist
inline constexpr int kExitUnavailable = 3;  // no node that could have answered did
inline constexpr int kExitRefused = 4;

// `lockctl lock` leaves all small numbers to the command that it runs (kExitUsage excepted, for a
// command line that says nothing to run).
inline constexpr int kExitLockLost = 122;
inline constexpr int kExitFailure = 123;  // lockctl or the cluster
inline constexpr int kExitNotAcquired = 124;
inline constexpr int kExitDeadlock = 125;  // the lock would wait for itself
inline constexpr int kExitNotRunnable = 126;
inline constexpr int kExitNotFound = 127;
inline constexpr int kExitSignalBase = 128;  // and the number of the signal that ended the command

// ---- lockd
inline constexpr int kExitDirectoryInUse = 10;
inline constexpr int kExitWrongDirectory = 11;     // of another node, cluster or incarnation
inline constexpr int kExitUnusableDirectory = 12;  // permissions, no directory, an unknown version
inline constexpr int kExitPortInUse = 13;
inline constexpr int kExitDamaged = 14;
inline constexpr int kExitWriteFailed = 15;
inline constexpr int kExitBrokenInvariant = 16;
inline constexpr int kExitRemoved = 17;  // or an empty directory under an id that the cluster knows
// Only under a service manager: a listen address or a TLS file is not usable yet. Restart the node.
inline constexpr int kExitNotReady = 18;

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_EXIT_STATUS_H_
