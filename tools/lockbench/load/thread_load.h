// ThreadLoad: each logical client is a thread that locks and unlocks a Lockable, or with --acquire
// calls BlockingClient::Acquire. In the workload kCached, each session instead represents a process and has its own CachedLock for every key.
// In the workloads with programs, each thread instead has a Program.
//
// Waking the event loop would distort the cost of a cycle, so each thread keeps its own counts, and
// the loop collects them every few milliseconds. Lost sessions are not replaced.
//
// Threading: loop only, except for Work and its callees. Must outlive the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_THREAD_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_THREAD_LOAD_H_

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include "absl/functional/function_ref.h"
#include "protocol/base/mutex.h"
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/load/load.h"
#include "tools/lockbench/load/programs.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class ThreadLoad final : public Load {
 public:
  ThreadLoad(boost::asio::io_context& context, const Arguments& arguments, Meter& meter,
             std::string prefix, uint64_t seed);
  ~ThreadLoad() override;

  void Open(absl::AnyInvocable<void(absl::Status)> done) override;  // blocks the loop
  void Start() override;
  void Stop(absl::AnyInvocable<void()> done) override;
  void CountOpenWork(Clock::time_point now, Measurement* measurement) override;

 private:
  // One session's lock for one key. Only the thread in the critical section accesses `token`.
  struct Cached {
    Cached(const BlockingSession& session, std::string name) : lock(session, std::move(name)) {}
    CachedLock lock;
    FencingToken token;
  };
  class Acquired;
  class ProgramCycle;
  // The resource that a lock protects. It has its own cache line to avoid false sharing.
  struct alignas(64) Resource {
    std::atomic<uint32_t> users{0};
    std::atomic<Clock::time_point> released{};  // only in the workload kContended
  };

  // The state of one thread. The loop reads only `waiting_since`.
  struct alignas(64) Worker {
    std::atomic<Clock::time_point> waiting_since{Clock::time_point::max()};
    Sections sections;
  };

  void CollectLater() ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] std::unique_ptr<Program> NewProgram(uint32_t client) const;
  void Work(uint32_t client) ABSL_LOCKS_EXCLUDED(mutex_);
  // Locks, calls `on_grant`, holds and unlocks. Returns the time at which the cycle ended.
  template <typename Lock, typename OnGrant>
  Clock::time_point RunCycle(Lock& lock, uint64_t key, Clock::time_point began,
                             Clock::duration hold, Worker& worker, OnGrant on_grant);
  // `resource` is null for a key that is not tracked. Ends early, and returns false, if the lock is lost.
  [[nodiscard]] bool Hold(Resource* resource, Clock::duration time,
                          absl::FunctionRef<bool()> is_held, Sections& sections);
  // Waits for `time`, or until the load is stopped.
  void Pause(Clock::duration time) ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool AreAllSessionsAlive() const;

  boost::asio::io_context& context_;
  const Arguments& arguments_;
  Meter& meter_;
  const std::string prefix_;
  const uint64_t seed_;

  BlockingClient client_;
  std::vector<BlockingSession> sessions_;
  // With --acquire, the client replaces a lost session by itself.
  uint64_t first_own_session_ = 0;
  std::atomic<bool> has_lost_own_session_{false};
  std::stop_source stop_acquires_;
  std::deque<Cached> cached_;        // by session, then by key
  std::vector<Resource> resources_;  // by key, for the first KeyLedger::kKeysMax keys
  std::vector<Worker> workers_;
  boost::asio::steady_timer collect_timer_;
  std::atomic<bool> is_running_{false};
  Mutex mutex_;  // also keeps Pause from missing the stop notification
  std::vector<Sections> counted_ ABSL_GUARDED_BY(mutex_);
  CondVar stop_;
  std::vector<std::thread> threads_;
  absl::AnyInvocable<void()> stopped_;
  size_t closing_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_THREAD_LOAD_H_
