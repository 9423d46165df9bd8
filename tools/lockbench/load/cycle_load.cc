#include "tools/lockbench/load/cycle_load.h"

#include <algorithm>
#include <deque>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "tools/lockbench/load/schedule.h"

namespace lockd::lockbench {

// Starts cycles according to a Schedule, each on an idle logical client. While no client is idle,
// the backlog grows. Idle clients are used round-robin, so that a low rate still uses all connections.
class CycleLoad::OpenLoop {
 public:
  OpenLoop(boost::asio::io_context& context, const Arguments& arguments, CycleLoad& load,
           uint64_t seed)
      : backlog_max_(arguments.backlog),
        schedule_(arguments.rate, arguments.backlog,
                  arguments.has_random_arrivals ? std::optional(Random(~seed)) : std::nullopt),
        load_(load),
        timer_(context) {
    for (uint32_t client = 0; client < arguments.in_flight; ++client) idle_.push_back(client);
  }

  // Calling Start again discards the backlog and the counts.
  void Start(Clock::time_point now) {
    is_running_ = true;
    is_timer_set_ = false;  // any pending timer belongs to the old schedule
    schedule_.Restart();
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

  // The backlog can have millions of cycles, so their ages are recorded in steps.
  void CountBacklog(Clock::time_point now, Measurement* measurement) const {
    const ScheduleCounts counts = measurement->schedule = CountsAt(now);
    load_.meter_.NotGranted(backlog_max_, counts.dropped);
    if (counts.backlog == 0) return;
    const Clock::duration oldest = std::min(now - start_ - schedule_.next(), backlog_max_);
    const uint64_t step = counts.backlog / 1'000 + 1;
    for (uint64_t left = counts.backlog; left > 0; left -= std::min(left, step)) {
      const double share = static_cast<double>(left) / static_cast<double>(counts.backlog);
      load_.meter_.NotGranted(std::chrono::duration_cast<Clock::duration>(share * oldest),
                              std::min(left, step));
    }
    measurement->open = {.count = counts.backlog, .oldest = oldest};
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

  const Clock::duration backlog_max_;
  Schedule schedule_;
  CycleLoad& load_;
  boost::asio::steady_timer timer_;
  Clock::time_point start_;
  std::deque<uint32_t> idle_;
  bool is_running_ = false;
  bool is_timer_set_ = false;
};

CycleLoad::CycleLoad(boost::asio::io_context& context, Opener& opener, const Arguments& arguments,
                     Meter& meter, std::string prefix, uint64_t seed)
    : locks_per_request_(arguments.locks_per_request),
      are_keys_shared_(Competes(arguments.workload)),
      prefix_(std::move(prefix)),
      meter_(meter),
      chooser_(arguments, seed),
      sessions_(context, opener, arguments.connections,
                [this](uint32_t rested) { GoOn(rested, Clock::now()); }),
      ledger_(arguments.keys),
      cycles_(arguments.in_flight),
      keys_(arguments.in_flight * locks_per_request_),
      hold_timer_(context) {
  if (arguments.rate > 0) open_loop_ = std::make_unique<OpenLoop>(context, arguments, *this, seed);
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

uint64_t CycleLoad::CyclesDueBy(Clock::time_point now) const {
  return open_loop_ != nullptr ? open_loop_->CountsAt(now).due : 0;
}

void CycleLoad::CountOpenWork(Clock::time_point now, Measurement* measurement) {
  if (open_loop_ != nullptr) open_loop_->CountBacklog(now, measurement);
  OpenRequests& open = measurement->open;
  for (const Cycle& cycle : cycles_) {
    if (cycle.step == Step::kHolding && !cycle.lock.held()) meter_.Lost(now, cycle.lock.ToStatus());
    if (cycle.step != Step::kAcquiring) continue;
    meter_.NotGranted(now - cycle.due);
    ++open.count;
    open.oldest = std::max(open.oldest, now - cycle.due);
  }
  if (are_keys_shared_) open.queued = CountQueued(now);
}

// If a name has not been held for a second, its waiters wait for the cluster.
uint64_t CycleLoad::CountQueued(Clock::time_point now) {
  absl::flat_hash_map<uint64_t, uint32_t> users;
  for (uint32_t client = 0; client < cycles_.size(); ++client) {
    if (cycles_[client].step == Step::kNone) continue;
    for (const uint64_t key : KeysOf(client)) ++users[key];
  }
  const auto is_busy = [&](uint64_t key) {
    return users[key] > 1 && now < ledger_.LastConflictingRelease({&key, 1}, LockMode::kExclusive) +
                                       std::chrono::seconds(1);
  };
  uint64_t queued = 0;
  for (uint32_t client = 0; client < cycles_.size(); ++client) {
    if (cycles_[client].step == Step::kAcquiring && std::ranges::any_of(KeysOf(client), is_busy))
      ++queued;
  }
  return queued;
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
  Cycle& cycle = cycles_[client];
  cycle.step = Step::kAcquiring;
  cycle.mode = mode;
  cycle.due = due;
  cycle.sent = now;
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
  Cycle& cycle = cycles_[client];
  const Clock::time_point now = Clock::now();
  const Clock::time_point until = now + chooser_.DrawHold();
  meter_.Granted(now, now - cycle.due, cycle.mode);
  EnterInLedger(client, result.lock, now, until);
  if (until == now) {
    Release(client, result.lock, now);
    return;
  }
  cycle.step = Step::kHolding;
  cycle.lock = std::move(result.lock);
  hold_ends_.emplace(until, client);
  if (hold_ends_.top().second == client) AwaitEndOfHold();
}

// If held() is false, the lock is known to be lost, and another owner is no violation.
void CycleLoad::EnterInLedger(uint32_t client, const DistributedLock& lock, Clock::time_point now,
                              Clock::time_point until) {
  const Cycle& cycle = cycles_[client];
  if (!ledger_.Grant(KeysOf(client), cycle.mode, lock.token()) && lock.held()) {
    meter_.SawTwoOwners(now);
  }
  if (!are_keys_shared_) return;
  const Clock::time_point released = ledger_.LastConflictingRelease(KeysOf(client), cycle.mode);
  if (released > cycle.sent && released <= now) meter_.HandedOver(now - released);
  ledger_.Release(KeysOf(client), cycle.mode, until);
}

void CycleLoad::AwaitEndOfHold() {
  hold_timer_.expires_at(hold_ends_.top().first);
  hold_timer_.async_wait([this](const boost::system::error_code& error) {
    if (error || !is_running_) return;
    const Clock::time_point now = Clock::now();
    while (!hold_ends_.empty() && hold_ends_.top().first <= now) {
      const uint32_t client = hold_ends_.top().second;
      hold_ends_.pop();
      EndHold(client, now);
    }
    if (!hold_ends_.empty()) AwaitEndOfHold();
  });
}

void CycleLoad::EndHold(uint32_t client, Clock::time_point now) {
  Cycle& cycle = cycles_[client];
  DistributedLock lock = std::move(cycle.lock);
  if (!lock.held()) {
    meter_.Lost(now, lock.ToStatus());
    cycle.step = Step::kNone;
    sessions_.Rest(client);
    return;
  }
  if (ledger_.IsOvertaken(KeysOf(client), cycle.mode, lock.token())) meter_.SawTwoOwners(now);
  if (are_keys_shared_) ledger_.Release(KeysOf(client), cycle.mode, now);
  Release(client, lock, now);
}

void CycleLoad::Release(uint32_t client, DistributedLock& lock, Clock::time_point now) {
  cycles_[client].step = Step::kReleasing;
  cycles_[client].sent = now;
  lock.Release(OnReleased{this, client});
}

void CycleLoad::Released(uint32_t client, ReleaseStatus status) {
  if (!is_running_) return;
  if (status != ReleaseStatus::kReleased) {
    Fail(client, absl::UnavailableError(absl::StrCat("release: ", ToString(status))));
    return;
  }
  Cycle& cycle = cycles_[client];
  const Clock::time_point now = Clock::now();
  cycle.step = Step::kNone;
  meter_.Released(now, now - cycle.sent);
  GoOn(client, now);
}

void CycleLoad::Fail(uint32_t client, const absl::Status& why) {
  meter_.Failed(Clock::now(), why);
  cycles_[client].step = Step::kNone;
  sessions_.Rest(client);
}

}  // namespace lockd::lockbench
