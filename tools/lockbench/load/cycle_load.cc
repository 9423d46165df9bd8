#include "tools/lockbench/load/cycle_load.h"

#include "absl/strings/str_cat.h"

namespace lockd::lockbench {

CycleLoad::CycleLoad(boost::asio::io_context& context, Client& client, const Arguments& arguments,
                     Meter& meter, std::string prefix, uint64_t seed)
    : locks_per_request_(arguments.locks_per_request),
      hold_(arguments.hold),
      prefix_(std::move(prefix)),
      meter_(meter),
      chooser_(arguments, seed),
      sessions_(context, client, arguments.connections,
                [this](uint32_t rested) { GoOn(rested, Clock::now()); }),
      cycles_(arguments.in_flight),
      keys_(arguments.in_flight * locks_per_request_),
      hold_timer_(context) {
  if (arguments.workload == Workload::kContended) ledger_.emplace(arguments.keys);
  if (arguments.rate == 0) return;
  open_loop_.emplace(context, arguments,
                     [this](uint32_t idle, Clock::time_point due, Clock::time_point now) {
                       meter_.Began(now - due);
                       Acquire(idle, due, now);
                     });
}

void CycleLoad::Open(absl::AnyInvocable<void(absl::Status)> done) {
  sessions_.Open(std::move(done));
}

void CycleLoad::Start() {
  is_running_ = true;
  const Clock::time_point now = Clock::now();
  if (open_loop_.has_value()) {
    open_loop_->Start(now);
    return;
  }
  for (uint32_t client = 0; client < cycles_.size(); ++client) Acquire(client, now, now);
}

void CycleLoad::Stop(absl::AnyInvocable<void()> done) {
  is_running_ = false;
  if (open_loop_.has_value()) open_loop_->Stop();
  hold_timer_.cancel();
  sessions_.Close(std::move(done));
}

void CycleLoad::RestartSchedule(Clock::time_point now) {
  if (open_loop_.has_value()) open_loop_->Start(now);
}

ScheduleCounts CycleLoad::ScheduleCountsAt(Clock::time_point now) const {
  return open_loop_.has_value() ? open_loop_->CountsAt(now) : ScheduleCounts{};
}

// ---- A cycle

void CycleLoad::GoOn(uint32_t client, Clock::time_point now) {
  if (open_loop_.has_value()) {
    open_loop_->AddIdle(client, now);
  } else {
    Acquire(client, now, now);
  }
}

void CycleLoad::Acquire(uint32_t client, Clock::time_point due, Clock::time_point now) {
  const LockMode mode = chooser_.DrawMode();
  cycles_[client] = {.mode = mode, .due = due, .sent = now};
  if (locks_per_request_ > 1) {
    AcquireSeveral(client);
    return;
  }
  keys_[client] = chooser_.DrawKey(client);
  sessions_.of(client).Acquire(LockName(prefix_, keys_[client]), AcquireOptions{.mode = mode},
                               OnAcquired{this, client});
}

void CycleLoad::AcquireSeveral(uint32_t client) {
  chooser_.DrawKeys(client, KeysOf(client));
  LockRequest request;
  request.claims.reserve(locks_per_request_);
  for (const uint64_t key : KeysOf(client)) {
    request.claims.push_back({.name = LockName(prefix_, key), .mode = cycles_[client].mode});
  }
  sessions_.of(client).Acquire(std::move(request), OnAcquired{this, client});
}

void CycleLoad::Acquired(uint32_t client, AcquireResult result) {
  if (!is_running_) return;
  if (!result.granted()) {
    Fail(client, result.ToStatus());
    return;
  }
  const Cycle& cycle = cycles_[client];
  const Clock::time_point now = Clock::now();
  meter_.Granted(now, now - cycle.due, cycle.mode);
  if (ledger_.has_value()) EnterInLedger(client, result.lock, now);
  if (hold_ == Clock::duration::zero()) {
    Release(client, result.lock, now);
    return;
  }
  holds_.push_back({client, now + hold_, std::move(result.lock)});
  if (holds_.size() == 1) AwaitEndOfHold();
}

// If held() is false, the lock is known to be lost, and another owner is no violation.
void CycleLoad::EnterInLedger(uint32_t client, const DistributedLock& lock, Clock::time_point now) {
  const Cycle& cycle = cycles_[client];
  if (!ledger_->Grant(KeysOf(client), cycle.mode, lock.token()) && lock.held()) {
    meter_.SawTwoOwners(now);
  }
  const Clock::time_point released = ledger_->LastConflictingRelease(KeysOf(client), cycle.mode);
  if (released > cycle.sent) meter_.HandedOver(now - released);
}

void CycleLoad::AwaitEndOfHold() {
  hold_timer_.expires_at(holds_.front().until);
  hold_timer_.async_wait([this](const boost::system::error_code& error) {
    if (error || !is_running_) return;
    const Clock::time_point now = Clock::now();
    for (; !holds_.empty() && holds_.front().until <= now; holds_.pop_front()) {
      Hold& hold = holds_.front();
      if (ledger_.has_value() &&
          ledger_->IsOvertaken(KeysOf(hold.client), cycles_[hold.client].mode, hold.lock.token()) &&
          hold.lock.held()) {
        meter_.SawTwoOwners(now);
      }
      Release(hold.client, hold.lock, now);
    }
    if (!holds_.empty()) AwaitEndOfHold();
  });
}

void CycleLoad::Release(uint32_t client, DistributedLock& lock, Clock::time_point now) {
  cycles_[client].sent = now;
  if (ledger_.has_value()) ledger_->Release(KeysOf(client), cycles_[client].mode, now);
  lock.Release(OnReleased{this, client});
}

void CycleLoad::Released(uint32_t client, ReleaseStatus status) {
  if (!is_running_) return;
  if (status != ReleaseStatus::kReleased) {
    Fail(client, absl::UnavailableError(absl::StrCat("release: ", ToString(status))));
    return;
  }
  const Cycle& cycle = cycles_[client];
  const Clock::time_point now = Clock::now();
  meter_.Released(now, now - cycle.sent);
  GoOn(client, now);
}

void CycleLoad::Fail(uint32_t client, const absl::Status& why) {
  meter_.Failed(Clock::now(), why);
  sessions_.Rest(client);
}

}  // namespace lockd::lockbench
