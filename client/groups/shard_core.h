// ShardCore runs one process's membership in a ShardSet (members.h), and gives ShardSlots its share.
//
//   stopped ──Run──► joining ──granted──► checking ──agrees──► member ──stop, final error──► leaving
//      ▲                ▲                     │                   │                             │
//      │                └── after a pause ────┴───── the hold is lost, or the check fails       │
//      └────────────────────── the program has dropped all shards, and the hold is released ────┘
//
// Threading: loop only, except for shared() and slots().
#ifndef LOCKD_CLIENT_GROUPS_SHARD_CORE_H_
#define LOCKD_CLIENT_GROUPS_SHARD_CORE_H_

#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include <lockd/distributed_lock.h>
#include <lockd/shard_set.h>
#include "absl/status/status.h"
#include "client/calls/lock_wait.h"
#include "client/calls/session_source.h"
#include "client/groups/shard_slots.h"
#include "client/groups/view_core.h"
#include "client/net/boot_timer.h"

namespace lockd::internal {

class ShardCore : public std::enable_shared_from_this<ShardCore> {
 public:
  ShardCore(std::shared_ptr<SessionSource> source, ShardSetOptions options);

  // `run` identifies the call for Cancel.
  void Run(std::shared_ptr<void> run, Completion<absl::Status> done);
  void Cancel(const std::shared_ptr<void>& run);
  // Leaves without waiting for anything, because the ShardSet is destroyed.
  void Stop();

  [[nodiscard]] const std::shared_ptr<ClientShared>& shared() const { return source_->shared(); }
  [[nodiscard]] ShardSlots& slots() const { return *slots_; }

 private:
  // kJoining has a request in progress; kPaused waits to make one; kReleasing follows kLeaving.
  enum class State : uint8_t {
    kStopped,
    kJoining,
    kPaused,
    kChecking,
    kMember,
    kLeaving,
    kReleasing
  };

  void Join();
  void OnJoined(WaitResult joined);
  void OnMembers(const absl::Status& status);
  void OnMembershipState();
  void JoinLater(const absl::Status& why);
  // Drops the hold of the members' lock, which the shards in use still keep.
  void EndMembership();
  void Leave(const absl::Status& result);
  void GiveUpAll();
  void FinishIfIdle();
  void Finish();

  void SetTimer(std::chrono::milliseconds time, void (ShardCore::*step)());
  // Returns a function that calls `step` if this object still exists.
  template <typename... Args>
  [[nodiscard]] auto Later(void (ShardCore::*step)(Args...)) {
    return [weak = weak_from_this(), step](Args... args) {
      if (const auto self = weak.lock()) (*self.*step)(std::forward<Args>(args)...);
    };
  }

  const std::shared_ptr<SessionSource> source_;
  ShardSetOptions options_;  // without the callbacks
  const absl::Status options_status_;
  const std::string members_lock_;
  const std::shared_ptr<ShardSlots> slots_;

  State state_ = State::kStopped;
  std::shared_ptr<void> run_;
  Completion<absl::Status> done_;
  absl::Status result_;
  std::optional<std::stop_callback<std::function<void()>>> on_close_;
  bool is_waiting_ = false;  // for the members' lock
  boost::asio::cancellation_signal cancel_wait_;
  std::shared_ptr<const DistributedLock> membership_;
  std::shared_ptr<ViewCore> members_;
  client::BootTimer timer_;
  uint64_t timers_set_ = 0;
  absl::Status last_warning_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_GROUPS_SHARD_CORE_H_
