// The call with which the guard of a killed lockctl reports that its job is dead.
//
// Threading: blocks the calling thread, which may be the only one of a forked child.
#ifndef LOCKD_CLIENT_CALLS_ABANDON_SESSION_H_
#define LOCKD_CLIENT_CALLS_ABANDON_SESSION_H_

#include <chrono>
#include <string>

#include "absl/status/status.h"
#include "protocol/base/ids.h"

namespace lockd::internal {

struct ClientShared;

// Makes the cluster end the session as disconnected after at most `grace`. Uses the options and
// the credentials of `origin`, which may have come from pipes, but not its loop.
[[nodiscard]] absl::Status AbandonSession(const ClientShared& origin, SessionId session,
                                          const std::string& nonce,
                                          std::chrono::milliseconds grace);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_ABANDON_SESSION_H_
