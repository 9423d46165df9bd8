// ShardSlots acquires the shards of this process's share, shows them to the program, and gives the
// others up. Each shard goes through these states on its own:
//
//   idle ──in the share──► requested ──granted──► offered ──wanted elsewhere, or lost──► draining
//    ▲                        │ cancelled, failed                                           │
//    └────────────────────────┴─────────────────────────the last copy is destroyed──────────┘
//
// A shard outside the share stays offered until another request waits for it, so its next owner gets
// it with the same commit that releases it.
//
// Threading: loop only, except for Find and EndCallbacks.
#ifndef LOCKD_CLIENT_GROUPS_SHARD_SLOTS_H_
#define LOCKD_CLIENT_GROUPS_SHARD_SLOTS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <lockd/distributed_lock.h>
#include <lockd/shard_set.h>
#include "absl/status/status.h"
#include "client/calls/client_shared.h"
#include "client/driver/session_core.h"
#include "client/net/boot_timer.h"
#include "client/net/callback_queue.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

// What the copies of a Shard share. Threading: any.
struct ShardHold {
  ShardHold() = default;
  ~ShardHold();
  ShardHold(const ShardHold&) = delete;
  ShardHold& operator=(const ShardHold&) = delete;

  uint32_t number = 0;
  std::shared_ptr<const DistributedLock> membership;  // is released after `lock`
  DistributedLock lock;
  std::function<void()> on_dropped;       // runs on the loop
  std::atomic<bool> is_announced{false};  // `on_acquired` has returned
  std::atomic<bool> is_withdrawn{false};
  std::atomic<bool> is_used{false};  // the program has received it
};

class ShardSlots : public std::enable_shared_from_this<ShardSlots> {
 public:
  struct Listener {
    std::function<void()> on_idle;  // may be called again while is_idle() stays true
    std::function<void(const absl::Status& error)> on_final_error;
  };

  // Takes the callbacks out of `options`, which must be valid.
  ShardSlots(std::shared_ptr<ClientShared> shared, ShardSetOptions& options);
  void set_listener(Listener listener) { listener_ = std::move(listener); }

  // Shards are acquired in the session of `membership`.
  void SetShare(std::shared_ptr<const DistributedLock> membership, std::vector<bool> is_mine);
  // Gives up all shards, whether they are wanted or not.
  void GiveUpAll();
  [[nodiscard]] bool is_idle() const { return busy_ == 0; }

  [[nodiscard]] Shard Find(uint32_t number) const ABSL_LOCKS_EXCLUDED(mutex_);
  void EndCallbacks() { callbacks_->End(); }

 private:
  enum class State : uint8_t { kIdle, kRequested, kOffered, kDraining };
  struct Request {
    SessionCore::Cancellation cancellation;
    std::weak_ptr<SessionCore> session;
  };
  struct Slot {
    State state = State::kIdle;
    std::shared_ptr<Request> request;
    BootClock::time_point warn_at = BootClock::time_point::max();  // while it is draining
  };
  struct Notice {
    std::shared_ptr<ShardHold> hold;
    bool is_acquired;
  };

  void UpdateAll();
  // Takes the step that is due for this shard, if any.
  void Update(uint32_t number);
  void StartRequest(uint32_t number);
  void OnResult(uint32_t number, AcquireResult result);
  void Offer(uint32_t number, DistributedLock lock) ABSL_LOCKS_EXCLUDED(mutex_);
  void Withdraw(uint32_t number) ABSL_LOCKS_EXCLUDED(mutex_);
  void BecomeIdle(uint32_t number);
  void WarnOfKeptCopies();
  void PauseRequests(const std::string& why);
  // Returns a function that calls `step` if this object still exists.
  [[nodiscard]] std::function<void()> Later(void (ShardSlots::*step)(uint32_t), uint32_t number);

  const std::shared_ptr<ClientShared> shared_;
  const std::string prefix_;
  const std::string address_;
  const bool has_callbacks_;
  const std::shared_ptr<CallbackQueue<Notice>> callbacks_;
  Listener listener_;

  std::shared_ptr<const DistributedLock> membership_;  // null after GiveUpAll
  std::vector<bool> is_mine_;
  std::vector<Slot> slots_;
  size_t busy_ = 0;  // slots that are not idle
  client::BootTimer pause_;
  bool is_paused_ = false;
  std::string last_warning_;
  client::BootTimer copies_timer_;
  bool awaits_copies_ = false;

  mutable Mutex mutex_;
  std::vector<std::shared_ptr<ShardHold>> offered_;  // Only the loop writes it, under the mutex.
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_GROUPS_SHARD_SLOTS_H_
