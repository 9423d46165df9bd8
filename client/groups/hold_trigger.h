// Runs a function on the loop after the state of a hold has changed, or it has become wanted.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_GROUPS_HOLD_TRIGGER_H_
#define LOCKD_CLIENT_GROUPS_HOLD_TRIGGER_H_

#include <functional>
#include <memory>
#include <utility>

#include <lockd/distributed_lock.h>
#include "client/driver/session_core.h"

namespace lockd::internal {

class HoldTrigger final : public HoldObserver {
 public:
  // `lock` must not be empty.
  static void Add(const DistributedLock& lock, std::function<void()> function) {
    const HoldState& hold = *StateOf(lock);
    SessionCore& session = *hold.session->core();
    session.holds().Observe(hold.operation,
                            std::make_shared<HoldTrigger>(session.loop(), std::move(function)));
  }

  HoldTrigger(const client::Loop& loop, std::function<void()> function)
      : loop_(loop), function_(std::move(function)) {}

  void OnState(SessionState state) override {
    if (state != SessionState::kClosed) loop_.Schedule(function_);
  }
  void OnWanted() override { loop_.Schedule(function_); }
  [[nodiscard]] bool is_over() override { return false; }

 private:
  const client::Loop& loop_;  // lives in the session, which owns this object
  const std::function<void()> function_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_GROUPS_HOLD_TRIGGER_H_
