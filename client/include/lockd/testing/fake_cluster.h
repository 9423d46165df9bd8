// FakeCluster runs a whole cluster inside a unit test. The test controls the time and injects
// faults, for example to check what a program does when it loses its lock.
//
//   TEST(Invoices, AreNotSentAfterALoss) {
//     lockd::testing::FakeCluster cluster;
//     lockd::BlockingClient client(cluster.client_options());
//     absl::StatusOr<lockd::BlockingSession> session = client.OpenSession();
//     lockd::AcquireResult result = session->Acquire("invoice");
//     cluster.TakeLock("invoice");
//     EXPECT_FALSE(result.lock.held());
//   }
//
// The nodes and the client run their production code. Only clocks, sockets and disks are simulated.
//
// Simulated time, which lockd::BootClock also follows, advances in only two cases:
//   - The test calls Advance. When that returns, the clients have handled all that was due.
//   - The test's own thread blocks in lockd, for a reply or between two steps of a leader. Time
//     then jumps to the end of the wait: an acquire that times out after 5 s returns at once, and
//     the clock has advanced by 5 s. Other threads block until the test advances the time.
// A lockd::Timer (timer.h) follows it too, if its execution context has a client or is driven. Other
// timers and sleeps use real time.
//
// Start the test's other threads with Spawn. Time stands still while one of them does anything but
// wait inside lockd. A callback that blocks outside lockd gets 3 s of real time.
//
// A test that never calls Spawn gets a guess instead: time advances while the system reports all
// other threads as blocked. That outruns a thread that sleeps or waits for another process. It also
// leaves out a thread that computes for a second, or wakes 100 times without a request to lockd.
//
// The executor of a lockd::Client must be run by a thread of the program, or by the cluster (see
// Drive).
//
// Only one FakeCluster can exist at a time, and all clients of the process use it. Create it before
// the clients, so that it is destroyed after them.
//
// Threading: only the thread that created it.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include <lockd/base/ids.h>
#include <lockd/options.h>
#include "absl/functional/any_invocable.h"

namespace lockd::testing {

class FakeEnvironment;

class FakeCluster {
 public:
  // A thread of Spawn. It works like a std::jthread, but simulated time advances while it is joined.
  // Only the test's own thread may join or destroy it, before it destroys the cluster.
  class Thread {
   public:
    Thread() = default;
    // Requests a stop, and joins the thread. Aborts if it runs for another simulated hour.
    ~Thread();
    Thread(Thread&&) noexcept = default;
    Thread& operator=(Thread&& other) noexcept;

    bool request_stop() noexcept { return thread_.request_stop(); }
    [[nodiscard]] std::stop_token get_stop_token() const noexcept {
      return thread_.get_stop_token();
    }
    [[nodiscard]] std::thread::id get_id() const noexcept { return thread_.get_id(); }
    [[nodiscard]] bool joinable() const noexcept { return thread_.joinable(); }
    // Advances the time until the thread has ended.
    void join();

   private:
    friend class FakeCluster;

    std::shared_ptr<FakeEnvironment> environment_;
    std::stop_source ended_{std::nostopstate};
    std::jthread thread_;
  };

  // Use three nodes to test a failover. A single node has no successor.
  explicit FakeCluster(size_t nodes = 1);
  ~FakeCluster();
  FakeCluster(const FakeCluster&) = delete;
  FakeCluster& operator=(const FakeCluster&) = delete;

  // Returns options whose `endpoints` are the addresses of the nodes.
  [[nodiscard]] ClientOptions client_options() const;

  // -- time --
  void Advance(std::chrono::milliseconds time);
  // Advances the time until `condition` returns true, but at most by `time_max`. Returns the last
  // result of `condition`.
  bool AdvanceUntil(const std::function<bool()>& condition,
                    std::chrono::milliseconds time_max = std::chrono::hours(1));
  // From now on, the calls of this object run `context` in the test's thread. A test of coroutines
  // then needs no second thread, and does not call run() itself.
  void Drive(boost::asio::io_context& context);

  // Runs `function` in a new thread, and passes it a std::stop_token if it takes one. Simulated time
  // stands still unless that thread waits inside lockd or has ended. If the time must advance and the
  // thread stays busy for 30 s of real time, the process aborts. Calls that cause a fault do not
  // wait for the thread; Advance does, even with a time of zero.
  template <typename Function>
  [[nodiscard]] Thread Spawn(Function function) {
    return Start([run = std::move(function)]([[maybe_unused]] std::stop_token stop) mutable {
      if constexpr (std::is_invocable_v<Function, std::stop_token>) {
        (void)std::move(run)(std::move(stop));
      } else {
        (void)std::move(run)();
      }
    });
  }

  // -- locks --
  // TakeLock makes another client hold the lock until GiveBack. It ends the sessions of the current
  // holders, and returns when their clients have seen the loss. If the cluster is unreachable,
  // those clients cannot be notified, so TakeLock advances the time until their sessions have
  // expired. It also advances the time through any `at_least` or `lock_delay` of the lock.
  void TakeLock(const std::string& name);
  void GiveBack(const std::string& name);
  // Makes another client try to acquire the lock. The holder keeps the lock, and is notified if it
  // has set AcquireOptions::wants_notice. If the lock is free, it stays free.
  void WantLock(const std::string& name);
  // Ends the session and its locks. Like TakeLock, it returns when the client has seen the loss.
  void EndSession(SessionId session);

  // -- the network --
  // Delays everything that the nodes send to clients from now on. With a delay of 500 ms or more, a
  // client may consider a node dead.
  void DelayAnswers(std::chrono::milliseconds delay);
  // If true, no data passes in either direction. Connections stay open, and report no error.
  void SetUnreachable(bool is_unreachable);

  // -- nodes --
  // Crashes the leader. The other nodes elect a new one as the time advances.
  void KillLeader();
  // Restarts the nodes that were killed.
  void RestartNodes();

 private:
  class OtherClient;
  class Impl;

  Thread Start(absl::AnyInvocable<void(std::stop_token)> function);

  std::unique_ptr<Impl> impl_;
};

}  // namespace lockd::testing

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_TESTING_FAKE_CLUSTER_H_
