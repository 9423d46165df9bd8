// Starts the asynchronous calls, and converts their Asio completion handlers into functions that the
// library calls with the result.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_COMPLETION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_COMPLETION_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/system_executor.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "absl/functional/any_invocable.h"

#include <lockd/detail/same_build.h>

namespace lockd::internal {

class BackgroundLoop;
class HandlerQueue;
struct Internals;

template <typename Result>
using Completion = absl::AnyInvocable<void(Result)>;

using DefaultToken = boost::asio::deferred_t;

// Keeps a timeout from being taken for the completion token.
template <typename T>
concept NotDuration = !requires(const T& value) {
  std::chrono::duration_cast<std::chrono::seconds>(value);
};

template <typename T, typename Options>
concept TokenInPlaceOf = NotDuration<T> && !std::is_convertible_v<T, Options>;

// Keeps the stop token of a blocking call from being taken for a completion token.
template <typename T>
concept NotStopToken = !std::is_convertible_v<T, std::stop_token>;

// Determines where a handler runs if it has no executor of its own.
struct CompletionContext {
  // Returns the client's executor, or Asio's system executor if this object is empty.
  [[nodiscard]] boost::asio::any_io_executor executor() const;

  // Keeps the io_context of a BlockingClient alive. It does not own the program's io_context, and is
  // null if the client has another kind of executor.
  std::shared_ptr<boost::asio::io_context> io;
  // Set for a BlockingClient, whose handlers run on its callback thread instead of on `io`.
  BackgroundLoop* background = nullptr;
  // Set for any other client. Its handlers leave the client's strand through this queue.
  std::shared_ptr<HandlerQueue> handlers{};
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

// The handler of cancel_after completes through a timer of the client. These two let it do so after
// a BlockingClient has been destroyed.
[[nodiscard]] std::shared_ptr<void> KeepAlive(BackgroundLoop& background);
void OnHandlerReturned(BackgroundLoop& background);

// Returns true if the callback thread of a BlockingClient stands in for `executor`.
template <typename Executor>
bool UsesCallbackThread(const Executor& executor, const CompletionContext& context) {
  if (context.background == nullptr) return false;
  if constexpr (std::is_same_v<Executor, boost::asio::any_io_executor>) {
    if (executor == context.executor()) return true;
  }
  if constexpr (std::is_convertible_v<boost::asio::io_context::executor_type, Executor>) {
    return executor == Executor(context.io->get_executor());
  }
  return false;
}

// A handler on its way to its executor. It is allocated once, and then only its pointer moves.
template <typename Result, typename Handler, typename Executor>
struct PendingHandler {
  static void Dispatch(std::unique_ptr<PendingHandler> self) {
    const Executor tracked = std::move(self->executor);
    BackgroundLoop* const loop = self->uses_callback_thread ? self->background : nullptr;
    absl::AnyInvocable<void()> call = [pending = std::move(self)] {
      boost::asio::get_associated_cancellation_slot(pending->handler).clear();
      if (!pending->is_discarded) std::move(pending->handler)(*std::move(pending->result));
      if (pending->background != nullptr && pending->anchor)
        OnHandlerReturned(*pending->background);
    };
    if (loop != nullptr) return PostCallback(*loop, std::move(call));
    boost::asio::dispatch(tracked, std::move(call));
  }

  std::shared_ptr<void> anchor;  // owns `queue`, or `background` once there is a result
  Handler handler;
  Executor executor;
  BackgroundLoop* background;
  HandlerQueue* queue;
  bool uses_callback_thread;
  bool is_discarded;
  std::optional<Result> result{};
};

// The completion runs the handler on `executor`. Until then it counts as outstanding work of it.
template <typename Result, typename Handler, typename Executor>
Completion<Result> MakeCompletion(Handler& handler, const Executor& executor,
                                  const CompletionContext& context) {
  namespace asio = boost::asio;
  const bool uses_callback_thread = internal::UsesCallbackThread(executor, context);
  auto tracked = asio::prefer(executor, asio::execution::outstanding_work.tracked);
  using Pending = PendingHandler<Result, Handler, decltype(tracked)>;
  std::unique_ptr<Pending> made(new Pending{context.handlers, std::move(handler),
                                            std::move(tracked), context.background,
                                            context.handlers.get(), uses_callback_thread,
                                            DiscardsHandler(context, uses_callback_thread)});
  return [pending = std::move(made)](Result&& result) mutable {
    pending->result.emplace(std::move(result));
    HandlerQueue* const queue = pending->queue;
    if (queue == nullptr) {
      pending->anchor = KeepAlive(*pending->background);
      return Pending::Dispatch(std::move(pending));
    }
    PostCallback(*queue,
                 [ready = std::move(pending)]() mutable { Pending::Dispatch(std::move(ready)); });
  };
}

// Completes with `result`, but never inside the initiating call.
template <typename Result, typename Handler>
void PostResult(Handler handler, Result result, const CompletionContext& context) {
  const auto executor = boost::asio::get_associated_executor(handler, context.executor());
  const bool is_discarded =
      internal::UsesCallbackThread(executor, context) && DiscardsHandler(context, true);
  absl::AnyInvocable<void()> call = [handler = std::move(handler), result = std::move(result),
                                     is_discarded]() mutable {
    if (!is_discarded) std::move(handler)(std::move(result));
  };
  boost::asio::post(executor, std::move(call));
}

// The initiation of every call. Adapters such as asio::cancel_after take their executor from it.
//
// It calls start(handle, args..., cancellation_slot, Completion<Result>). If the function
// `if_empty` is given and the handle is null, it completes with that function's result instead.
template <typename Result, typename Start, auto if_empty>
struct Initiation {
  using executor_type = boost::asio::any_io_executor;
  [[nodiscard]] executor_type get_executor() const noexcept {
    build::CheckSharedContext();
    return context.executor();
  }

  template <typename Handler, typename Handle, typename... Args>
  void operator()(Handler handler, Handle&& handle, Args&&... args) const {
    namespace asio = boost::asio;
    build::CheckAsynchronousUse();
    if constexpr (!std::is_null_pointer_v<decltype(if_empty)>) {
      if (!handle) return internal::PostResult(std::move(handler), if_empty(), context);
    }
    const asio::cancellation_slot slot = asio::get_associated_cancellation_slot(handler);
    const auto complete_on = [&](const auto& fallback) {
      const auto executor = asio::get_associated_executor(handler, fallback);
      return internal::MakeCompletion<Result>(handler, executor, context);
    };
    // The executor of an io_context costs less than a type-erased one.
    start(std::forward<Handle>(handle), std::forward<Args>(args)..., slot,
          context.io != nullptr ? complete_on(context.io->get_executor())
                                : complete_on(context.executor()));
  }

  CompletionContext context;
  Start start;
};

template <typename Result, auto if_empty = nullptr, typename Start, typename CompletionToken,
          typename... Args>
auto Initiate(const CompletionContext& context, Start start, CompletionToken&& token,
              Args&&... args) {
  return boost::asio::async_initiate<CompletionToken, void(Result)>(
      Initiation<Result, Start, if_empty>{context, start}, token, std::forward<Args>(args)...);
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_COMPLETION_H_
