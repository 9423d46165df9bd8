#include "tools/lockbench/load/cycle_load.h"

#include "absl/strings/str_cat.h"
#include "tools/lockbench/load/schedule.h"

namespace lockd::lockbench {

// Starts cycles according to a Schedule, each on an idle logical client. While no client is idle,
// the backlog grows. Idle clients are used round-robin, so that a low rate still uses all connections.
class CycleLoad::OpenLoop {
 public:
  OpenLoop(boost::asio::io_context& context, const Arguments& arguments, CycleLoad& load)
      : fresh_schedule_(arguments.rate, arguments.backlog),
        schedule_(fresh_schedule_),
        load_(load),
        timer_(context) {
    for (uint32_t client = 0; client < arguments.in_flight; ++client) idle_.push_back(client);
  }

  // Calling Start again discards the backlog and the counts.
  void Start(Clock::time_point now) {
    is_running_ = true;
    is_timer_set_ = false;  // any pending timer belongs to the old schedule
    schedule_ = fresh_schedule_;
    start_ = now;
    BeginWhatIsDue(now);
  }

  void Stop() {
    is_running_ = false;
    timer_.cancel();
  }

  void AddIdle(uint32_t client, Clock::time_point now) {
    idle_.push_back(client);
    BeginWhatIsDue(now);
  }

  [[nodiscard]] ScheduleCounts CountsAt(Clock::time_point now) const {
    return schedule_.CountsAt(now - start_);
  }

 private:
  void BeginWhatIsDue(Clock::time_point now) {
    if (!is_running_) return;
    while (!idle_.empty()) {
      const std::optional<Schedule::Time> due = schedule_.Take(now - start_);
      if (!due.has_value()) break;
      const uint32_t client = idle_.front();
      idle_.pop_front();
      load_.meter_.Began(now - (start_ + *due));
      load_.Acquire(client, start_ + *due, now);
    }
    if (idle_.empty() || is_timer_set_) return;
    is_timer_set_ = true;
    timer_.expires_at(start_ + schedule_.next());
    timer_.async_wait([this](const boost::system::error_code& error) {
      if (error) return;
      is_timer_set_ = false;
      BeginWhatIsDue(Clock::now());
    });
  }

  const Schedule fresh_schedule_;
  Schedule schedule_;
  CycleLoad& load_;
  boost::asio::steady_timer timer_;
  Clock::time_point start_;
  std::deque<uint32_t> idle_;
  bool is_running_ = false;
  bool is_timer_set_ = false;
};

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
  if (arguments.rate > 0) open_loop_ = std::make_unique<OpenLoop>(context, arguments, *this);
}

CycleLoad::~CycleLoad() = default;

void CycleLoad::Open(absl::AnyInvocable<void(absl::Status)> done) {
  sessions_.Open(std::move(done));
}

void CycleLoad::Start() {
  is_running_ = true;
  const Clock::time_point now = Clock::now();
  if (open_loop_ != nullptr) {
    open_loop_->Start(now);
    return;
  }
  for (uint32_t client = 0; client < cycles_.size(); ++client) Acquire(client, now, now);
}

void CycleLoad::Stop(absl::AnyInvocable<void()> done) {
  is_running_ = false;
  if (open_loop_ != nullptr) open_loop_->Stop();
  hold_timer_.cancel();
  sessions_.Close(std::move(done));
}

void CycleLoad::RestartSchedule(Clock::time_point now) {
  if (open_loop_ != nullptr) open_loop_->Start(now);
}

ScheduleCounts CycleLoad::ScheduleCountsAt(Clock::time_point now) const {
  return open_loop_ != nullptr ? open_loop_->CountsAt(now) : ScheduleCounts{};
}

// ---- A cycle

void CycleLoad::GoOn(uint32_t client, Clock::time_point now) {
  if (open_loop_ != nullptr) {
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
