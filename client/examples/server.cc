// A complete coroutine server on a thread pool. Start several replicas of it.
//
//   LOCKD_ENDPOINTS=host:port,... server PORT [TTL_SECONDS]
//
// Each line from a TCP client is a key. The server works on it under a lock for that key, and
// replies "ok TOKEN" or "error WHY". One replica is elected, and also does the periodic work. The
// server needs no code for failovers or outages. SIGTERM makes it resign, finish its requests and exit.
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/async_election.h>
#include <lockd/client.h>
#include <lockd/state_callback.h>

namespace asio = boost::asio;
using asio::use_awaitable;
using asio::ip::tcp;
using namespace std::chrono_literals;

namespace {

constexpr int kThreads = 4;
constexpr size_t kLineBytesMax = 512;

std::atomic<bool> is_stopping{false};
std::atomic<int> requests{0};  // in progress

void Log(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

asio::awaitable<void> Sleep(std::chrono::milliseconds time) {
  asio::steady_timer timer(co_await asio::this_coro::executor, time);
  co_await timer.async_wait(use_awaitable);
}

asio::awaitable<std::string> WorkOn(lockd::Client& client, std::string key) {
  if (is_stopping) co_return "error the server is stopping";
  const std::string name = "server/keys/" + key;
  lockd::AcquireResult result = co_await client.Acquire(name, {.wait = 30s}, use_awaitable);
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
    ++requests;
    std::string reply = co_await WorkOn(client, key);
    --requests;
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

// A lock that is held when the process exits stays locked until the TTL is over.
asio::awaitable<void> FinishRequests() {
  is_stopping = true;
  while (requests > 0) co_await Sleep(20ms);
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
  asio::io_context context;
  lockd::ClientOptions options = lockd::ClientOptions::FromEnvironment();
  if (argc > 2) options.session.ttl = std::chrono::seconds(std::atoi(argv[2]));
  options.on_warning = Log;
  lockd::Client client(context, options);

  const tcp::endpoint address(asio::ip::address_v4::loopback(),
                              static_cast<uint16_t>(std::atoi(argv[1])));
  asio::co_spawn(context, Listen(client, tcp::acceptor(context, address)), asio::detached);

  // Asio's cancellation is not thread-safe, so the election and the signal share a strand.
  const auto strand = asio::make_strand(context);
  asio::cancellation_signal resign;
  asio::signal_set signals(strand, SIGINT, SIGTERM);
  signals.async_wait([&resign](auto...) { resign.emit(asio::cancellation_type::terminal); });
  int exit_status = 1;
  const auto on_end = [&](const std::exception_ptr& error, const absl::Status& ended) {
    Log("the election has ended: " + ended.ToString());
    exit_status = error == nullptr && ended.ok() ? 0 : 1;
    asio::co_spawn(context, FinishRequests(), [&context](const auto&) { context.stop(); });
  };
  asio::co_spawn(strand, lockd::RunElection(client, "server/leader", {}, Lead),
                 asio::bind_cancellation_slot(resign.slot(), on_end));

  std::vector<std::jthread> pool(kThreads);
  for (std::jthread& thread : pool) thread = std::jthread([&context] { context.run(); });
  pool.clear();
  return exit_status;
}
