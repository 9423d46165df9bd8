// The environment variables of the client programs and libraries. lockd reads its own settings from
// variables with the same prefix, and warns about every name that is neither a setting nor listed
// here.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_
#define LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_

#include <array>

namespace lockd {

// ---- Read by clients
// Comma-separated HOST:PORT addresses of the cluster's nodes.
inline constexpr char kEnvEndpoints[] = "LOCKD_ENDPOINTS";
// File with the CA certificates (PEM) used to verify the nodes; enables TLS.
inline constexpr char kEnvAuthority[] = "LOCKD_AUTHORITY";
// File with the client's certificate (PEM), for mTLS.
inline constexpr char kEnvCertificate[] = "LOCKD_CERTIFICATE";
// File with the private key (PEM) of the client's certificate; by default the certificate's file.
inline constexpr char kEnvKey[] = "LOCKD_KEY";
// File with the client's access token.
inline constexpr char kEnvTokenFile[] = "LOCKD_TOKEN_FILE";
// Trace id that identifies the client's requests in the nodes' logs. Only C++ and lockctl read it.
inline constexpr char kEnvTraceId[] = "LOCKD_TRACE_ID";

// ---- Set by `lockctl lock`, `once` and `elect` for their command
// Name of the first lock, with special bytes escaped as \xNN.
inline constexpr char kEnvLock[] = "LOCKD_LOCK";
// Name of the first lock, unescaped; empty if a variable cannot hold it.
inline constexpr char kEnvLockText[] = "LOCKD_LOCK_TEXT";
// Escaped names of all locks, one per line.
inline constexpr char kEnvLocks[] = "LOCKD_LOCKS";
// Fencing token of the hold.
inline constexpr char kEnvToken[] = "LOCKD_TOKEN";
// Fence floor of the hold, which a resource needs to fence shared holders.
inline constexpr char kEnvFenceFloor[] = "LOCKD_FENCE_FLOOR";
// Holds of the enclosing lockctl commands, used to detect deadlocks between nested commands.
inline constexpr char kEnvActor[] = "LOCKD_ACTOR";
// How the previous exclusive hold ended, such as `released` or `expired`.
inline constexpr char kEnvPrevious[] = "LOCKD_PREVIOUS";
// Id of the session that holds the lock.
inline constexpr char kEnvSession[] = "LOCKD_SESSION";
// Key of the period, escaped like a name; set only by `once`.
inline constexpr char kEnvPeriod[] = "LOCKD_PERIOD";

inline constexpr std::array kClientVariables = {
    kEnvEndpoints,  kEnvAuthority, kEnvCertificate, kEnvKey,     kEnvTokenFile,
    kEnvTraceId,    kEnvLock,      kEnvLockText,    kEnvLocks,   kEnvToken,
    kEnvFenceFloor, kEnvActor,     kEnvPrevious,    kEnvSession, kEnvPeriod};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_
