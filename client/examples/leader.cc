// Leader election: all candidates request the same lock, and its holder is the leader. Candidates
// usually run on different machines. Here a thread leads first, and then a coroutine.
//
//   leader [--endpoints host:port,...] [--lock NAME]
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <cstdio>
#include <exception>
#include <stop_token>
#include <string>
#include <utility>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/run_while_held.h>

namespace asio = boost::asio;
using asio::use_awaitable;
using namespace std::chrono_literals;

namespace {

constexpr int kTermSteps = 3;  // the leader then resigns, so that the example ends

// Does one step of the leader's work. A real leader sends the fencing token with every write.
void Step(const char* who, int number, lockd::FencingToken token) {
  std::printf("%s leads: step %d, token %llu\n", who, number,
              static_cast<unsigned long long>(token.value()));
}

int Fail(const std::string& what) {
  std::fprintf(stderr, "leader: %s\n", what.c_str());
  return 1;
}

int LeadInAThread(const examples::Arguments& arguments) {
  lockd::BlockingClient client({.endpoints = arguments.endpoints});
  absl::StatusOr<lockd::BlockingSession> session = client.OpenSession({.owner_id = "thread"});
  if (!session.ok()) return Fail(std::string(session.status().message()));
  lockd::AcquireResult elected = session->Acquire(arguments.lock, {.wait = arguments.wait});
  if (!elected.granted()) return Fail(elected.ToStatus().ToString());
  int steps = 0;
  const bool has_resigned =
      lockd::RunWhileHeld(elected.lock, 10ms, [&](const std::stop_token& /*lost*/) {
        Step("thread", ++steps, elected.lock.token());
        return steps < kTermSteps;
      });
  session->Release(std::move(elected.lock));
  return has_resigned ? 0 : Fail("the lock was lost");
}

// A coroutine must check held() after each wait, because losing the lock does not cancel a timer.
asio::awaitable<int> LeadInACoroutine(lockd::Client& client, std::string name) {
  lockd::SessionOptions options{.owner_id = "coroutine"};
  absl::StatusOr<lockd::Session> session =
      co_await client.OpenSession(std::move(options), use_awaitable);
  if (!session.ok()) co_return Fail(std::string(session.status().message()));
  lockd::AcquireResult elected = co_await session->Acquire(name, {.wait = 10s}, use_awaitable);
  if (!elected.granted()) co_return Fail(elected.ToStatus().ToString());
  asio::steady_timer pause(co_await asio::this_coro::executor);
  int steps = 0;
  while (elected.lock.held() && steps < kTermSteps) {
    Step("coroutine", ++steps, elected.lock.token());
    pause.expires_after(10ms);
    co_await pause.async_wait(use_awaitable);
  }
  if (!elected.lock.held()) co_return Fail("the lock was lost");
  co_await elected.lock.Release(use_awaitable);
  co_return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  if (LeadInAThread(arguments) != 0) return 1;
  asio::io_context context;
  lockd::Client client(context, {.endpoints = arguments.endpoints});
  int status = 1;
  asio::co_spawn(context, LeadInACoroutine(client, arguments.lock),
                 [&status](const std::exception_ptr&, int result) { status = result; });
  context.run();
  return status;
}
