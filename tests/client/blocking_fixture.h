// A FakeCluster with a BlockingClient under test, and a second client that observes and competes.
#ifndef LOCKD_TESTS_CLIENT_BLOCKING_FIXTURE_H_
#define LOCKD_TESTS_CLIENT_BLOCKING_FIXTURE_H_

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include <lockd/blocking_client.h>
#include <lockd/testing/fake_cluster.h>

namespace lockd {

class BlockingFixture : public ::testing::Test {
 protected:
  // Returns whether the name has neither a holder nor a waiter.
  bool IsUnused(const std::string& name) {
    cluster_.Advance({});
    const LockRecord record = *observer_.GetLock(name);
    return record.holders.empty() && record.waiters == 0;
  }
  uint64_t CountWaiters(const std::string& name) { return observer_.GetLock(name)->waiters; }

  // Waits for another thread, and advances the simulated time by `step` for each check.
  void Await(const std::function<bool()>& condition, std::chrono::milliseconds step = {}) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (!condition()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end) << "the condition never became true";
      cluster_.Advance(step);
      std::this_thread::yield();
    }
  }
  template <typename T>
  T Get(std::future<T>& future, std::chrono::milliseconds step = {}) {
    Await([&] { return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready; },
          step);
    return future.get();
  }

  lockd::testing::FakeCluster cluster_;
  BlockingClient observer_{cluster_.client_options()};
  const BlockingSession rival_ = *observer_.OpenSession({.ttl = std::chrono::hours(1)});
  std::unique_ptr<BlockingClient> client_ =
      std::make_unique<BlockingClient>(cluster_.client_options());
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_BLOCKING_FIXTURE_H_
