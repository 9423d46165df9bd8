// CachedLoad: each logical client is a thread that locks and unlocks a CachedLock. Each session
// stands for a process, and has a CachedLock of its own for every key.
//
// A section takes less time than a message to the loop. So each thread counts by itself, and posts
// what it has counted every few milliseconds. A session that is lost is not replaced.
//
// Threading: loop only, but for Work and what it calls. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_CACHED_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_CACHED_LOAD_H_

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <deque>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include "protocol/base/mutex.h"
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/load/load.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class CachedLoad final : public Load {
 public:
  CachedLoad(boost::asio::io_context& context, const Arguments& arguments, Meter& meter,
             std::string prefix, uint64_t seed);
  ~CachedLoad() override;

  void Open(absl::AnyInvocable<void(absl::Status)> done) override;  // blocks the loop
  void Start() override;
  void Stop(absl::AnyInvocable<void()> done) override;

 private:
  // A session's view of a key. Only the thread that is in a section uses `token`.
  struct Cached {
    Cached(const BlockingSession& session, std::string name) : lock(session, std::move(name)) {}
    CachedLock lock;
    FencingToken token;
  };
  // What the lock protects. In a cache line of its own, so that keys do not slow each other.
  struct alignas(64) Resource {
    std::atomic<uint32_t> users{0};
  };

  void Work(uint32_t client);
  void RunSection(Cached& cached, Resource& resource, Sections& sections);
  // For so long, or until the load is stopped.
  void Pause(Clock::duration time) ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] bool AreAllSessionsAlive() const;

  boost::asio::io_context& context_;
  const Arguments& arguments_;
  Meter& meter_;
  const std::string prefix_;
  const uint64_t seed_;

  BlockingClient client_;
  std::vector<BlockingSession> sessions_;
  std::deque<Cached> cached_;        // by session, then by key
  std::vector<Resource> resources_;  // by key
  std::atomic<bool> is_running_{false};
  Mutex mutex_;  // so that no pause misses the stop
  CondVar stop_;
  std::vector<std::thread> threads_;
  absl::AnyInvocable<void()> stopped_;
  size_t closing_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_CACHED_LOAD_H_
