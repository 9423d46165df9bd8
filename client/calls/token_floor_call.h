// The call behind lockctl token-floor and lockctl raise-token-floor.
//
// Threading: as for the calls of Client.
#ifndef LOCKD_CLIENT_CALLS_TOKEN_FLOOR_CALL_H_
#define LOCKD_CLIENT_CALLS_TOKEN_FLOOR_CALL_H_

#include <lockd/client.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"
#include "protocol/base/ids.h"

namespace lockd {

namespace internal {
struct RaiseTokenFloorCall;
}  // namespace internal

// void(absl::StatusOr<FencingToken>). Makes all later tokens of the cluster greater than `token`.
// Returns the floor: no token so far is greater, and every later one is. Fails with InvalidArgument
// if `token` is ahead of the leader's clock.
template <typename CompletionToken>
auto RaiseTokenFloor(Client& client, FencingToken token, ReadOptions options,
                     CompletionToken&& completion) {
  return client.InitiateCall<internal::RaiseTokenFloorCall, absl::StatusOr<FencingToken>>(
      completion, token, options);
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_TOKEN_FLOOR_CALL_H_
