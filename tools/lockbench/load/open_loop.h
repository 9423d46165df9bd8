// OpenLoop: starts cycles according to a Schedule, each on an idle logical client. While no client
// is idle, the backlog grows.
//
// Idle clients are used round-robin, so that a low rate still uses all connections.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_OPEN_LOOP_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_OPEN_LOOP_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <deque>

#include "absl/functional/any_invocable.h"
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/load/schedule.h"

namespace lockd::lockbench {

class OpenLoop {
 public:
  using Clock = std::chrono::steady_clock;
  using Begin =
      absl::AnyInvocable<void(uint32_t client, Clock::time_point due, Clock::time_point now)>;

  OpenLoop(boost::asio::io_context& context, const Arguments& arguments, Begin begin);

  // Calling Start again discards the backlog and the counts.
  void Start(Clock::time_point now);
  void Stop();
  void AddIdle(uint32_t client, Clock::time_point now);

  [[nodiscard]] ScheduleCounts CountsAt(Clock::time_point now) const {
    return schedule_.CountsAt(now - start_);
  }

 private:
  void BeginWhatIsDue(Clock::time_point now);

  const Schedule fresh_schedule_;
  Schedule schedule_;
  Begin begin_;
  boost::asio::steady_timer timer_;
  Clock::time_point start_;
  std::deque<uint32_t> idle_;
  bool is_running_ = false;
  bool is_timer_set_ = false;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_OPEN_LOOP_H_
