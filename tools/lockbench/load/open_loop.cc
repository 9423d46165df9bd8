#include "tools/lockbench/load/open_loop.h"

#include <optional>
#include <utility>

namespace lockd::lockbench {

OpenLoop::OpenLoop(boost::asio::io_context& context, const Arguments& arguments, Begin begin)
    : fresh_schedule_(arguments.rate, arguments.backlog),
      schedule_(fresh_schedule_),
      begin_(std::move(begin)),
      timer_(context) {
  for (uint32_t client = 0; client < arguments.in_flight; ++client) idle_.push_back(client);
}

void OpenLoop::Start(Clock::time_point now) {
  is_running_ = true;
  is_timer_set_ = false;  // any pending timer belongs to the old schedule
  schedule_ = fresh_schedule_;
  start_ = now;
  BeginWhatIsDue(now);
}

void OpenLoop::Stop() {
  is_running_ = false;
  timer_.cancel();
}

void OpenLoop::AddIdle(uint32_t client, Clock::time_point now) {
  idle_.push_back(client);
  BeginWhatIsDue(now);
}

void OpenLoop::BeginWhatIsDue(Clock::time_point now) {
  if (!is_running_) return;
  while (!idle_.empty()) {
    const std::optional<Schedule::Time> due = schedule_.Take(now - start_);
    if (!due.has_value()) break;
    const uint32_t client = idle_.front();
    idle_.pop_front();
    begin_(client, start_ + *due, now);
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

}  // namespace lockd::lockbench
