// A complete coroutine server on a thread pool. Start several replicas of it.
//
//   LOCKD_ENDPOINTS=host:port,... server PORT [TTL_SECONDS]
//
// Each line from a TCP client is a key. The server works on it under a lock for that key, and
// replies "ok TOKEN" or "error WHY". One replica is elected, and also does the periodic work. The
// server needs no code for failovers or outages. SIGTERM makes it resign, cancel the requests that
// wait for a lock, finish the others and exit.
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <string>
#include <utility>

#include <lockd/async_election.h>
#include <lockd/client.h>
#include <lockd/state_callback.h>
#include <lockd/timer.h>

namespace asio = boost::asio;
using asio::use_awaitable;
using asio::ip::tcp;
using namespace std::chrono_literals;

namespace {

constexpr int kThreads = 4;
constexpr size_t kLineBytesMax = 512;

void Log(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

asio::awaitable<void> Sleep(std::chrono::milliseconds time) {
  lockd::Timer timer(co_await asio::this_coro::executor, time);
  co_await timer.async_wait(use_awaitable);
}

asio::awaitable<std::string> WorkOn(lockd::Client& client, std::string key) {
  const std::string name = "server/keys/" + key;
  lockd::AcquireResult result = co_await client.Acquire(name, 30s);
  if (!result) co_return "error " + result.ToStatus().ToString();
  co_await Sleep(20ms);  // Real work sends the token with each write.
  // The lock may have been lost during any co_await.
  if (!result.lock.held()) co_return "error " + result.lock.ToStatus().ToString();
  const uint64_t token = result.lock.token().value();
  co_await result.lock.Release(use_awaitable);
  co_return "ok " + std::to_string(token);
}

asio::awaitable<void> Serve(lockd::Client& client, tcp::socket socket) {
  for (std::string input;;) {
    const size_t size = co_await asio::async_read_until(
        socket, asio::dynamic_buffer(input, kLineBytesMax), '\n', use_awaitable);
    const std::string key = input.substr(0, size - 1);
    input.erase(0, size);
    std::string reply = co_await WorkOn(client, key);
    reply += '\n';
    co_await asio::async_write(socket, asio::buffer(reply), use_awaitable);
  }
}

asio::awaitable<void> Listen(lockd::Client& client, tcp::acceptor acceptor) {
  for (;;) {
    auto [error, socket] = co_await acceptor.async_accept(asio::as_tuple(use_awaitable));
    if (error) {
      co_await Sleep(100ms);  // for example, while the process has no descriptor left
    } else {
      asio::co_spawn(acceptor.get_executor(), Serve(client, std::move(socket)), asio::detached);
    }
  }
}

// The election cancels this coroutine when the leadership is lost, so Sleep then throws.
asio::awaitable<void> Lead(const lockd::DistributedLock& lead) {
  const lockd::StateCallback on_change(lead, [](lockd::SessionState state) {
    Log("the leadership is " + std::string(lockd::ToString(state)));
  });
  while (lead.held()) {
    Log("leading with token " + std::to_string(lead.token().value()));
    co_await Sleep(500ms);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fputs("usage: server PORT [TTL_SECONDS]\n", stderr);
    return 2;
  }
  asio::thread_pool pool(kThreads);
  lockd::ClientOptions options = lockd::ClientOptions::FromEnvironment();
  if (argc > 2) options.session.ttl = std::chrono::seconds(std::atoi(argv[2]));
  options.on_warning = Log;
  lockd::Client client(pool, options);

  const tcp::endpoint address(asio::ip::address_v4::loopback(),
                              static_cast<uint16_t>(std::atoi(argv[1])));
  asio::co_spawn(pool, Listen(client, tcp::acceptor(pool, address)), asio::detached);

  asio::signal_set signals(pool, SIGINT, SIGTERM);
  signals.async_wait([&client](auto...) { client.Close(asio::detached); });

  // The election ends when the client is closed, or if it can never succeed.
  const absl::Status ended =
      asio::co_spawn(pool, lockd::RunElection(client, "server/leader", {}, Lead), asio::use_future)
          .get();
  Log("the election has ended: " + ended.ToString());
  // This waits for the requests that hold a lock.
  const absl::Status closed = client.Close(asio::use_future).get();
  Log("the client is closed: " + closed.ToString());
  pool.stop();  // ends Listen and the idle connections
  pool.join();
  return ended.ok() ? 0 : 1;
}
