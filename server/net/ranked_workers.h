// RankedWorkers runs jobs on its own threads. A thread that becomes free takes the oldest urgent
// job, or else the newest job.
//
// Threading: any.
#ifndef LOCKD_SERVER_NET_RANKED_WORKERS_H_
#define LOCKD_SERVER_NET_RANKED_WORKERS_H_

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"

namespace lockd::net {

class RankedWorkers {
 public:
  using Rank = std::pair<bool, uint64_t>;  // (is urgent, sequence number); unique
  using Job = absl::AnyInvocable<void()>;

  explicit RankedWorkers(size_t threads) {
    for (size_t i = 0; i < threads; ++i) {
      threads_.emplace_back([this](const std::stop_token& stop) {
        while (Job job = Take(stop)) job();
      });
    }
  }

  void Add(Rank rank, Job job) {
    const std::lock_guard lock(mutex_);
    jobs_.emplace(rank, std::move(job));
    has_jobs_.notify_one();
  }
  // Destroys the job on the calling thread, unless it has begun.
  void Remove(Rank rank) {
    const std::lock_guard lock(mutex_);
    jobs_.erase(rank);
  }

 private:
  // Returns null once this object is being destroyed and no job is left.
  Job Take(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    if (!has_jobs_.wait(lock, stop, [this] { return !jobs_.empty(); })) return nullptr;
    const auto urgent = jobs_.lower_bound({true, 0});
    return std::move(jobs_.extract(urgent != jobs_.end() ? urgent : std::prev(urgent)).mapped());
  }

  std::mutex mutex_;
  std::condition_variable_any has_jobs_;
  std::map<Rank, Job> jobs_;
  std::vector<std::jthread> threads_;  // last, so that they are joined first
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_RANKED_WORKERS_H_
