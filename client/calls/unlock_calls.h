// The call behind lockctl unlock --through-token.
//
// Threading: as for the calls of Client.
#ifndef LOCKD_CLIENT_CALLS_UNLOCK_CALLS_H_
#define LOCKD_CLIENT_CALLS_UNLOCK_CALLS_H_

#include <cstdint>
#include <utility>

#include <lockd/client.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"

namespace lockd {

namespace internal {
struct UnlockThroughCall;
}  // namespace internal

// void(absl::StatusOr<uint64_t>). Ends, at once, every hold whose token is at most `options.token`,
// and returns their number. Delayed names stay delayed, because they may record that a job has run.
// Returns FailedPrecondition, and ends nothing, if a live session is older than the token.
// The timeout applies to each hold. After an error, the call can be repeated.
template <typename CompletionToken>
auto UnlockThrough(Client& client, UnlockOptions options, CompletionToken&& completion) {
  return client.InitiateCall<internal::UnlockThroughCall, absl::StatusOr<uint64_t>>(
      completion, std::move(options));
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_UNLOCK_CALLS_H_
