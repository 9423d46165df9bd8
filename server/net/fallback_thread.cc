#include "server/net/fallback_thread.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "protocol/base/check.h"

namespace lockd::net {

using std::chrono::steady_clock;

FallbackThread::FallbackThread(boost::asio::io_context* io, steady_clock::duration timeout,
                               std::function<void()> on_takeover)
    : io_(io),
      timeout_(timeout),
      on_takeover_(std::move(on_takeover)),
      thread_([this] { Watch(); }) {}

FallbackThread::~FallbackThread() {
  {
    const MutexLock lock(&mutex_);
    state_ = State::kEnding;
  }
  changed_.NotifyAll();
  thread_.join();
}

void FallbackThread::Cover(absl::FunctionRef<void()> blocking) {
  State before{};
  {
    const MutexLock lock(&mutex_);
    before = std::exchange(state_, State::kCovering);
    until_ = steady_clock::now() + timeout_;
  }
  LOCKD_CHECK(before == State::kAsleep || before == State::kWatching, "both threads are away");
  if (before == State::kAsleep) changed_.NotifyAll();

  blocking();

  const MutexLock lock(&mutex_);
  if (state_ == State::kCovering) state_ = State::kWatching;
  if (state_ != State::kRunning) return;
  state_ = State::kReturning;
  boost::asio::post(*io_, [] {});  // wakes the fallback thread if it is waiting for a handler
  while (state_ == State::kReturning) changed_.Wait(&mutex_);
}

void FallbackThread::Watch() {
  while (AwaitLoop()) {
    on_takeover_();
    while (io_->run_one() > 0 && KeepsRunning()) {
    }
    const MutexLock lock(&mutex_);
    state_ = State::kAsleep;
    changed_.NotifyAll();
  }
}

bool FallbackThread::AwaitLoop() {
  const MutexLock lock(&mutex_);
  while (state_ != State::kEnding) {
    if (state_ == State::kAsleep) {
      changed_.Wait(&mutex_);
    } else if (steady_clock::now() < until_) {
      changed_.WaitUntil(&mutex_, until_);
    } else if (state_ == State::kWatching) {
      state_ = State::kAsleep;
    } else {
      state_ = State::kRunning;
      return true;
    }
  }
  return false;
}

bool FallbackThread::KeepsRunning() {
  const MutexLock lock(&mutex_);
  return state_ == State::kRunning;
}

}  // namespace lockd::net
