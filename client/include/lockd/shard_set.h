// A ShardSet takes this process's fair share of a fixed number of shards. It rebalances when other
// processes join, leave, die or freeze. docs/members-and-shards.md has a whole service and its router.
//
//   lockd::ShardSet shards(client, {.prefix = "orders/", .shards = 1024, .address = "10.0.0.1:80"});
//   absl::Status ended = shards.Run(stop);                  // until `stop`, and the hand-over
//
//   // For each request, in any thread:
//   const lockd::Shard shard = shards.Find(lockd::ShardOf(key, 1024));
//   if (shard) storage.Write(key, data, shard.token());
//
// Shard 17 is the ordinary lock "orders/shards/17", and its value is the owner's address. A router
// finds it with a LockView (lock_view.h). The members are the shared holders of "orders/members".
//
// When a shard must move, its next owner queues for it. Find then stops returning the shard, and
// `on_give_up` runs. The lock is released when the last copy of the Shard is destroyed, so work in
// progress can finish. A copy that is kept blocks only that shard, with a warning after 10 s.
//
// If the session is lost, all shards are lost with it, and the process joins again. A process can be
// paused at any point, so the resource must check the token (fence_gate.h).
//
// The client needs the permissions `lock` and `watch` for the prefix. The execution context must
// outlive the set and all shards.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_SHARD_SET_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_SHARD_SET_H_

#include <boost/asio/cancellation_signal.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/status/status.h"

#include <lockd/base/ids.h>
#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/name_ref.h>
#include <lockd/options.h>

namespace lockd {

inline constexpr uint32_t kShardsMax = 16'384;

// Returns the shard of a key: the CRC-32C of its bytes, modulo `shards`, which must be positive.
[[nodiscard]] uint32_t ShardOf(NameRef key, uint32_t shards);
// Returns the name of a shard's lock, such as "orders/shards/17" for the prefix "orders/".
[[nodiscard]] std::string ShardName(NameRef prefix, uint32_t shard);

// A shard that this process was granted. Each copy keeps it from being released.
class Shard {
 public:
  Shard() = default;  // holds nothing
  explicit Shard(std::shared_ptr<internal::ShardHold> hold) : hold_(std::move(hold)) {}  // internal

  // Returns whether the shard is certainly held at this moment. It stays held while it is given up.
  [[nodiscard]] bool held() const { return lock().held(); }
  explicit operator bool() const { return held(); }
  // Returns the fencing token, which increases with each owner, or zero for an empty object.
  [[nodiscard]] FencingToken token() const { return lock().token(); }
  [[nodiscard]] uint32_t number() const;
  // Returns the hold, for lost(), previous() and the like.
  [[nodiscard]] const DistributedLock& lock() const;

 private:
  std::shared_ptr<internal::ShardHold> hold_;
};

// The callbacks run in order and one at a time, where the client's completion handlers run by
// default. They must not throw. One that blocks delays the others, so pass a copy of the Shard to
// another thread for long work.
struct ShardSetOptions {
  std::string prefix{};   // ends with "/"
  uint32_t shards = 0;    // 1 to kShardsMax; the same in all members
  std::string address{};  // how others reach this process; at most 4,000 bytes
  // Runs when the process gets a shard. Find returns the shard only afterwards.
  std::function<void(const Shard& shard)> on_acquired{};
  // Runs once for each `on_acquired`, when the shard must move or is lost. After a loss, held() is
  // false. Stop the shard's work, and destroy your copies of it.
  std::function<void(const Shard& shard)> on_give_up{};
  SessionOptions session{};  // The TTL is how long the shards of a dead process have no owner.
};

class ShardSet {
 public:
  ShardSet(Client& client, ShardSetOptions options);
  ShardSet(BlockingClient& client, ShardSetOptions options)
      : ShardSet(client.async(), std::move(options)) {}
  // Waits for a callback that is running in another thread. No further one starts, not even
  // `on_give_up`. If Run has not completed, it completes with Cancelled, and each shard is released
  // with its last copy. So work that outlasts a call must keep a copy, and not only the token.
  ~ShardSet();
  ShardSet(const ShardSet&) = delete;
  ShardSet& operator=(const ShardSet&) = delete;

  // Joins the group, and keeps this process's share through any outage. After a stop request, it
  // hands the shards over, and returns OK when the program has destroyed all copies of them. It
  // waits for the next owners for at most the operation timeout, and not in jeopardy. The result is
  // Unavailable if the cluster does not confirm the release.
  //
  // Returns FailedPrecondition, without taking a shard, if the other members have another number of
  // shards. Returns InvalidArgument, PermissionDenied or FailedPrecondition if it can never succeed,
  // or if another Run is in progress. This form needs a BlockingClient.
  absl::Status Run(const std::stop_token& stop);
  // void(absl::Status). The same for any client. A cancellation, or Client::Close, is the stop request.
  template <internal::NotStopToken CompletionToken>
  auto Run(CompletionToken&& token) {
    return internal::Initiate<absl::Status>(context_, &internal::RunShards,
                                            std::forward<CompletionToken>(token), core_);
  }

  // Returns the shard if this process holds it and need not give it up, and otherwise an empty
  // object. It does not use the network.
  [[nodiscard]] Shard Find(uint32_t shard) const;

 private:
  const internal::CompletionContext context_;  // may own the io_context, so it is destroyed last
  std::shared_ptr<internal::ShardCore> core_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_SHARD_SET_H_
