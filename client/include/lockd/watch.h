// Watch: what happens to locks, one event after the other.
//
//   lockd::Watch watch = client.Watch({.prefix = "orders/"});
//   for (;;) {
//     absl::StatusOr<lockd::LockEvent> event = co_await watch.Next(asio::use_awaitable);
//     ...
//   }
//
// It begins with the locks as they are, an event for each held one, and goes on with what happens
// to them. The events come in the order of the cluster's log, each once, from any node: when a node
// fails, the watch goes on at another one.
//
// The nodes keep the last 100,000 events or so. A watch that is further behind than all of them, or
// that begins `after_index` at such an entry, has a gap: it starts over with the locks as they are.
//
// A watch stays with the cluster that it reached first. If a new cluster replaces that one, Next
// fails with Unavailable, and the program needs a new watch.
//
// To go on in another process, keep the index of an event with `ends_entry`, and begin after it.
//
// It needs nodes of a version that knows watches, and no session. BlockingClient has the same for
// programs without an event loop.
//
// Threading: any, but one Next at a time; completions run on the handler's executor, by default the
// Client's io_context.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_WATCH_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_WATCH_H_

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

#include <lockd/completion.h>
#include <lockd/options.h>
#include <lockd/records.h>

namespace lockd {

struct WatchOptions {
  std::string name{};    // this lock; empty: all locks whose names begin with `prefix`
  std::string prefix{};  // empty: all locks
  // Only what has happened after this log entry; 0: the locks as they are, and what happens then.
  uint64_t after_index = 0;
  // How long no node may answer until Next fails.
  std::chrono::milliseconds timeout{5'000};
};

namespace internal {
class WatchOwner;
const CompletionContext& ContextOf(const WatchOwner& watch);
void NextEvent(const WatchOwner& watch, std::chrono::milliseconds wait,
               boost::asio::cancellation_slot slot, Completion<absl::StatusOr<LockEvent>> done);
}  // namespace internal

class BlockingWatch;

class Watch {
 public:
  // Creates an empty handle, like one that was moved from. Next aborts the process.
  Watch() = default;
  // Internal: Client::Watch makes one.
  explicit Watch(std::shared_ptr<internal::WatchOwner> owner) : owner_(std::move(owner)) {}

  // void(absl::StatusOr<LockEvent>). No event is lost by an error: the next call goes on where this
  // one was. DeadlineExceeded: nothing has happened for this long. Unavailable: no node answers, or
  // none leads. Cancelled: the operation, of any cancellation type, or the watch is destroyed.
  template <typename CompletionToken>
  auto Next(std::chrono::milliseconds wait, CompletionToken&& token) const {
    return boost::asio::async_initiate<CompletionToken, void(absl::StatusOr<LockEvent>)>(
        [](auto handler, const std::shared_ptr<internal::WatchOwner>& watch,
           std::chrono::milliseconds wait_max) {
          const boost::asio::cancellation_slot slot =
              boost::asio::get_associated_cancellation_slot(handler);
          internal::NextEvent(*watch, wait_max, slot,
                              internal::MakeCompletion<absl::StatusOr<LockEvent>>(
                                  std::move(handler), internal::ContextOf(*watch)));
        },
        token, owner(), wait);
  }
  template <typename CompletionToken>
  auto Next(CompletionToken&& token) const {
    return Next(kWaitWithoutLimit, std::forward<CompletionToken>(token));
  }

 private:
  friend class BlockingWatch;

  // Aborts the process if the handle is empty.
  [[nodiscard]] const std::shared_ptr<internal::WatchOwner>& owner() const;

  std::shared_ptr<internal::WatchOwner> owner_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_WATCH_H_
