// A program that uses what release 62db2b3 added to the C++ client. It runs against a new node at LOCKD_ENDPOINTS.
#include <lockd/async_election.h>
#include <lockd/blocking_client.h>
#include <lockd/state_callback.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <mutex>
#include <string>

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

namespace {

namespace asio = boost::asio;
using namespace std::literals;
using lockd::SessionState;

void Expect(bool is_true, const char* condition, int line) {
  if (is_true) return;
  std::cerr << "client.cc:" << line << ": " << condition << "\n";
  std::_Exit(1);
}

void Holds(lockd::BlockingClient& client) {
  lockd::AcquireResult result = client.Acquire("a", {.wait = 30s, .mode = lockd::LockMode::kUpdate}, std::stop_token());
  EXPECT(result.lock.state() == SessionState::kHealthy && result.lock.ToStatus().ok());
  EXPECT(client.Convert(result.lock, lockd::LockMode::kExclusive).converted());
  EXPECT(client.SetValue(result.lock, "here") == lockd::SetValueStatus::kDone);
  EXPECT(client.GetLock("a")->holders.at(0).owner_id == "shop");

  std::promise<void> lost;
  const lockd::StateCallback on_change(result.lock, [&](SessionState state) {
    if (state == SessionState::kLost) lost.set_value();
  });
  std::future<absl::Status> why = result.lock.WaitForLoss(asio::use_future);
  EXPECT(client.Unlock("a").ok() && !why.get().ok());
  lost.get_future().wait();
  EXPECT(client.Acquire("a", {.wait = lockd::kTry}).status == lockd::AcquireStatus::kBusy);
  result.lock.Release();
  EXPECT(client.Acquire(lockd::LockRequest::For({"a", "b"}, {.wait = 30s})).granted());
}

void Backup(lockd::Client& client, const std::string& endpoint) {
  const lockd::SnapshotRecord snapshot = client.TakeSnapshot(endpoint, {}, asio::use_future).get().value();
  size_t received = 0, saved = 0;
  const auto sink = [&](absl::string_view content) {
    received += content.size();
    return absl::OkStatus();
  };
  const auto commit = [&] {
    saved = received;
    return absl::OkStatus();
  };
  EXPECT(client.SaveSnapshot(endpoint, snapshot, sink, commit, {}, asio::use_future).get().ok() && saved > 0);
}

asio::awaitable<void> Coroutine(lockd::Client& client) {
  const lockd::AcquireResult result = co_await client.Acquire("c", {.wait = 30s}, asio::use_awaitable);
  EXPECT(result.granted());
  bool has_led = false;
  const lockd::LeaderTask task = [&](const lockd::DistributedLock& lead) -> asio::awaitable<void> {
    has_led = lead.held();
    co_return;
  };
  const lockd::ElectionOptions options{.value = "here"};
  const absl::Status ended = co_await lockd::RunElection(client, "primary", options, task);
  EXPECT(ended.ok() && has_led);
}

}  // namespace

int main() {
  std::promise<void> warned;
  std::once_flag first;
  lockd::ClientOptions options = lockd::ClientOptions::FromEnvironment();
  options.session = {.owner_id = "shop", .ttl = 60s, .operation_timeout = 30s, .confirms_revocation_at_release = true};
  options.on_warning = [&](const std::string&) { std::call_once(first, [&] { warned.set_value(); }); };
  lockd::BlockingClient blocking(options);
  Holds(blocking);
  warned.get_future().wait();
  Backup(blocking.async(), options.endpoints.at(0));

  asio::io_context context;
  lockd::Client client(context, options);
  std::future<void> done = asio::co_spawn(context, Coroutine(client), asio::use_future);
  context.run();  // It returns once the client has closed its idle session.
  done.get();
}
