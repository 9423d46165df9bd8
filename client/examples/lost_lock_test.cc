// Shows how to test a program that uses lockd. The cluster runs inside the test, in simulated time.
// Copy this file, and link lockd::testing and GoogleTest.
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/testing/fake_cluster.h>

namespace {

using namespace std::chrono_literals;

// ---- The program under test. Only the instance that holds the lock sends invoices.

class Sender {
 public:
  explicit Sender(const lockd::ClientOptions& options) : client_(options) {}

  // Acquires the lock. Returns an empty string on success, and otherwise the error.
  std::string Start() {
    lockd::AcquireResult result = client_.Acquire("invoices", {.wait = 30s});
    if (!result.granted()) return "lock is busy";
    lock_ = std::move(result.lock);
    return "";
  }

  bool Send(const std::string& invoice) {
    if (!lock_.held()) return false;
    sent.push_back(invoice);
    return true;
  }

  std::vector<std::string> sent;

 private:
  lockd::BlockingClient client_;
  lockd::DistributedLock lock_;
};

// ---- Its tests

TEST(Sender, StopsWhenAnotherOneHasTheLock) {
  lockd::testing::FakeCluster cluster;
  Sender sender(cluster.client_options());
  ASSERT_EQ(sender.Start(), "");
  EXPECT_TRUE(sender.Send("1"));
  cluster.TakeLock("invoices");
  EXPECT_FALSE(sender.Send("2"));
}

TEST(Sender, GivesUpWhileAnotherOneSends) {
  lockd::testing::FakeCluster cluster;
  cluster.TakeLock("invoices");
  Sender sender(cluster.client_options());
  EXPECT_EQ(sender.Start(), "lock is busy");  // after 30 s of simulated time
}

TEST(Sender, SendsThroughAShortFaultOfTheNetworkAndNotThroughALongOne) {
  lockd::testing::FakeCluster cluster;
  Sender sender(cluster.client_options());
  ASSERT_EQ(sender.Start(), "");
  cluster.SetUnreachable(true);
  cluster.Advance(5s);
  EXPECT_TRUE(sender.Send("1"));
  cluster.Advance(5s);
  EXPECT_FALSE(sender.Send("2"));
}

TEST(Sender, SurvivesTheDeathOfALeader) {
  lockd::testing::FakeCluster cluster(3);
  Sender sender(cluster.client_options());
  ASSERT_EQ(sender.Start(), "");
  cluster.KillLeader();
  cluster.Advance(1min);
  EXPECT_TRUE(sender.Send("1"));
}

}  // namespace
