// A Watch is a stream of the events of one lock, or of all locks with a prefix.
//
//   lockd::Watch watch = client.Watch({.prefix = "orders/"});
//   for (;;) {
//     absl::StatusOr<lockd::LockEvent> event = co_await watch.Next(asio::use_awaitable);
//     ...
//   }
//
// The stream starts with the current state, and continues with the changes. Each change arrives
// once, in the order of the cluster's log. If a node fails, the watch resumes at another node.
//
// A state has one event for each hold, or one event without a token if there is none. Its first
// event has `starts_over`, and its last has `ends_entry`. LockView (lock_view.h) turns the stream
// into a table.
//
// In the state, a watch of one name lists the oldest hold first; a watch of a prefix has no order.
// A large state is read in several steps, so the first changes may already be part of it: a grant
// may repeat a hold, and a release may name a hold that was not listed.
//
// The nodes keep about the last 100,000 events. If a watch falls further behind, or `after_index`
// is older than that, the stream starts again with the current state.
//
// If a new cluster replaces the watched one, as after a restore, Next first fails with Unavailable. The
// stream then starts again with the current state, and its events have the new `cluster_id`.
//
// To resume in another process, store `index` and `cluster_id` of an event with `ends_entry`, and
// pass them as `after_index` and `after_cluster_id`. If the watch then reaches another cluster,
// such as a restored one, it starts with the current state.
//
// A watch needs no session, and the watches of a client share their connections.
// Programs without an event loop use BlockingClient::Watch.
//
// Threading: any, but only one Next at a time. Handlers run as session.h describes.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_WATCH_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_WATCH_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/time_to_wait.h>

namespace lockd {

struct WatchOptions {
  std::string name{};    // the lock to watch; if empty, `prefix` applies
  std::string prefix{};  // if empty too, all locks are watched
  // If not zero, the stream starts after this log entry instead of with the current state.
  uint64_t after_index = 0;
  // Next fails if no node replies for this long.
  std::chrono::milliseconds timeout{5'000};
  // If not zero, the cluster to which `after_index` belongs.
  ClusterId after_cluster_id{};
};

class BlockingWatch;

class Watch {
 public:
  // Creates an empty handle, like one that was moved from. Next aborts the process.
  Watch() = default;
  // Internal: used by Client::Watch.
  explicit Watch(std::shared_ptr<internal::WatchOwner> owner) : owner_(std::move(owner)) {}

  // void(absl::StatusOr<LockEvent>). Completes with the next event. The errors include
  // DeadlineExceeded if there is no event within `wait`, Unavailable if no node replies or none
  // leads, Cancelled if the call is cancelled or the watch is destroyed, FailedPrecondition if
  // another Next is in progress, and InvalidArgument if both `name` and `prefix` are set. No event
  // is lost by an error: the next call resumes the stream.
  template <typename CompletionToken = internal::DefaultToken>
  auto Next(std::chrono::milliseconds wait, CompletionToken&& token = {}) const {
    return internal::Initiate<absl::StatusOr<LockEvent>>(
        internal::ContextOf(*owner()), &internal::NextEvent, std::forward<CompletionToken>(token),
        owner_, wait);
  }
  template <typename Rep, typename Period, typename CompletionToken = internal::DefaultToken>
  auto Next(std::chrono::duration<Rep, Period> wait, CompletionToken&& token = {}) const {
    return Next(lockd::TimeToWait(wait), std::forward<CompletionToken>(token));
  }
  template <internal::NotDuration CompletionToken = internal::DefaultToken>
  auto Next(CompletionToken&& token = {}) const {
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
