#include "client/net/callback_thread.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <exception>
#include <system_error>
#include <thread>
#include <utility>

#include "client/net/environment.h"

namespace lockd::client {
namespace {

using RealClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kStopDelayMax{50};
constexpr std::chrono::seconds kSettleTimeMax{3};
// Waiters poll a stop token at this interval. request_stop() sets the token before it runs the
// token's callbacks, which may block, and nothing signals that moment.
constexpr std::chrono::milliseconds kPollInterval{1};

// The object that the calling thread works for, or null.
thread_local CallbackThread* current_callbacks = nullptr;

void RunAndReport(CallbackThread::Callback callback) {
  try {
    callback();
  } catch (const std::exception& error) {
    std::fprintf(stderr, "lockd: ignoring an exception from a callback: %s\n", error.what());
  } catch (...) {
    std::fprintf(stderr, "lockd: ignoring an exception from a callback\n");
  }
}

}  // namespace

void CallbackThread::Start() {
  const MutexLock lock(&mutex_);
  Spawn(&CallbackThread::Work);
  Spawn(&CallbackThread::StandBy);
  has_worker_ = has_standby_ = true;
}

void CallbackThread::Post(Callback callback) {
  // A forked child has no callback thread, and the mutex may be locked for ever.
  if (process_.IsInherited()) return RunAndReport(std::move(callback));
  const MutexLock lock(&mutex_);
  queue_.push_back(std::move(callback));
  ++callbacks_posted_;
  if (!has_worker_) has_worker_ = TrySpawn(&CallbackThread::Work);
  posted_.NotifyOne();
}

void CallbackThread::RequestStop(std::stop_source source) {
  if (!source.stop_possible() || source.stop_requested()) return;
  {
    const MutexLock lock(&mutex_);
    stops_.push_back(source);
    if (!has_standby_) has_standby_ = TrySpawn(&CallbackThread::StandBy);
    stop_queued_.NotifyOne();
  }
  Post([source = std::move(source)]() mutable { source.request_stop(); });
}

void CallbackThread::AwaitStops() {
  const MutexLock lock(&mutex_);
  const uint64_t target = stops_delivered_ + stops_.size();
  while (HasPendingStops() && stops_delivered_ < target) {
    changed_.WaitUntil(&mutex_, RealClock::now() + kPollInterval);
  }
}

void CallbackThread::AwaitCallbacks(std::chrono::milliseconds limit, const std::stop_token& stop) {
  if (IsCurrent() || process_.IsInherited()) return;
  const std::stop_callback when_stopped(stop, [this] {
    const MutexLock lock(&mutex_);
    changed_.NotifyAll();
  });
  const RealClock::time_point start = RealClock::now();
  const MutexLock lock(&mutex_);
  const uint64_t target = callbacks_posted_;
  // Do not wait for a parked callback: it waits for simulated time, which the calling thread may
  // have to advance.
  while (callbacks_finished_ < target && parked_.empty() && !stop.stop_requested()) {
    const RealClock::time_point until =
        (is_worker_busy_ ? std::min(start, worker_busy_since_) : start) + limit;
    if (RealClock::now() >= until) return;
    changed_.WaitUntil(&mutex_, until);
  }
}

bool CallbackThread::IsCurrent() const {
  return current_callbacks == this;
}

void CallbackThread::Finish() {
  AwaitStops();
  const bool may_wait = !IsCurrent();
  if (Environment* environment = Environment::Get();
      environment != nullptr && may_wait && !IsIdle()) {
    environment->OnWait([this] { return IsIdle(); });
  }
  const MutexLock lock(&mutex_);
  is_finishing_ = true;
  posted_.NotifyOne();
  stop_queued_.NotifyOne();
  changed_.NotifyAll();
  while (may_wait && threads_ > 0) changed_.Wait(&mutex_);
}

// The threads are detached, because a callback may destroy the client that would join them.
void CallbackThread::Spawn(void (CallbackThread::*body)()) {
  const BlockedSignals blocked;
  std::thread([self = shared_from_this(), body] {
    current_callbacks = self.get();
    (*self.*body)();
    const MutexLock lock(&self->mutex_);
    --self->threads_;
    self->changed_.NotifyAll();
  }).detach();
  ++threads_;
}

bool CallbackThread::TrySpawn(void (CallbackThread::*body)()) {
  try {
    Spawn(body);
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

void CallbackThread::Work() {
  const MutexLock lock(&mutex_);
  for (;;) {
    while (queue_.empty() && !is_finishing_) posted_.Wait(&mutex_);
    if (queue_.empty()) break;
    Callback callback = std::move(queue_.front());
    queue_.pop_front();
    is_worker_busy_ = true;
    worker_busy_since_ = RealClock::now();
    Run(std::move(callback));
    is_worker_busy_ = false;
    ++callbacks_finished_;
  }
  has_worker_ = false;
}

void CallbackThread::StandBy() {
  const MutexLock lock(&mutex_);
  for (;;) {
    while (!HasPendingStops() && !is_finishing_) stop_queued_.Wait(&mutex_);
    if (!HasPendingStops()) break;
    const uint64_t delivered = stops_delivered_;
    const RealClock::time_point until = RealClock::now() + kStopDelayMax;
    while (RealClock::now() < until && parked_.empty() && HasPendingStops()) {
      changed_.WaitUntil(&mutex_, until);
    }
    if (!HasPendingStops() || stops_delivered_ != delivered) continue;
    has_standby_ = TrySpawn(&CallbackThread::StandBy);  // The next callback may block this one too.
    while (HasPendingStops()) Run([source = stops_.front()]() mutable { source.request_stop(); });
    if (std::exchange(has_standby_, true)) return;
  }
  has_standby_ = false;
}

void CallbackThread::Run(Callback callback) {
  ++running_;
  mutex_.Unlock();
  {
    const BlockedSignals as_in_program(program_mask_);
    RunAndReport(std::move(callback));
  }
  mutex_.Lock();
  if (--running_ == 0) is_left_running_ = false;
  ++activity_;
  changed_.NotifyAll();
}

bool CallbackThread::HasPendingStops() {
  while (!stops_.empty() && stops_.front().stop_requested()) {
    stops_.pop_front();
    ++stops_delivered_;
  }
  return !stops_.empty();
}

bool CallbackThread::IsIdle() {
  const MutexLock lock(&mutex_);
  return queue_.empty() && running_ == 0;
}

// ---- Simulated time

void CallbackThread::Park(const std::function<bool()>& is_over) {
  CallbackThread* const self = current_callbacks;
  if (self == nullptr) return;
  const MutexLock lock(&self->mutex_);
  self->parked_.push_back(&is_over);
  ++self->activity_;
  self->changed_.NotifyAll();
  while (!is_over()) self->changed_.WaitUntil(&self->mutex_, RealClock::now() + kPollInterval);
  std::erase(self->parked_, &is_over);
}

void CallbackThread::Settle() {
  const RealClock::time_point until = RealClock::now() + kSettleTimeMax;
  const MutexLock lock(&mutex_);
  while (!IsSettled()) {
    if (running_ > 0 && RealClock::now() >= until) is_left_running_ = true;
    changed_.NotifyAll();
    changed_.WaitUntil(&mutex_, RealClock::now() + kPollInterval);
  }
}

bool CallbackThread::IsSettled() {
  if (HasPendingStops()) return false;
  if (is_left_running_) return true;
  return (queue_.empty() || is_worker_busy_) && running_ == parked_.size() &&
         std::none_of(parked_.begin(), parked_.end(), [](auto* is_over) { return (*is_over)(); });
}

uint64_t CallbackThread::activity() {
  const MutexLock lock(&mutex_);
  return activity_;
}

}  // namespace lockd::client
