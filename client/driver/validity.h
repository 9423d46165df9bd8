// What the loop of a session and any thread that asks share: until when the session and each of its
// holds may be believed in.
//
// Loss is final, also between threads: whoever sees a deadline pass first writes it down, and a
// renewal that comes in at the same moment finds that and gives up. So no thread can see "lost" and
// another one "held" after it.
//
// Threading: any (lock-free).
#ifndef LOCKD_CLIENT_DRIVER_VALIDITY_H_
#define LOCKD_CLIENT_DRIVER_VALIDITY_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>

#include <lockd/outcomes.h>
#include "client/net/forks.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"

namespace lockd::internal {

// Returns the token of `source`, which is stopped first if `is_due`. The source is copied, because
// a stop callback may destroy the original.
// NOLINTNEXTLINE(performance-unnecessary-value-param)
inline std::stop_token TokenOf(std::stop_source source, bool is_due) {
  if (is_due) source.request_stop();
  return source.get_token();
}

// A std::stop_source that allocates its state on first use.
class LazyStopSource {
 public:
  LazyStopSource() = default;
  ~LazyStopSource() { delete source_.load(std::memory_order_acquire); }
  LazyStopSource(const LazyStopSource&) = delete;
  LazyStopSource& operator=(const LazyStopSource&) = delete;

  [[nodiscard]] std::stop_source Get() {
    std::stop_source* source = source_.load(std::memory_order_acquire);
    if (source != nullptr) return *source;
    auto made = std::make_unique<std::stop_source>();
    return source_.compare_exchange_strong(source, made.get()) ? *made.release() : *source;
  }

 private:
  std::atomic<std::stop_source*> source_{nullptr};
};

class SharedDeadline {
 public:
  explicit SharedDeadline(LocalTime deadline) : deadline_ns_(deadline.value()) {}

  // Whether `now` is before the deadline. If not, it is lost for good.
  bool IsBefore(LocalTime now) {
    int64_t deadline = deadline_ns_.load(std::memory_order_acquire);
    while (deadline != kLost) {
      if (now.value() < deadline) return true;
      if (deadline_ns_.compare_exchange_weak(deadline, kLost, std::memory_order_acq_rel)) break;
    }
    return false;
  }
  // The first deadline, before anybody asks.
  void Open(LocalTime deadline) { deadline_ns_.store(deadline.value(), std::memory_order_release); }
  // Moves the deadline, never back. False: it had been seen to be lost.
  bool Renew(LocalTime to) {
    int64_t deadline = deadline_ns_.load(std::memory_order_acquire);
    while (deadline != kLost) {
      if (to.value() <= deadline) return true;
      if (deadline_ns_.compare_exchange_weak(deadline, to.value(), std::memory_order_acq_rel)) {
        return true;
      }
    }
    return false;
  }
  void Lose() { deadline_ns_.store(kLost, std::memory_order_release); }
  // Zero when lost.
  [[nodiscard]] LocalTime Get() const {
    return LocalTime(deadline_ns_.load(std::memory_order_acquire));
  }

 private:
  static constexpr int64_t kLost = 0;
  std::atomic<int64_t> deadline_ns_;
};

struct SessionValidityState {
  // False: the session is lost for good. So it is in a forked child, from the start.
  bool IsValid(LocalTime now) {
    if (process.IsInherited()) deadline.Lose();
    return deadline.IsBefore(now);
  }

  // Returns kHealthy, kJeopardy or kLost. The session must have been opened.
  SessionState StateAt(LocalTime now) {
    if (!IsValid(now)) return SessionState::kLost;
    const int64_t answered_ns = last_answer_ns.load(std::memory_order_relaxed);
    const int64_t jeopardy_ns = answered_ns + (deadline.Get().value() - answered_ns) / 2;
    return now.value() < jeopardy_ns ? SessionState::kHealthy : SessionState::kJeopardy;
  }

  // Of a transmission that moves the deadline. Only the loop calls this.
  void OnAnswer(LocalTime sent_at) ABSL_LOCKS_EXCLUDED(mutex) {
    if (last_answer_ns.load(std::memory_order_relaxed) == sent_at.value()) return;
    last_answer_ns.store(sent_at.value());
    WakeWaiting();
  }
  void Lose() ABSL_LOCKS_EXCLUDED(mutex) {
    deadline.Lose();
    WakeWaiting();
  }
  std::stop_token JeopardyToken(LocalTime now) ABSL_LOCKS_EXCLUDED(mutex) {
    if (!IsValid(now)) return TokenOf(std::stop_source(), true);
    const MutexLock lock(&mutex);
    return jeopardy.get_token();
  }
  // The mutex comes between a look at the values and the wait for them to change.
  void WakeWaiting() ABSL_LOCKS_EXCLUDED(mutex) {
    { const MutexLock lock(&mutex); }
    answered.NotifyAll();
  }

  const client::ProcessMark process;
  // Until the session opens nothing asks, and nothing may be lost by asking.
  SharedDeadline deadline{kNeverLocal};
  std::atomic<int64_t> last_answer_ns{0};
  std::atomic<SessionState> state{SessionState::kOpening};
  std::atomic<uint64_t> session_id{0};
  ClusterId cluster_id;                          // set before the first handle is made
  std::string nonce;                             // the session's secret; constant
  std::atomic<bool> is_ended_by_program{false};  // its holds then end without a warning
  std::atomic<uint64_t> holds_lost_with_session{0};
  std::stop_source lost;
  Mutex mutex;
  CondVar answered;
  std::stop_source jeopardy ABSL_GUARDED_BY(mutex);  // replaced after each recovery
};

class SessionOwner;

// One hold, shared by its DistributedLock and, weakly, by the session. It is allocated together
// with the request, and no other thread sees it before OnGranted.
struct HoldState {
  explicit HoldState(client::AcquireSpec&& spec) : asked(std::move(spec)) {}

  void OnGranted(std::shared_ptr<SessionOwner> owner, SessionValidityState* state,
                 const client::AcquireDone& granted) {
    session = std::move(owner);
    validity = state;
    operation = granted.operation;
    previous = granted.grant.previous;
    leader_time = granted.grant.leader_time;
    hold_deadline.Open(granted.hold_deadline);
    Show(asked.last_mode(), granted.grant);
    if (asked.options.wants_notice) wanted = std::stop_source();
    is_wanted.store(granted.is_wanted && wanted.request_stop(), std::memory_order_release);
  }

  bool IsHeld(LocalTime now) { return validity->IsValid(now) && hold_deadline.IsBefore(now); }
  // Returns whether any thread has seen the end of the hold. It does not read the clock.
  [[nodiscard]] bool WasLost() const {
    return hold_deadline.Get().is_zero() || validity->deadline.Get().is_zero();
  }
  // Requires WasLost().
  [[nodiscard]] const char* WhyLost() const {
    if (is_revoked.load(std::memory_order_relaxed)) return client::kUnlockedByOperator;
    return validity->deadline.Get().is_zero() ? "the session was lost or closed"
                                              : "the maximum hold time has passed";
  }
  // The token first: whoever sees a mode that keeps out more others finds the token for it.
  void Show(LockMode now_held_in, const client::Grant& grant) {
    acquire.store(grant.acquire.value(), std::memory_order_relaxed);
    fence_floor.store(grant.fence_floor.value(), std::memory_order_relaxed);
    token.store(grant.token.value(), std::memory_order_release);
    mode.store(now_held_in, std::memory_order_release);
  }
  template <typename Function>
  void ForEachName(const Function& function) const {
    function(asked.name);
    for (const Claim& claim : asked.also) function(claim.name);
  }
  // Returns the current mode of one of those names.
  [[nodiscard]] LockMode ModeOf(const std::string& name) const {
    for (const Claim& claim : asked.also) {
      if (claim.name == name) return claim.mode;
    }
    return asked.also.empty() ? mode.load() : asked.options.mode;
  }

  // Constant after OnGranted.
  client::AcquireSpec asked;  // without the value, and with the mode of the first grant
  std::shared_ptr<SessionOwner> session;
  SessionValidityState* validity = nullptr;  // `session` keeps it alive
  client::OperationId operation;
  WallTime leader_time{};
  HoldEnd previous = HoldEnd::kReleased;
  bool is_blocking = false;  // set by the blocking call that returns the hold

  std::atomic<LockMode> mode{LockMode::kExclusive};
  std::atomic<uint64_t> token{0};
  std::atomic<uint64_t> fence_floor{0};
  std::atomic<uint64_t> acquire{0};
  std::atomic<uint64_t> thread{0};  // the LockingThread that the hold belongs to, or zero
  // Of a maximum hold; lost as soon as the hold ends in any way.
  SharedDeadline hold_deadline{LocalTime(0)};
  std::atomic<bool> is_revoked{false};  // by an operator; set before hold_deadline is lost
  std::atomic<bool> is_loss_logged{false};
  std::atomic<uint32_t> pending_releases{1};  // the copies of its PendingRelease
  LazyStopSource lost;
  std::stop_source wanted{std::nostopstate};
  std::atomic<bool> is_wanted{false};  // set before `wanted` is stopped
  Mutex value_mutex;
  std::string value_error ABSL_GUARDED_BY(value_mutex);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_VALIDITY_H_
