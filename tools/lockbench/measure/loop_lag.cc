#include "tools/lockbench/measure/loop_lag.h"

#include <algorithm>

namespace lockd::lockbench {

void LoopLag::Start() {
  timer_.expires_after(std::chrono::milliseconds(20));
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    Look();
    Start();
  });
}

std::chrono::nanoseconds LoopLag::Stop() {
  Look();
  timer_.cancel();
  return longest_;
}

void LoopLag::Look() {
  longest_ = std::max(longest_, std::chrono::steady_clock::now() - timer_.expiry());
}

}  // namespace lockd::lockbench
