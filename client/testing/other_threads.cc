#include "client/testing/other_threads.h"

#include <algorithm>
#include <ctime>

#include "protocol/base/system_threads.h"

namespace lockd::testing {
namespace {

std::chrono::nanoseconds CpuTimeOf(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

// A stop request or an unlock does not notify `woken_`, so the thread also polls.
void OtherThreads::Sleep(const std::function<bool()>& is_over) {
  const int id = sys::OwnThreadId();
  const MutexLock lock(&mutex_);
  sleepers_[id] = &is_over;
  ++sleeps_;
  fallen_asleep_.NotifyOne();
  while (!is_over())
    woken_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + std::chrono::milliseconds(1));
  sleepers_.erase(id);
}

size_t OtherThreads::Count() {
  const size_t all = sys::ThreadIds().size();
  return all == 0 ? 0 : all - 1;
}

bool OtherThreads::AwaitBlocked(const std::function<bool()>& is_over) {
  constexpr std::chrono::microseconds kPauseMax{2'000};
  blocks_at_progress_.clear();
  for (std::chrono::microseconds pause{10}; !is_over || !is_over();
       pause = std::min(2 * pause, kPauseMax)) {
    // One snapshot is not enough: a thread may wake one that was read earlier, and then block.
    if (const auto first = Snapshot(); first.has_value() && first == Snapshot()) {
      busy_since_.reset();
      return true;
    }
    const auto used = CpuTimeOf(CLOCK_PROCESS_CPUTIME_ID) - CpuTimeOf(CLOCK_THREAD_CPUTIME_ID);
    if (!busy_since_) busy_since_ = used;
    if (used - *busy_since_ >= kBusyTimeMax) break;
    // Nothing signals that a thread has blocked outside Sleep.
    const MutexLock lock(&mutex_);
    fallen_asleep_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + pause);
  }
  return false;
}

std::optional<std::vector<uint64_t>> OtherThreads::Snapshot() {
  std::vector<int> ids = sys::ThreadIds();
  std::erase(ids, sys::OwnThreadId());
  std::vector<uint64_t> snapshot;
  {
    const MutexLock lock(&mutex_);
    snapshot.push_back(sleeps_);
    for (const auto& [id, is_over] : sleepers_) {
      std::erase(ids, id);
      if (!(*is_over)()) continue;
      woken_.NotifyAll();
      return std::nullopt;
    }
  }
  if (has_progress_.exchange(false)) blocks_at_progress_.clear();
  for (const int id : ids) {
    if (pollers_.contains(id)) continue;
    const sys::ThreadState state = sys::StateOfThread(id);
    const uint64_t before = blocks_at_progress_.try_emplace(id, state.blocks).first->second;
    if (state.blocks > before + kIdleWakesMax) pollers_.insert(id);
    if (!state.is_blocked) return std::nullopt;
    snapshot.insert(snapshot.end(), {static_cast<uint64_t>(id), state.blocks});
  }
  return snapshot;
}

}  // namespace lockd::testing
