// Converts an Asio completion handler into a function that the library calls with the result.
//
// Internal: used by the templates in the public headers.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_COMPLETION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_COMPLETION_H_

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/system_executor.hpp>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/functional/any_invocable.h"

#include <lockd/same_build.h>

namespace lockd::internal {

class BackgroundLoop;
class HandlerQueue;
struct Internals;

template <typename Result>
using Completion = absl::AnyInvocable<void(Result)>;

// Determines where a handler runs if it has no executor of its own.
struct CompletionContext {
  // Keeps the io_context of a BlockingClient alive. It does not own the program's io_context.
  std::shared_ptr<boost::asio::io_context> io;
  // Set for a BlockingClient, whose handlers run on its callback thread instead of on `io`.
  BackgroundLoop* background = nullptr;
  // Set for any other client. Its handlers leave the client's strand through this queue.
  HandlerQueue* handlers = nullptr;
};

// These run code of the program outside the client's strand.
void PostCallback(BackgroundLoop& background, absl::AnyInvocable<void()> callback);
void PostCallback(HandlerQueue& handlers, absl::AnyInvocable<void()>&& callback);
inline void PostCallback(const CompletionContext& context, absl::AnyInvocable<void()> callback) {
  if (context.background != nullptr) return PostCallback(*context.background, std::move(callback));
  PostCallback(*context.handlers, std::move(callback));
}

// Returns true if the BlockingClient has ended and one of its own handlers is starting this call.
// The call fails at once, so a handler that retries would never stop. Its handler is therefore
// destroyed without being called. `uses_callback_thread` is where the new handler would run.
bool DiscardsHandler(const CompletionContext& context, bool uses_callback_thread);

// Returns the loop whose callback thread stands in for `executor`, or null.
template <typename Executor>
BackgroundLoop* CallbackLoopFor(const Executor& executor, const CompletionContext& context) {
  if constexpr (std::is_convertible_v<boost::asio::io_context::executor_type, Executor>) {
    if (context.background != nullptr && executor == Executor(context.io->get_executor())) {
      return context.background;
    }
  }
  return nullptr;
}

// A handler on its way to its executor. It is allocated once, and then only its pointer moves.
template <typename Result, typename Handler, typename Executor>
struct PendingHandler {
  static void Dispatch(std::unique_ptr<PendingHandler> self) {
    const Executor tracked = std::move(self->executor);
    BackgroundLoop* const loop = self->background;
    auto call = [pending = std::move(self)] {
      boost::asio::get_associated_cancellation_slot(pending->handler).clear();
      if (!pending->is_discarded) std::move(pending->handler)(*std::move(pending->result));
    };
    if (loop != nullptr) return PostCallback(*loop, std::move(call));
    boost::asio::dispatch(tracked, std::move(call));
  }

  Handler handler;
  Executor executor;
  BackgroundLoop* background;
  HandlerQueue* queue;
  bool is_discarded;
  std::optional<Result> result{};
};

// The completion runs the handler on the handler's executor. Until then it counts as outstanding
// work of the executor.
template <typename Result, typename Handler>
Completion<Result> MakeCompletion(Handler handler, const CompletionContext& context) {
  namespace asio = boost::asio;
  const auto executor = asio::get_associated_executor(handler, context.io->get_executor());
  BackgroundLoop* const background = CallbackLoopFor(executor, context);
  auto tracked = asio::prefer(executor, asio::execution::outstanding_work.tracked);
  using Pending = PendingHandler<Result, Handler, decltype(tracked)>;
  std::unique_ptr<Pending> made(new Pending{std::move(handler), std::move(tracked), background,
                                            context.handlers,
                                            DiscardsHandler(context, background != nullptr)});
  return [pending = std::move(made)](Result&& result) mutable {
    pending->result.emplace(std::move(result));
    HandlerQueue* const queue = pending->queue;
    if (queue == nullptr) return Pending::Dispatch(std::move(pending));
    PostCallback(*queue,
                 [ready = std::move(pending)]() mutable { Pending::Dispatch(std::move(ready)); });
  };
}

// Completes with `result`, but never inside the initiating call. If `context` is empty, the default
// is Asio's system executor.
template <typename Result, typename Handler>
void PostResult(Handler handler, Result result, const CompletionContext& context) {
  namespace asio = boost::asio;
  const auto bind = [&](bool is_discarded) -> absl::AnyInvocable<void()> {
    return [handler = std::move(handler), result = std::move(result), is_discarded]() mutable {
      if (!is_discarded) std::move(handler)(std::move(result));
    };
  };
  if (context.io == nullptr) {
    const auto executor = asio::get_associated_executor(handler, asio::system_executor());
    asio::post(executor, bind(false));
    return;
  }
  const auto executor = asio::get_associated_executor(handler, context.io->get_executor());
  BackgroundLoop* const background = CallbackLoopFor(executor, context);
  if (background != nullptr) return PostCallback(*background, bind(DiscardsHandler(context, true)));
  asio::post(executor, bind(false));
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_COMPLETION_H_
