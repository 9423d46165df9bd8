// A program that uses what release 60d6f0d added to the C++ client.
//
//   client HOST:PORT   runs against a new node that no other client uses
#include <lockd/base/policy.h>
#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>
#include <lockd/time_to_wait.h>

#include <boost/asio/use_future.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <shared_mutex>
#include <sstream>
#include <stop_token>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

namespace {

using namespace std::literals;
using boost::asio::use_future;
using lockd::AcquireResult;
using lockd::AcquireStatus;
using lockd::BlockingClient;
using lockd::BlockingSession;
using lockd::LockMode;
using lockd::LockRequest;
using Clock = std::chrono::steady_clock;

void Expect(bool is_true, const char* condition, int line) {
  if (is_true) return;
  std::cerr << "client.cc:" << line << ": " << condition << "\n";
  std::_Exit(1);
}

std::stop_token Stopped() {
  std::stop_source source;
  source.request_stop();
  return source.get_token();
}

void AcquireForms(BlockingClient& client, const BlockingSession& session, const std::stop_token& stop) {
  // Checks that the result holds this many names, and releases them.
  const auto holds = [&](size_t names, AcquireResult result) {
    return result && client.ListLocksOrStop("f/", {}, stop).value().size() == names &&
           result.lock.Release() == lockd::ReleaseStatus::kReleased;
  };
  const std::vector<std::string> both = {"f/a", "f/b"};
  EXPECT(holds(2, session.Acquire({"f/a", "f/b"})));
  EXPECT(holds(2, session.Acquire({"f/a"s, "f/b"sv}, 30s, stop)));
  EXPECT(holds(2, session.Acquire(both, {.mode = LockMode::kShared}, stop)));
  EXPECT(holds(1, session.Acquire("f/a", 30.5s)));
  EXPECT(holds(1, session.Acquire("f/a"sv)));
  EXPECT(holds(1, session.Acquire("f/a", stop)));
  EXPECT(holds(1, session.Acquire("f/a", {.wait = 30s}, stop)));
  EXPECT(holds(1, session.Acquire(LockRequest::For("f/a"), stop)));
  EXPECT(holds(2, session.Acquire(LockRequest::For({"f/a", "f/b"}, {.wait = 30s}))));
  EXPECT(holds(2, session.Acquire(LockRequest::For(LockRequest::For(both).claims, 30s))));
  EXPECT(holds(2, session.async().Acquire({"f/a", "f/b"}, {}, use_future).get()));
  EXPECT(holds(1, session.async().Acquire("f/a", 30.5s, use_future).get()));

  const AcquireResult cancelled = session.Acquire("f/a", Stopped());
  EXPECT(!cancelled && cancelled.status == AcquireStatus::kCancelled);
  std::ostringstream text;
  text << cancelled.status;
  EXPECT(text.str() == lockd::ToString(cancelled.status));
  EXPECT(lockd::TimeToWait(1.5ms) == 2ms && lockd::TimeToWait(Clock::now() - 1s) == lockd::kTry);
  EXPECT(lockd::TimeToWait(std::chrono::hours::max()) == lockd::kWaitWithoutLimit);
}

void CallsWithStopTokens(BlockingClient& client, const BlockingSession& session, const std::stop_token& stop) {
  AcquireResult pool = session.Acquire("pool", {.permits = 1, .of = 3});
  AcquireResult stock = session.Acquire("stock", {.mode = LockMode::kUpdate});
  EXPECT(client.GetLockOrStop("pool", {}, stop).value().holders.at(0).of == 3);
  EXPECT(session.ConvertOrStop(stock.lock, LockMode::kExclusive, {.waited_for_by = {pool.lock.id()}}, stop));
  EXPECT(session.SetValueOrStop(stock.lock, "here", stop) == lockd::SetValueStatus::kDone);
  EXPECT(stock.lock.value_error().empty() && !stock.lock.jeopardy().stop_requested());

  lockd::LeaderElection election(client, "stock");
  EXPECT(election.LeaderOrStop({}, stop).value().value().value == "here");
  EXPECT(election.ProclaimOrStop("there", stop) == lockd::SetValueStatus::kNotHeld);
  EXPECT(session.ReleaseOrStop(std::move(stock.lock), stop) == lockd::ReleaseStatus::kReleased);

  const lockd::BlockingWatch watch = client.Watch({.name = "stock", .after_index = 1});
  EXPECT(watch.NextOrStop(stop).ok() && watch.NextOrStop(30s, stop).ok());
  EXPECT(watch.async().Next(30.5s, use_future).get().ok());
  EXPECT(absl::IsCancelled(client.GetLockOrStop("pool", {}, Stopped()).status()));
  EXPECT(!client.ResumeSessionOrStop("no ticket", stop).ok());
  EXPECT(client.UnlockOrStop("pool", {}, stop).ok());

  const auto job = [](const lockd::DistributedLock& lock) { return lock.held(); };
  EXPECT(lockd::RunOnceOrStop(client, "daily", 1h, job, {}, stop).status == lockd::RunOnceStatus::kDone);
}

void Records(BlockingClient& client, const std::string& endpoint, const std::stop_token& stop) {
  const lockd::SessionRecord session = client.ListSessionsOrStop({}, stop).value().at(0);
  EXPECT(session.principal == "anonymous" && session.address.starts_with("127.0.0.1:") && session.tls == false);
  const lockd::NodeStatus node = client.GetStatusOrStop(endpoint, {}, stop).value();
  EXPECT(node.members.at(0).liveness == lockd::Liveness::kUp && node.members.at(0).liveness_age_ms >= 0);
  static_assert(lockd::Liveness::kUnknown != lockd::Liveness::kDown);
  static_assert(lockd::QuotaLimits{.connections = 1, .requests_per_s = 2, .value_bytes = 3}.locks == lockd::kNoQuota);
  for (const lockd::NodeProblem& problem : node.problems) {
    EXPECT(!problem.code.empty() && !problem.message.empty() && !problem.is_unusable);
  }
}

template <typename Mutex>
void LockInEachWay(Mutex mutex, const std::stop_token& stop) {
  EXPECT(!mutex.lock_or_stop(Stopped()));
  EXPECT(mutex.lock_or_stop(stop) && mutex.held() && mutex.token() != lockd::FencingToken());
  mutex.unlock();
  EXPECT(mutex.try_lock_for(30s, stop));
  mutex.unlock();
  EXPECT(mutex.try_lock_until(Clock::now() + 30s, stop));
  mutex.unlock();
}

std::error_code ErrorOfLock(lockd::Lockable& mutex) {
  try {
    mutex.lock();
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

void Mutexes(BlockingClient& client, const BlockingSession& session, const std::stop_token& stop) {
  const lockd::SessionOptions options{.ttl = 60s};
  LockInEachWay(lockd::Lockable(client, "a"), stop);
  LockInEachWay(lockd::Lockable(client, "b"sv, options), stop);
  LockInEachWay(lockd::CachedLock(client, "c"), stop);
  LockInEachWay(lockd::CachedLock(client, "d"sv, options), stop);
  LockInEachWay(lockd::MultiLock(client, {"e", "f"}), stop);
  LockInEachWay(lockd::MultiLock(client, {"g", "h"}, options), stop);
  LockInEachWay(lockd::MultiLock(session, {"i", "j"}), stop);
  LockInEachWay(lockd::MultiLock(client, LockRequest::For("k").claims), stop);
  LockInEachWay(lockd::MultiLock(client, LockRequest::For("l").claims, options), stop);

  // Threads may share a mutex, and one reader does not release the lock of another.
  lockd::SharedLockable table(client, "table");
  const std::shared_lock reading(table);
  std::thread([&] {
    EXPECT(table.lock_shared_or_stop(stop));
    table.unlock_shared();
    EXPECT(table.try_lock_shared_for(30s, stop));
    table.unlock_shared();
    EXPECT(table.try_lock_shared_until(Clock::now() + 30s, stop));
    table.unlock_shared();
  }).join();
  EXPECT(table.held() && !lockd::Lockable(session, "table").try_lock());

  lockd::Lockable unnamed(client, "");
  EXPECT(ErrorOfLock(unnamed) == std::errc::invalid_argument);
  lockd::Lockable mutex(client, "lost", options);
  std::unique_lock guard(mutex);
  EXPECT(ErrorOfLock(mutex) == std::errc::resource_deadlock_would_occur);

  // A mutex that was made from a client replaces a lost session.
  const lockd::FencingToken token = mutex.token();
  EXPECT(client.EndSessionOrStop(client.GetLock("lost").value().session_id, {.now = true}, stop).ok());
  while (mutex.held()) std::this_thread::sleep_for(5ms);
  guard.unlock();
  guard.lock();
  EXPECT(mutex.token() > token);
}

void Closing(BlockingClient& client, lockd::ClusterId cluster, const std::stop_token& stop) {
  const BlockingSession session = client.OpenSessionOrStop({.cluster_id = cluster}, stop).value();
  EXPECT(cluster != lockd::ClusterId() && session.async().cluster_id() == cluster);
  const AcquireResult result = session.Acquire("closed");
  EXPECT(result && !session.jeopardy().stop_requested() && !session.async().jeopardy().stop_requested());
  EXPECT(session.CloseOrStop(stop).ok() && result.lock.lost().stop_requested());
  lockd::Lockable mutex(session, "closed");
  EXPECT(ErrorOfLock(mutex) == std::errc::connection_aborted);
}

}  // namespace

int main(int argc, char** argv) {
  EXPECT(argc == 2);
  const std::stop_source never;
  const std::stop_token stop = never.get_token();
  BlockingClient client({.endpoints = {argv[1]}});
  const BlockingSession session = client.OpenSessionOrStop({.ttl = 60s, .operation_timeout = 30s}, stop).value();
  Records(client, argv[1], stop);
  AcquireForms(client, session, stop);
  CallsWithStopTokens(client, session, stop);
  Mutexes(client, session, stop);
  Closing(client, session.cluster_id(), stop);
}
