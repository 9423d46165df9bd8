// A program that uses what release 8883c4d added to the C++ client. It runs against a new node at LOCKD_ENDPOINTS.
#include <lockd/blocking_client.h>
#include <lockd/testing/fake_cluster.h>
#include <lockd/timer.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <stop_token>
#include <string>
#include <vector>

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

namespace {

namespace asio = boost::asio;
using namespace std::literals;

void Expect(bool is_true, const char* condition, int line) {
  if (is_true) return;
  std::cerr << "client.cc:" << line << ": " << condition << "\n";
  std::_Exit(1);
}

void Blocking(const lockd::ClientOptions& options) {
  lockd::BlockingClient client(options);
  EXPECT(client.Acquire("a", 30.5s).granted());
  EXPECT(client.Acquire("b", std::stop_token()).granted());
  EXPECT(client.Acquire({"c", "d"}, 30s, std::stop_token()).granted());
  EXPECT(client.Acquire(std::vector<std::string>{"e", "f"}).granted());
}

// Only Release and Close need a completion token.
asio::awaitable<void> Coroutine(lockd::Client& client) {
  lockd::AcquireResult result = co_await client.Acquire("primary", 30s);
  EXPECT(result.granted());
  const auto leader = co_await client.Leader("primary");
  EXPECT(leader.ok() && leader->has_value() && (*leader)->token == result.lock.token());
  const auto lock = co_await client.GetLock("primary", asio::use_awaitable);
  EXPECT(lock.ok() && lock->held && !lockd::WaiterRecord().is_absent);
  co_await result.lock.Release(asio::use_awaitable);

  const absl::Status closed = co_await client.Close(asio::use_awaitable);
  EXPECT(closed.ok());
  const lockd::AcquireResult late = co_await client.Acquire("primary");
  EXPECT(late.status == lockd::AcquireStatus::kCancelled);
}

void Executors(const lockd::ClientOptions& options) {
  asio::thread_pool pool(2);
  lockd::Client on_pool(pool, options);
  EXPECT(on_pool.Acquire("g", asio::use_future).get().granted());
  EXPECT(on_pool.Close(asio::use_future).get().ok());

  const lockd::Client::executor_type strand = asio::make_strand(pool);
  lockd::Client on_strand(strand, options);
  asio::co_spawn(on_strand.get_executor(), Coroutine(on_strand), asio::use_future).get();
  pool.join();
}

void SimulatedTimer() {
  lockd::testing::FakeCluster cluster;
  asio::io_context context;
  cluster.Drive(context);
  bool has_fired = false;
  lockd::Timer timer(context, 1min);
  timer.async_wait([&](const boost::system::error_code& error) { has_fired = !error; });
  cluster.Advance(59s);
  EXPECT(!has_fired);
  cluster.Advance(2s);
  EXPECT(has_fired);
}

}  // namespace

int main() {
  lockd::ClientOptions options = lockd::ClientOptions::FromEnvironment();
  options.session = {.ttl = 60s, .operation_timeout = 30s};
  Blocking(options);
  Executors(options);
  SimulatedTimer();
}
