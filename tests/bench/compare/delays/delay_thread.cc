#include "tests/bench/compare/delays/delay_thread.h"

#include <sys/eventfd.h>
#include <sys/prctl.h>

#include <algorithm>
#include <ctime>
#include <utility>

namespace lockd::compare {

DelayThread::~DelayThread() {
  if (!thread_.joinable()) return;
  eventfd_write(stop_.fd(), 1);
  thread_.join();
}

absl::Status DelayThread::Start(std::function<void()> run) {
  stop_ = Descriptor(eventfd(0, EFD_CLOEXEC));
  if (!stop_.is_open()) return SystemError("eventfd");
  thread_ = std::thread([body = std::move(run)] {
    prctl(PR_SET_TIMERSLACK, 1);  // the default would add 50 us to each delay
    body();
  });
  return absl::OkStatus();
}

bool DelayThread::Wait(std::vector<pollfd>& watched, int64_t until_ns) const {
  const timespec timeout = ToTimespec(std::max<int64_t>(until_ns - NowNs(), 0));
  watched.push_back({stop_.fd(), POLLIN, 0});
  for (pollfd& one : watched) one.revents = 0;  // a signal may end the wait
  ppoll(watched.data(), watched.size(), until_ns == kNever ? nullptr : &timeout, nullptr);
  const bool must_stop = watched.back().revents != 0;
  watched.pop_back();
  return !must_stop;
}

void DelayThread::Count(int64_t held_ns) {
  const MutexLock lock(&mutex_);
  ++held_.count;
  held_.total_ns += held_ns;
}

Held DelayThread::held() const {
  const MutexLock lock(&mutex_);
  return held_;
}

}  // namespace lockd::compare
