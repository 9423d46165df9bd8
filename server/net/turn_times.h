// TurnTimes: measures the longest loop iteration, in wall time and in CPU time.
//
// Reading a thread's CPU time is a system call, so iterations that begin within kReadingAgeNsMax
// share one reading. An iteration counts the CPU time since that reading, but no more than its wall
// time. The result is never too low. If the thread was preempted, it can be too high by that age.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_TURN_TIMES_H_
#define LOCKD_SERVER_NET_TURN_TIMES_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>

#include "protocol/base/time.h"

namespace lockd::net {

class TurnTimes {
 public:
  static constexpr int64_t kReadingAgeNsMax = kNanosPerMilli;

  // `read_cpu_ns` returns the CPU time of the calling thread.
  explicit TurnTimes(std::function<int64_t()> read_cpu_ns) : read_cpu_ns_(std::move(read_cpu_ns)) {}

  void Begin(LocalTime now) {
    began_at_ = now;
    if (read_on_ == std::this_thread::get_id() && now - read_at_ <= kReadingAgeNsMax) return;
    read_on_ = std::this_thread::get_id();
    read_at_ = now;
    reading_ns_ = read_cpu_ns_();
  }

  // If another thread has called Begin(), only the wall time counts.
  void End(LocalTime now) {
    const int64_t wall_ns = now - began_at_;
    longest_wall_ns_ = std::max(longest_wall_ns_, wall_ns);
    if (wall_ns <= longest_cpu_ns_ || read_on_ != std::this_thread::get_id()) return;
    const int64_t before_ns = std::exchange(reading_ns_, read_cpu_ns_());
    read_at_ = now;
    longest_cpu_ns_ = std::max(longest_cpu_ns_, std::min(wall_ns, reading_ns_ - before_ns));
  }

  [[nodiscard]] uint64_t longest_wall_us() const {
    return static_cast<uint64_t>(longest_wall_ns_) / 1'000;
  }
  [[nodiscard]] uint64_t longest_cpu_us() const {
    return static_cast<uint64_t>(longest_cpu_ns_) / 1'000;
  }

 private:
  const std::function<int64_t()> read_cpu_ns_;
  int64_t reading_ns_ = 0;
  LocalTime read_at_;
  std::thread::id read_on_;
  LocalTime began_at_;
  int64_t longest_wall_ns_ = 0;
  int64_t longest_cpu_ns_ = 0;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_TURN_TIMES_H_
