#include <lockd/cached_lock.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/driver/validity.h"
#include "client/mutex/lock_deadline.h"
#include "client/mutex/locking_thread.h"
#include "client/mutex/mutex_errors.h"
#include "client/mutex/mutex_sessions.h"
#include "client/net/environment.h"
#include "client/net/warnings.h"
#include "protocol/base/check.h"
#include "protocol/base/mutex.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/base/time.h"

namespace lockd {
namespace {

// Returns the time from a single clock, which is faster than BootClock's three. It is less exact,
// because NTP may slew it by up to 8.3 %.
int64_t QuickNowNs() {
  const LocalTime of_a_test = client::Environment::Now();
  if (!of_a_test.is_zero()) return of_a_test.value();
  return sys::BootNs();
}

}  // namespace

namespace internal {

// The current hold of a CachedLock. One thread can call held() or token() while another replaces it.
//
// Threading: any (locked), except for get().
class LockSlot {
 public:
  [[nodiscard]] bool held() const {
    if (is_inherited()) return false;
    const MutexLock guard(&mutex_);
    return lock_.held();
  }
  [[nodiscard]] FencingToken token() const {
    if (is_inherited()) return lock_.token();
    const MutexLock guard(&mutex_);
    return lock_.token();
  }
  // The caller must ensure that no thread calls Exchange while it uses the result.
  [[nodiscard]] const DistributedLock& get() const { return lock_; }

  void CloseSession() const {
    const MutexLock guard(&mutex_);
    CloseSessionOf(lock_);
  }

  // Stores `next` and returns the previous lock, which is released when the caller drops it.
  DistributedLock Exchange(DistributedLock next) {
    const MutexLock guard(&mutex_);
    return std::exchange(lock_, std::move(next));
  }

  // Returns true in a forked child. The child must not take a mutex of the parent, because a thread
  // that does not exist in the child may have held it at the time of the fork.
  [[nodiscard]] bool is_inherited() const { return process_.IsInherited(); }

 private:
  const client::ProcessMark process_;
  mutable Mutex mutex_;
  DistributedLock lock_;
};

// The state of a CachedLock: the cached hold, and the section in progress, if any. Only the thread
// that has set kTaken may use or change the hold. Usually that is a thread of the program. If
// another client requests the lock between sections, it is the callback thread.
//
// Threading: any.
class CachedHold {
 public:
  CachedHold(MutexSessions sessions, std::string name)
      : sessions_(std::move(sessions)), name_(std::move(name)) {}
  ~CachedHold() {
    LOCKD_CHECK(owner_.load(std::memory_order_relaxed) == 0, "the CachedLock for ",
                EscapeName(name_), " was destroyed while it was locked; unlock it first");
    Take(LockDeadline(kWaitWithoutLimit));
    GiveBack();
  }
  CachedHold(const CachedHold&) = delete;
  CachedHold& operator=(const CachedHold&) = delete;

  // The fast path: begins a section and returns true if the hold is cached and fresh, and no other
  // thread uses or waits for it. If it returns false, call Begin.
  bool BeginAtOnce() {
    uint32_t free = 0;
    if (!word_.compare_exchange_strong(free, kTaken, std::memory_order_acquire)) return false;
    if (!IsFresh()) {
      End();
      return false;
    }
    SetOwner(LockingThread::Current().id());
    return true;
  }
  // The slow path: waits for other threads and, if necessary, for the cluster. If the result is
  // granted, a section has begun. The lock in the result is always empty.
  AcquireResult Begin(const LockDeadline& deadline) {
    if (slot_.is_inherited()) return sessions_.RefuseInherited({Claim{name_}}, deadline);
    if (deadline.is_cancelled()) return ResultOf(AcquireStatus::kCancelled);
    LockingThread& thread = LockingThread::Current();
    if (owner_.load(std::memory_order_relaxed) == thread.id()) return AlreadyOwned();
    return thread.Lock(this, deadline, [&] {
      if (!Take(deadline.AtMost(kLongWait))) {
        if (!deadline.has_passed() && owner_ != 0) sessions_.warnings().WarnOfLongWait(name_);
        if (deadline.has_passed() || !Take(deadline)) return ResultOf(deadline.missed_status());
      }
      if (!std::exchange(was_used_, true)) WatchForExit();
      AcquireResult result = MakeUsable(deadline);
      if (deadline.has_limit()) sessions_.LogAttempt({Claim{name_}}, result);
      if (result.granted()) {
        SetOwner(thread.id());
      } else {
        End();
      }
      return result;
    });
  }
  // Ends the section. Does nothing if there is none.
  void Unlock() {
    const uint64_t owner = owner_.load(std::memory_order_relaxed);
    if (owner == 0 || slot_.is_inherited()) return;
    LOCKD_CHECK(owner == LockingThread::Current().id() || owner == kAnyThread,
                "the CachedLock for ", EscapeName(name_),
                " was unlocked by a thread that does not own it; unlock it on the thread that "
                "locked it, or call hand_on() there");
    SetOwner(0);
    LockingThread::Current().OnUnlock();
    End();
  }
  void HandOn() {
    if (owner_ == LockingThread::Current().id()) SetOwner(kAnyThread);
  }
  // Releases the hold now, or at the end of the current section.
  void EndIfIdle() {
    if ((word_.fetch_or(kTaken | kWanted) & kTaken) == 0) EndAndLookAround();
  }

  [[nodiscard]] bool is_used_by_another_thread() const {
    const uint64_t owner = owner_.load(std::memory_order_acquire);
    return owner != 0 && owner != LockingThread::Current().id();
  }
  [[nodiscard]] const LockSlot& slot() const { return slot_; }

 private:
  // The bits of word_. If kWanted or kLook is set, sections begin and end on the slow path.
  static constexpr uint32_t kTaken = 1;   // a section is in progress
  static constexpr uint32_t kWanted = 2;  // release the hold when the section ends
  static constexpr uint32_t kLook = 4;    // a thread is waiting, or there is no hold

  static constexpr uint64_t kAnyThread = UINT64_MAX;  // owner_ after HandOn

  struct OnWanted {
    void operator()() const noexcept { hold->EndIfIdle(); }
    CachedHold* hold;
  };

  // Returns whether the hold may be used without reading the exact clock. This reads the hold's
  // state directly, because its lost() and wanted() tokens are stopped only later, on another
  // thread.
  [[nodiscard]] bool IsFresh() const {
    if (QuickNowNs() >= fresh_until_ns_ || slot_.is_inherited()) return false;
    const HoldState& hold = *StateOf(slot_.get());
    return !hold.hold_deadline.Get().is_zero() && !hold.validity->deadline.Get().is_zero() &&
           !hold.is_wanted.load(std::memory_order_relaxed);
  }

  bool Take(const LockDeadline& deadline) ABSL_LOCKS_EXCLUDED(mutex_) {
    for (int added = 1;; added = 0) {
      {
        const MutexLock lock(&mutex_);
        waiting_ += added;
        const bool is_taken = (word_.fetch_or(kTaken | kLook) & kTaken) == 0;
        if (is_taken || deadline.has_passed()) {
          --waiting_;
          return is_taken;
        }
      }
      deadline.Await(&mutex_, &ended_, [this] { return (word_.load() & kTaken) == 0; });
    }
  }

  void End() {
    uint32_t taken = kTaken;
    if (!word_.compare_exchange_strong(taken, 0, std::memory_order_release)) EndAndLookAround();
  }

  void EndAndLookAround() ABSL_LOCKS_EXCLUDED(mutex_) {
    for (;;) {
      uint32_t seen = word_.load(std::memory_order_acquire);
      if ((seen & kWanted) != 0) GiveBack();
      MutexLock lock(&mutex_);
      const bool is_quiet = waiting_ == 0 && fresh_until_ns_ != 0;
      // The exchange fails if another thread has just set kWanted.
      if (!word_.compare_exchange_strong(seen, is_quiet ? 0 : kLook)) continue;
      ended_.NotifyOne();
      return;
    }
  }

  // Only the thread that has set kTaken may call the remaining functions.

  void SetOwner(uint64_t thread) {
    owner_.store(thread, std::memory_order_relaxed);
    StateOf(slot_.get())->thread.store(thread, std::memory_order_relaxed);
  }

  AcquireResult MakeUsable(const LockDeadline& deadline) {
    if (slot_.get().is_wanted()) GiveBack();
    ClusterId cluster;
    for (;;) {
      if (!slot_.get().held()) {
        GiveBack();
        AcquireResult acquired =
            sessions_.Acquire(LockRequest::For(name_, {.wants_notice = true}), deadline, &cluster);
        if (!acquired.granted()) return acquired;
        slot_.Exchange(std::move(acquired.lock));
        SetOwner(0);
        // If another client already wants the lock, the hold ends with this section.
        on_wanted_.emplace(slot_.get().wanted(), OnWanted{this});
        // A lost hold in the cache would keep its session from being given back.
        on_lost_.emplace(slot_.get().lost(), OnWanted{this});
      }
      SessionValidityState& validity = *StateOf(slot_.get())->validity;
      cluster = validity.cluster_id;
      const int64_t last_answer_ns = validity.last_answer_ns.load();
      if (Refresh(validity)) return ResultOf(AcquireStatus::kGranted);
      if (deadline.has_passed()) return ResultOf(deadline.missed_status());
      deadline.Await(&validity.mutex, &validity.answered, [&] {
        return validity.last_answer_ns.load() != last_answer_ns || !slot_.get().held();
      });
    }
  }

  // Recomputes fresh_until_ns_. Returns false if the session is in jeopardy or the hold is lost.
  bool Refresh(const SessionValidityState& validity) {
    const int64_t quick_ns = QuickNowNs();  // must be read before BootClock
    const int64_t last_answer_ns = validity.last_answer_ns.load();
    const int64_t jeopardy_ns =
        last_answer_ns + (validity.deadline.Get().value() - last_answer_ns) / 2;
    const int64_t left_ns = jeopardy_ns - BootClock::Read().value();
    fresh_until_ns_ = quick_ns + std::max<int64_t>(left_ns, 0) / 10 * 9;
    return left_ns > 0 && slot_.get().held();
  }

  void GiveBack() {
    on_wanted_.reset();  // waits for the callback, unless called from it
    on_lost_.reset();
    fresh_until_ns_ = 0;
    slot_.Exchange({});
  }

  const MutexSessions sessions_;
  const std::string name_;

  std::atomic<uint32_t> word_{kLook};
  std::atomic<uint64_t> owner_{0};  // the LockingThread in a section, or 0
  int64_t fresh_until_ns_ = 0;      // on the clock of QuickNowNs; 0 without a hold
  LockSlot slot_;
  bool was_used_ = false;
  std::optional<std::stop_callback<OnWanted>> on_wanted_;
  std::optional<std::stop_callback<OnWanted>> on_lost_;

  Mutex mutex_;
  CondVar ended_;
  int waiting_ ABSL_GUARDED_BY(mutex_) = 0;
  std::stop_callback<OnWanted> on_exit_{ExitToken(), OnWanted{this}};  // last: it may run at once
};

}  // namespace internal

using internal::CachedHold;
using internal::LockDeadline;
using internal::MutexSessions;

CachedLock::CachedLock(BlockingClient& client, std::string name)
    : hold_(std::make_shared<CachedHold>(MutexSessions(client), std::move(name))) {}

CachedLock::CachedLock(BlockingClient& client, std::string name, SessionOptions options)
    : hold_(std::make_shared<CachedHold>(MutexSessions(client, std::move(options)),
                                         std::move(name))) {}

CachedLock::CachedLock(BlockingSession session, std::string name)
    : hold_(std::make_shared<CachedHold>(MutexSessions(std::move(session)), std::move(name))) {}

CachedLock::~CachedLock() {
  const bool is_inherited = hold_->slot().is_inherited();
  if (!is_inherited && !internal::IsRunningExit()) {
    if (!hold_->is_used_by_another_thread()) return;
    hold_->slot().CloseSession();  // as in LockOwners::Retire
  }
  client::NeverDestroy(hold_);  // another thread may be in a section, or was at the fork
  if (!is_inherited) hold_->EndIfIdle();
}

void CachedLock::lock() {
  if (hold_->BeginAtOnce()) return;
  internal::GrantedOrThrow(hold_->Begin(LockDeadline(kWaitWithoutLimit)), {});
}

bool CachedLock::lock_or_stop(const std::stop_token& stop) {
  if (!stop.stop_requested() && hold_->BeginAtOnce()) return true;
  return internal::GrantedOrThrow(hold_->Begin(LockDeadline(kWaitWithoutLimit, stop)), stop);
}

AcquireStatus CachedLock::Attempt(std::chrono::milliseconds wait, const std::stop_token& stop) {
  if (!stop.stop_requested() && hold_->BeginAtOnce()) return AcquireStatus::kGranted;
  return internal::RecordStatus(hold_->Begin(LockDeadline(wait, stop)));
}

void CachedLock::unlock() {
  hold_->Unlock();
}

void CachedLock::hand_on() {
  hold_->HandOn();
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
