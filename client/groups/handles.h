// What the public handles LockView and ShardSet share.
//
// Threading: any.
#ifndef LOCKD_CLIENT_GROUPS_HANDLES_H_
#define LOCKD_CLIENT_GROUPS_HANDLES_H_

#include <memory>
#include <stop_token>
#include <utility>

#include <lockd/detail/completion.h>
#include "absl/status/status.h"
#include "client/api/blocking_call.h"
#include "client/net/forks.h"
#include "client/net/loop.h"

namespace lockd::internal {

// Blocks for an operation that start(core, slot, done) begins. A stop request cancels it.
template <typename Core, typename Start>
absl::Status BlockFor(Start start, const std::shared_ptr<Core>& core, const std::stop_token& stop) {
  BackgroundLoop* const loop = core->shared()->loop.background;
  if (loop == nullptr) {
    return absl::FailedPreconditionError(
        "this call blocks, so it needs a BlockingClient; with a Client, pass a completion token");
  }
  return BlockingCall<absl::Status>(*loop)
      .Run(stop, [&](auto slot, auto done) { start(core, slot, std::move(done)); })
      .value_or(absl::UnavailableError(kClientEnded));
}

// Runs `core->Stop()` on the loop, for the destructor of a handle with this context.
template <typename Core>
void StopOnLoop(const CompletionContext& context, std::shared_ptr<Core> core) {
  if (core->shared()->process.IsInherited() || client::HandOver::IsInterrupted()) {
    client::NeverDestroy(context.io);
    return client::NeverDestroy(std::move(core));
  }
  const client::Loop loop = core->shared()->loop;
  loop.Post([stopped = std::move(core)] { stopped->Stop(); });
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_GROUPS_HANDLES_H_
