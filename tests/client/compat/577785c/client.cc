// A program that uses what release 577785c added to the C++ client.
//
//   client HOST:PORT   runs against a new node that no other client uses
#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

namespace {

using namespace std::literals;
using lockd::BlockingClient;
using lockd::BlockingSession;
using lockd::PeriodStatus;

void Expect(bool is_true, const char* condition, int line) {
  if (is_true) return;
  std::cerr << "client.cc:" << line << ": " << condition << "\n";
  std::_Exit(1);
}

template <typename Mutex>
void HandOn(Mutex&& mutex) {
  mutex.lock();
  mutex.hand_on();
  std::thread([&] { const std::unique_lock guard(mutex, std::adopt_lock); }).join();
  EXPECT(mutex.try_lock_for(30s));
  mutex.unlock();
}

void Periods(BlockingClient& client, const BlockingSession& session) {
  std::string key;
  const lockd::PeriodJob job = [&](const lockd::DistributedLock& lock, const std::string& period) {
    key = period;
    return lock.held();
  };
  const auto run = [&](const std::string& name, const lockd::PeriodOptions& options) {
    return lockd::RunOncePerPeriod(client, name, options, job, std::stop_token());
  };
  const lockd::PeriodOptions january{.period = "2030-01", .keep = 1h, .wait = 30s, .max_hold = 10min, .lock_delay = 1ms, .session = {.ttl = 60s}};
  const lockd::PeriodResult failed = lockd::RunOncePerPeriod(client, "pay", january, [](const auto&, const auto&) { return false; });
  EXPECT(failed.status == PeriodStatus::kFailed && !failed.is_done());
  EXPECT(run("pay", january).status == PeriodStatus::kRan && key == "2030-01");
  const lockd::PeriodResult again = run("pay", january);
  EXPECT(again.status == PeriodStatus::kAlreadyDone && again.is_done());
  EXPECT(!session.Acquire("pay/done/2030-01", {.wait = 0s}).granted());
  EXPECT(run("daily", {.every = 24h}).status == PeriodStatus::kRan && key.ends_with("T00:00:00Z"));

  const lockd::AcquireResult other = session.Acquire("busy");
  EXPECT(run("busy", {.period = "p", .keep = 1h, .wait = 0s}).status == PeriodStatus::kRunsElsewhere);
  const lockd::PeriodResult refused = run("pay", {.period = "no keep"});
  EXPECT(refused.status == PeriodStatus::kRefused && !refused.message.empty());
  for (const PeriodStatus status : {PeriodStatus::kUnmarked, PeriodStatus::kTooLate, PeriodStatus::kUnavailable}) {
    EXPECT(!lockd::PeriodResult{.status = status}.is_done());
  }
}

}  // namespace

int main(int argc, char** argv) {
  EXPECT(argc == 2);
  BlockingClient client({.endpoints = {argv[1]}, .quiet = true});
  const BlockingSession session = client.OpenSession({.ttl = 60s, .operation_timeout = 30s, .keep_alive_interval = 1s}).value();
  HandOn(lockd::Lockable(client, "a"));
  HandOn(lockd::MultiLock(client, {"b", "c"}));
  HandOn(lockd::CachedLock(client, "d"));
  Periods(client, session);

  lockd::Lockable nameless(client, "");
  EXPECT(!nameless.try_lock() && absl::IsInvalidArgument(lockd::LastLockError()));
  const lockd::WatchOptions watch{.after_index = 1, .after_cluster_id = session.cluster_id()};
  EXPECT(watch.after_cluster_id == session.cluster_id());
}
