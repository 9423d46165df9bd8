// CachedLoad: each logical client is a thread that locks and unlocks a CachedLock. Each session
// represents a process and has its own CachedLock for every key.
//
// Posting to the event loop takes longer than a critical section, so each thread keeps its own
// counts and posts them every few milliseconds. Lost sessions are not replaced.
//
// Threading: loop only, except for Work and its callees. Must outlive the run of the io_context.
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
  // One session's lock for one key. Only the thread in the critical section accesses `token`.
  struct Cached {
    Cached(const BlockingSession& session, std::string name) : lock(session, std::move(name)) {}
    CachedLock lock;
    FencingToken token;
  };
  // The resource that a lock protects. It has its own cache line to avoid false sharing.
  struct alignas(64) Resource {
    std::atomic<uint32_t> users{0};
  };

  void Work(uint32_t client);
  void RunSection(Cached& cached, Resource& resource, Sections& sections);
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
  std::deque<Cached> cached_;        // by session, then by key
  std::vector<Resource> resources_;  // by key
  std::atomic<bool> is_running_{false};
  Mutex mutex_;  // keeps Pause from missing the stop notification
  CondVar stop_;
  std::vector<std::thread> threads_;
  absl::AnyInvocable<void()> stopped_;
  size_t closing_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_CACHED_LOAD_H_
