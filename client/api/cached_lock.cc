#include <lockd/cached_lock.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <optional>
#include <stop_token>
#include <utility>

#include <lockd/lockable.h>
#include "client/api/lock_deadline.h"
#include "client/api/lock_slot.h"
#include "client/driver/session_core.h"
#include "client/driver/validity.h"
#include "client/net/world.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"

namespace lockd {
namespace {

// One reading of a clock, where BootClock takes three. NTP may slew this one by 8.3 %.
int64_t QuickNowNs() {
  const LocalTime of_a_test = client::World::Now();
  if (!of_a_test.is_zero()) return of_a_test.value();
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

AcquireResult WithoutLock(AcquireStatus status) {
  AcquireResult result;
  result.status = status;
  return result;
}

}  // namespace

namespace internal {

// The hold, and the section that may be under way. Whoever has the section, and nobody else, uses
// and changes the hold: a thread of the program, or the session's own thread when the lock becomes
// wanted and no section is under way.
//
// Threading: any.
class CachedHold {
 public:
  CachedHold(BlockingSession session, std::string name)
      : session_(std::move(session)), name_(std::move(name)) {}
  ~CachedHold() {
    if (slot_.is_inherited()) return;  // whoever had the section will not give it back
    Take(LockDeadline(kWaitWithoutLimit));
    GiveBack();
  }
  CachedHold(const CachedHold&) = delete;
  CachedHold& operator=(const CachedHold&) = delete;

  // Begins a section when nothing is in the way, which is nearly always.
  bool BeginAtOnce() {
    uint32_t free = 0;
    if (!word_.compare_exchange_strong(free, kTaken, std::memory_order_acquire)) return false;
    if (IsFresh()) return true;
    End();
    return false;
  }
  // Granted: a section has begun. The lock in the result is empty.
  AcquireResult Begin(std::chrono::milliseconds wait) {
    if (slot_.is_inherited()) return WithoutLock(AcquireStatus::kSessionLost);
    const LockDeadline deadline(wait);
    if (!Take(deadline)) return WithoutLock(deadline.missed_status());
    AcquireResult result = MakeUsable(deadline);
    if (!result.granted()) End();
    return result;
  }
  void End() {
    uint32_t taken = kTaken;
    if (!word_.compare_exchange_strong(taken, 0, std::memory_order_release)) EndAndLookAround();
  }

  [[nodiscard]] const LockSlot& slot() const { return slot_; }

 private:
  // The bits of word_. With any of the last two, a section begins or ends the long way.
  static constexpr uint32_t kTaken = 1;   // a section is under way
  static constexpr uint32_t kWanted = 2;  // it is the last one of this hold
  static constexpr uint32_t kLook = 4;    // a thread waits for its end, or there is no hold

  struct OnWanted {
    void operator()() const noexcept { hold->EndIfIdle(); }
    CachedHold* hold;
  };

  // Whether the hold may be used without another look at the session.
  [[nodiscard]] bool IsFresh() const {
    return QuickNowNs() < fresh_until_ns_ && !lost_.stop_requested() && !slot_.is_inherited();
  }

  bool Take(const LockDeadline& deadline) ABSL_LOCKS_EXCLUDED(mutex_) {
    deadline.AdvanceSimulatedTime([&] { return (word_.load() & kTaken) == 0; });
    MutexLock lock(&mutex_);
    ++waiting_;
    bool is_taken = TakeNow();
    while (!is_taken && !deadline.has_passed()) {
      deadline.Wait(&ended_, &mutex_);
      is_taken = TakeNow();
    }
    --waiting_;
    return is_taken;
  }
  bool TakeNow() { return (word_.fetch_or(kTaken | kLook) & kTaken) == 0; }

  void EndAndLookAround() ABSL_LOCKS_EXCLUDED(mutex_) {
    for (;;) {
      uint32_t seen = word_.load(std::memory_order_acquire);
      if ((seen & kWanted) != 0) GiveBack();
      MutexLock lock(&mutex_);
      const bool is_quiet = waiting_ == 0 && fresh_until_ns_ != 0;
      // It fails when the lock has become wanted just now.
      if (!word_.compare_exchange_strong(seen, is_quiet ? 0 : kLook)) continue;
      ended_.NotifyOne();
      return;
    }
  }

  // Somebody else wants the lock. If a section is under way, its end gives the lock back.
  void EndIfIdle() {
    if ((word_.fetch_or(kTaken | kWanted) & kTaken) == 0) EndAndLookAround();
  }

  // The rest is for whoever has the section.

  AcquireResult MakeUsable(const LockDeadline& deadline) {
    if (!slot_.get().held() || slot_.get().is_wanted()) {
      GiveBack();
      AcquireResult acquired =
          session_.Acquire(name_, {.wait = deadline.left(), .wants_notice = true});
      if (!acquired.granted()) return acquired;
      slot_.Exchange(std::move(acquired.lock));
      lost_ = slot_.get().lost();
      // If it is wanted already, this section is its only one.
      on_wanted_.emplace(slot_.get().wanted(), OnWanted{this});
    }
    SessionValidityState& validity = *session_.async().owner_->core()->validity();
    for (;;) {
      const int64_t last_answer_ns = validity.last_answer_ns.load(std::memory_order_relaxed);
      if (Refresh()) return WithoutLock(AcquireStatus::kGranted);
      if (!slot_.get().held()) return WithoutLock(AcquireStatus::kSessionLost);
      if (deadline.has_passed()) return WithoutLock(deadline.missed_status());
      AwaitAnswer(validity, last_answer_ns, deadline);
    }
  }

  // Until there is a newer answer than this one, or the session is lost, or until then.
  static void AwaitAnswer(SessionValidityState& validity, int64_t known_ns,
                          const LockDeadline& deadline) {
    deadline.AdvanceSimulatedTime([&] {
      return validity.last_answer_ns.load() != known_ns || validity.deadline.Get().is_zero();
    });
    validity.AwaitAnswer(known_ns, deadline.ToSteady());
  }

  // False: the session is in jeopardy, or lost.
  bool Refresh() {
    const int64_t quick_ns = QuickNowNs();  // before the clock that counts
    const SessionValidity validity = session_.validity();
    const BootClock::time_point jeopardy =
        validity.last_answer + (validity.safe_until - validity.last_answer) / 2;
    const int64_t left_ns = (jeopardy - BootClock::now()).count();
    fresh_until_ns_ = quick_ns + std::max<int64_t>(left_ns, 0) / 10 * 9;
    return left_ns > 0 && slot_.get().held();
  }

  void GiveBack() {
    on_wanted_.reset();  // waits for it, unless this is inside of it
    fresh_until_ns_ = 0;
    lost_ = std::stop_token();
    slot_.Exchange({});
  }

  const BlockingSession session_;
  const std::string name_;

  std::atomic<uint32_t> word_{kLook};
  int64_t fresh_until_ns_ = 0;  // by QuickNowNs; 0: there is no hold
  LockSlot slot_;
  std::stop_token lost_;
  std::optional<std::stop_callback<OnWanted>> on_wanted_;

  Mutex mutex_;
  CondVar ended_;
  int waiting_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace internal

CachedLock::CachedLock(BlockingSession session, std::string name)
    : hold_(std::make_unique<internal::CachedHold>(std::move(session), std::move(name))) {}

CachedLock::~CachedLock() = default;

void CachedLock::lock() {
  if (!hold_->BeginAtOnce()) internal::LockOrThrow(hold_->Begin(kWaitWithoutLimit));
}

bool CachedLock::TryFor(std::chrono::milliseconds wait) {
  return hold_->BeginAtOnce() || hold_->Begin(wait).granted();
}

void CachedLock::unlock() {
  hold_->End();
}

bool CachedLock::held() const {
  return hold_->slot().held();
}

FencingToken CachedLock::token() const {
  return hold_->slot().token();
}

const DistributedLock& CachedLock::distributed_lock() const {
  return hold_->slot().get();
}

}  // namespace lockd
