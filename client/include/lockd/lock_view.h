// A LockView is a local table of the holders below a prefix, which the client keeps up to date. A
// lookup needs no network.
//
//   lockd::LockView workers(client, {.prefix = "workers/"});
//   if (absl::Status loaded = workers.WaitUntilLoaded(); !loaded.ok()) return loaded;
//
//   if (const std::optional<lockd::LockHolder> holder = workers.Holder("workers/7")) {
//     Send(holder->value, request);
//   }
//
// The table is empty until it is loaded. From then on, it is always a state that the cluster has had:
// a hand-over replaces the holder in one step. After a gap in the events or a restore, the view
// loads the state again in the background, and then replaces its table. During an outage it keeps
// the last table, and age() grows.
//
// A view may be out of date, so it never proves that a lock is held. It needs the permission `watch`,
// and no session. It keeps the executor of a Client running until it is destroyed or the client is
// closed. The execution context must outlive it.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_VIEW_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_VIEW_H_

#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"

#include <lockd/base/ids.h>
#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/lock_mode.h>
#include <lockd/lock_request.h>
#include <lockd/name_ref.h>

namespace lockd {

// One hold of a lock.
struct LockHolder {
  FencingToken token{};
  std::string value{};  // what the holder has published, such as its address
  std::string owner_id{};
  SessionId session_id{};
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;

  friend bool operator==(const LockHolder&, const LockHolder&) = default;
};

struct HolderChange {
  // kChanged is a new value or mode. An upgrade has a new token, so it removes and adds.
  enum class Kind : uint8_t { kAdded, kChanged, kRemoved };

  Kind kind = Kind::kAdded;
  std::string name{};
  LockHolder holder{};  // after the change, or before the removal
};

struct LockViewOptions {
  std::string prefix{};  // if empty, the view has all locks
  // Receives each change of the table, starting with a kAdded for each hold of the first state. The
  // table may be ahead of it, and changes queue without a limit while it is busy. The calls run in
  // order and one at a time, where the client's completion handlers run by default. They must not throw.
  std::function<void(const HolderChange& change)> on_change{};
};

class LockView {
 public:
  // The view starts to load at once.
  LockView(Client& client, LockViewOptions options);
  LockView(BlockingClient& client, LockViewOptions options)
      : LockView(client.async(), std::move(options)) {}
  // Waits for an `on_change` that is running in another thread. No further one starts.
  ~LockView();
  LockView(const LockView&) = delete;
  LockView& operator=(const LockView&) = delete;

  // Blocks until the table is loaded. Returns the error if an attempt fails first, such as
  // PermissionDenied, or Unavailable after 5 s. The view keeps trying. This form needs a
  // BlockingClient.
  absl::Status WaitUntilLoaded(const std::stop_token& stop = {}) const;
  // void(absl::Status). The same for any client.
  template <internal::NotStopToken CompletionToken>
  auto WaitUntilLoaded(CompletionToken&& token) const {
    return internal::Initiate<absl::Status>(context_, &internal::AwaitLoaded,
                                            std::forward<CompletionToken>(token), core_);
  }

  // Returns the oldest holder of the lock with this full name, or nullopt if it has none.
  [[nodiscard]] std::optional<LockHolder> Holder(NameRef name) const;
  // Returns all its holders, in the order of their tokens.
  [[nodiscard]] std::vector<LockHolder> Holders(NameRef name) const;
  // Returns a copy of the whole table.
  [[nodiscard]] std::map<std::string, std::vector<LockHolder>> All() const;

  // Returns how old the table may be: it has every change that was acknowledged longer ago. Changes
  // normally arrive within milliseconds, but the view verifies that only once a second, so a healthy
  // age is up to about 2 s. Returns the maximum until the table is loaded.
  [[nodiscard]] std::chrono::milliseconds age() const;

 private:
  const internal::CompletionContext context_;  // may own the io_context, so it is destroyed last
  std::shared_ptr<internal::CallbackQueue<HolderChange>> callbacks_;
  std::shared_ptr<internal::ViewCore> core_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_VIEW_H_
