#include "client/mutex/mutex_sessions.h"

#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include <lockd/lock_mode.h>
#include "absl/strings/str_cat.h"
#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/mutex/locking_thread.h"
#include "client/net/forks.h"
#include "protocol/base/check.h"
#include "protocol/base/mutex.h"
#include "protocol/base/text.h"

namespace lockd::internal {

// What the mutexes of one client, or of one session of the program, share. It indexes their holds by
// name, so that a call can tell that it waits for its own thread. It does not keep a hold alive.
//
// Threading: any (locked).
class MutexScope {
 public:
  static std::shared_ptr<MutexScope> In(MutexScopeSlot& slot) {
    std::call_once(slot.is_set, [&slot] { slot.scope = std::make_shared<MutexScope>(); });
    return slot.scope;
  }

  void Add(const std::shared_ptr<HoldState>& hold) ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock guard(&mutex_);
    if (holds_.size() >= prune_at_size_) {
      std::erase_if(holds_, [](const auto& entry) { return entry.second.expired(); });
      prune_at_size_ = 2 * holds_.size();
    }
    hold->ForEachName([&](const std::string& name)
                          ABSL_NO_THREAD_SAFETY_ANALYSIS { holds_.emplace(name, hold); });
  }

  // Returns one of `wanted` that conflicts with a hold of `thread` other than `ignored`, or null.
  const Claim* FindConflict(uint64_t thread, const std::vector<Claim>& wanted,
                            const HoldState* ignored) ABSL_LOCKS_EXCLUDED(mutex_) {
    if (process_.IsInherited()) return nullptr;
    const MutexLock guard(&mutex_);
    for (const Claim& claim : wanted) {
      const LockMode mode = claim.permits != 0 ? LockMode::kPermits : claim.mode;
      for (auto [entry, last] = holds_.equal_range(claim.name); entry != last;) {
        const std::shared_ptr<HoldState> hold = entry->second.lock();
        entry = hold == nullptr ? holds_.erase(entry) : std::next(entry);
        if (hold == nullptr || hold.get() == ignored) continue;
        const LockMode held = hold->ModeOf(claim.name);
        const bool is_allowed = AreCompatible(held, mode);
        if (is_allowed ? held != mode : hold->thread != thread) continue;
        if (!hold->IsHeld(BootClock::Read())) continue;
        if (!is_allowed) return &claim;
        break;  // All other holds allow this one, and so a second one in its mode.
      }
    }
    return nullptr;
  }

  std::atomic<uint32_t>& logged_statuses() { return logged_statuses_; }

 private:
  const client::ProcessMark process_;
  std::atomic<uint32_t> logged_statuses_{0};  // a bit for each AcquireStatus
  Mutex mutex_;
  std::multimap<std::string, std::weak_ptr<HoldState>> holds_ ABSL_GUARDED_BY(mutex_);
  size_t prune_at_size_ ABSL_GUARDED_BY(mutex_) = 0;
};

MutexSessions::MutexSessions(BlockingSession session) : given_(std::move(session)) {
  LOCKD_CHECK(static_cast<bool>(given_.async()),
              "a mutex was made from a session that is empty or was moved from");
  scope_ = MutexScope::In(Internals::OwnerOf(given_.async())->mutexes());
}

MutexSessions::MutexSessions(BlockingClient& client)
    : MutexSessions(client, Internals::SourceOf(client.async())) {}

MutexSessions::MutexSessions(BlockingClient& client, SessionOptions options)
    : MutexSessions(client, std::make_shared<SessionSource>(Internals::SharedOf(client.async()),
                                                            std::move(options))) {}

MutexSessions::MutexSessions(BlockingClient& client, std::shared_ptr<SessionSource> source)
    : loop_(Internals::LoopOf(client)),
      source_(std::move(source)),
      scope_(MutexScope::In(source_->shared()->mutexes)) {}

const Warnings& MutexSessions::warnings() const {
  return reopens() ? *source_->shared()->loop.warnings
                   : *Internals::OwnerOf(given_.async())->core()->loop().warnings;
}

const Claim* MutexSessions::FindOwnHold(const std::vector<Claim>& wanted,
                                        const HoldState* ignored) const {
  return scope_->FindConflict(LockingThread::Current().id(), wanted, ignored);
}

AcquireResult MutexSessions::Acquire(const LockRequest& request, const LockDeadline& deadline,
                                     ClusterId* cluster) const {
  // The error is not immediate, because programs may pass a hold to another thread without hand_on().
  const bool may_deadlock =
      reopens() && !deadline.has_limit() && FindOwnHold(request.claims) != nullptr;
  AcquireResult result =
      AcquireOnce(request, may_deadlock ? deadline.AtMost(kLongWait) : deadline, cluster);
  if (may_deadlock &&
      (result.status == AcquireStatus::kTimedOut || result.status == AcquireStatus::kUnavailable)) {
    if (const Claim* const own = FindOwnHold(request.claims)) {
      return ResultOf(
          AcquireStatus::kDeadlock,
          absl::StrCat("this thread has locked ", EscapeName(own->name),
                       " through another mutex object, which was not unlocked within 10 s; unlock "
                       "that first, or call its hand_on() if another thread will"));
    }
    result = AcquireOnce(request, deadline, cluster);
  }
  if (result.granted()) {
    StateOf(result.lock)->thread = LockingThread::Current().id();
    scope_->Add(StateOf(result.lock));
  } else if (result.status == AcquireStatus::kBusy && FindOwnHold(request.claims) != nullptr) {
    LockingThread::Current().OnBlockedByOwnMutex();
  }
  return result;
}

AcquireResult MutexSessions::AcquireOnce(LockRequest request, const LockDeadline& deadline,
                                         ClusterId* cluster) const {
  request.options.wait = deadline.left();
  if (reopens()) {
    WaitResult result =
        WaitForLock(source_, std::move(request), {.cluster = *cluster}, deadline.stop());
    *cluster = result.cluster;
    return std::move(result.acquired);
  }
  AcquireResult result = given_.Acquire(std::move(request), deadline.stop());
  const BackgroundLoop* const loop = Internals::OwnerOf(given_.async())->context().background;
  const bool is_cut_off =
      result.status == AcquireStatus::kCancelled || result.status == AcquireStatus::kSessionLost;
  // GrantedOrThrow recognizes this message.
  if (is_cut_off && ExitToken().stop_requested() && loop->is_stopping())
    result.message = kClientEnded;
  return result;
}

AcquireResult MutexSessions::RefuseInherited(const std::vector<Claim>& claims,
                                             const LockDeadline& deadline) const {
  AcquireResult result = ResultOf(AcquireStatus::kSessionLost, kClientEnded);
  if (deadline.has_limit()) LogAttempt(claims, result);
  return result;
}

void MutexSessions::LogAttempt(const std::vector<Claim>& claims,
                               const AcquireResult& result) const {
  const auto bit = [](AcquireStatus status) { return 1U << static_cast<uint32_t>(status); };
  const uint32_t ordinary = bit(AcquireStatus::kGranted) | bit(AcquireStatus::kBusy) |
                            bit(AcquireStatus::kTimedOut) | bit(AcquireStatus::kCancelled) |
                            bit(AcquireStatus::kDeadlock);
  std::atomic<uint32_t>& logged = scope_->logged_statuses();
  if (result.granted()) logged &= ~bit(AcquireStatus::kUnavailable);
  const uint32_t status = bit(result.status);
  if ((status & (ordinary | logged.fetch_or(status))) != 0) return;
  warnings().WarnUnlessQuiet(absl::StrCat("cannot lock ",
                                          QuoteForLog(claims.empty() ? "" : claims.front().name),
                                          ": ", result.ToStatus().message()));
}

}  // namespace lockd::internal
