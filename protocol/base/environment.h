// The environment variables of the client programs and libraries. lockd reads its own settings from
// variables with the same prefix, and warns about every name that is neither a setting nor listed
// here.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_
#define LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_

#include <array>

namespace lockd {

// Clients read these.
inline constexpr char kEnvEndpoints[] = "LOCKD_ENDPOINTS";
inline constexpr char kEnvAuthority[] = "LOCKD_AUTHORITY";
inline constexpr char kEnvCertificate[] = "LOCKD_CERTIFICATE";
inline constexpr char kEnvKey[] = "LOCKD_KEY";
inline constexpr char kEnvTokenFile[] = "LOCKD_TOKEN_FILE";
inline constexpr char kEnvTraceId[] = "LOCKD_TRACE_ID";

// `lockctl lock` and `lockctl elect` set these for their command.
inline constexpr char kEnvLock[] = "LOCKD_LOCK";
inline constexpr char kEnvLockText[] = "LOCKD_LOCK_TEXT";
inline constexpr char kEnvLocks[] = "LOCKD_LOCKS";
inline constexpr char kEnvToken[] = "LOCKD_TOKEN";
inline constexpr char kEnvFenceFloor[] = "LOCKD_FENCE_FLOOR";
inline constexpr char kEnvActor[] = "LOCKD_ACTOR";
inline constexpr char kEnvPrevious[] = "LOCKD_PREVIOUS";
inline constexpr char kEnvSession[] = "LOCKD_SESSION";

inline constexpr std::array kClientVariables = {
    kEnvEndpoints,  kEnvAuthority, kEnvCertificate, kEnvKey,    kEnvTokenFile,
    kEnvTraceId,    kEnvLock,      kEnvLockText,    kEnvLocks,  kEnvToken,
    kEnvFenceFloor, kEnvActor,     kEnvPrevious,    kEnvSession};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_ENVIRONMENT_H_
