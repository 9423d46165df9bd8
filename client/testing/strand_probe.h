// StrandProbe finds work that an idle io_context does not show. A thread that posts to a strand
// first takes the strand, and then schedules it. If that thread is preempted in between, all
// handlers of the strand wait outside the io_context. Another thread may also be in the middle of a
// handler of the program.
//
// Threading: handlers of the strand's io_context, one at a time.
#ifndef LOCKD_CLIENT_TESTING_STRAND_PROBE_H_
#define LOCKD_CLIENT_TESTING_STRAND_PROBE_H_

#include <boost/asio/dispatch.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "client/net/environment.h"
#include "client/net/handler_queue.h"
#include "client/net/loop.h"

namespace lockd::testing {

class StrandProbe {
 public:
  explicit StrandProbe(const client::Loop& loop) : strand_(loop.strand), handlers_(loop.handlers) {}

  [[nodiscard]] const client::Strand& strand() const { return strand_; }

  // Returns true if another thread has taken the strand or runs a handler. After 3 s of real time it
  // returns false, because a handler of the program may be waiting for the test.
  [[nodiscard]] bool IsBusy() {
    const RealClock::time_point now = RealClock::now();
    if (wait_end_.expired()) {
      auto end = std::make_shared<RealClock::time_point>(now + kWaitMax);
      wait_end_ = end;
      boost::asio::dispatch(strand_, [end = std::move(end)] {});  // a free strand runs it inline
    }
    const std::shared_ptr<RealClock::time_point> end = wait_end_.lock();
    if (end != nullptr) return now < *end;
    if (handlers_ == nullptr || !handlers_->IsBusyElsewhere()) {
      handlers_wait_end_.reset();
      return false;
    }
    if (!handlers_wait_end_) handlers_wait_end_ = now + kWaitMax;
    return now < *handlers_wait_end_;
  }

 private:
  using RealClock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kWaitMax{3};

  const client::Strand strand_;
  const std::shared_ptr<internal::HandlerQueue> handlers_;
  std::weak_ptr<RealClock::time_point> wait_end_;  // owned by the handler that is still queued
  std::optional<RealClock::time_point> handlers_wait_end_;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_TESTING_STRAND_PROBE_H_
