#include "server/net/stand_in.h"

#include <boost/asio/post.hpp>
#include <utility>

#include "protocol/base/check.h"

namespace lockd::net {

using std::chrono::steady_clock;

StandIn::StandIn(boost::asio::io_context* io, steady_clock::duration patience,
                 std::function<void()> on_stepping_in)
    : io_(io),
      patience_(patience),
      on_stepping_in_(std::move(on_stepping_in)),
      thread_([this] { Watch(); }) {}

StandIn::~StandIn() {
  {
    const MutexLock lock(&mutex_);
    state_ = State::kEnding;
  }
  changed_.NotifyAll();
  thread_.join();
}

void StandIn::Cover(absl::FunctionRef<void()> blocking) {
  State before{};
  {
    const MutexLock lock(&mutex_);
    before = std::exchange(state_, State::kCovering);
    until_ = steady_clock::now() + patience_;
  }
  LOCKD_CHECK(before == State::kAsleep || before == State::kWatching, "both threads are away");
  if (before == State::kAsleep) changed_.NotifyAll();

  blocking();

  const MutexLock lock(&mutex_);
  if (state_ == State::kCovering) state_ = State::kWatching;
  if (state_ != State::kRunning) return;
  state_ = State::kReturning;
  boost::asio::post(*io_, [] {});  // it may be waiting for a handler
  while (state_ == State::kReturning) changed_.Wait(&mutex_);
}

void StandIn::Watch() {
  while (AwaitLoop()) {
    on_stepping_in_();
    while (io_->run_one() > 0 && KeepsRunning()) {
    }
    const MutexLock lock(&mutex_);
    state_ = State::kAsleep;
    changed_.NotifyAll();
  }
}

bool StandIn::AwaitLoop() {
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

bool StandIn::KeepsRunning() {
  const MutexLock lock(&mutex_);
  return state_ == State::kRunning;
}

}  // namespace lockd::net
