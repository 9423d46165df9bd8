// A program that uses what release 4c4222b added to the C++ client and its test kit.
#include <lockd/blocking_client.h>
#include <lockd/testing/fake_cluster.h>

#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

namespace {

namespace asio = boost::asio;
using lockd::testing::FakeCluster;
using namespace std::literals;

void Expect(bool is_true, const char* condition, int line) {
  if (is_true) return;
  std::cerr << "client.cc:" << line << ": " << condition << "\n";
  std::_Exit(1);
}

void SpawnedThreads() {
  FakeCluster cluster;
  lockd::BlockingClient client(cluster.client_options());
  cluster.TakeLock("a");

  std::atomic<bool> has_timed_out = false;
  FakeCluster::Thread timed = cluster.Spawn([&] { has_timed_out = !client.Acquire("a", 1min).granted(); });
  cluster.Advance(59s);
  EXPECT(!has_timed_out && timed.joinable() && timed.get_id() != std::this_thread::get_id());
  timed.join();
  EXPECT(has_timed_out && !timed.joinable());

  std::atomic<int> cancelled = 0;
  const auto wait = [&](std::stop_token stop) {
    cancelled += client.Acquire("a", stop).status == lockd::AcquireStatus::kCancelled;
  };
  {
    const FakeCluster::Thread destroyed = cluster.Spawn(wait);
    FakeCluster::Thread stopped;
    stopped = cluster.Spawn(wait);
    cluster.Advance(1s);
    EXPECT(stopped.request_stop() && stopped.get_stop_token().stop_requested());
  }
  EXPECT(cancelled == 2);
}

void DelayedLock() {
  FakeCluster cluster;
  lockd::BlockingClient client(cluster.client_options());
  lockd::AcquireResult result = client.Acquire("a", {.at_least = 1h});
  EXPECT(!client.GetLock("a")->is_delayed && !client.GetLock("a")->holders.at(0).is_restored);
  EXPECT(result.lock.Release() == lockd::ReleaseStatus::kReleased);
  EXPECT(client.GetLock("a")->is_delayed);
}

void CancelledRelease() {
  FakeCluster cluster;
  asio::io_context context;
  cluster.Drive(context);
  lockd::Client client(context, cluster.client_options());
  lockd::DistributedLock lock;
  client.Acquire("a", {}, [&](lockd::AcquireResult result) { lock = std::move(result.lock); });
  EXPECT(cluster.AdvanceUntil([&] { return lock.held(); }));

  cluster.SetUnreachable(true);
  asio::cancellation_signal cancel;
  std::optional<lockd::ReleaseStatus> status;
  lock.Release(asio::bind_cancellation_slot(cancel.slot(), [&](lockd::ReleaseStatus end) { status = end; }));
  cluster.Advance(100ms);
  cancel.emit(asio::cancellation_type::terminal);
  cluster.Advance(100ms);
  EXPECT(status == lockd::ReleaseStatus::kUnavailable);
}

}  // namespace

int main() {
  EXPECT(lockd::ClientOptions().connect_timeout == 5s);
  SpawnedThreads();
  DelayedLock();
  CancelledRelease();
}
