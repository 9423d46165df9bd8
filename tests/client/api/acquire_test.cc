// Tests Acquire on both clients, the reports of a hold, and the asynchronous election.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <cstdlib>
#include <future>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

#include <lockd/async_election.h>
#include <lockd/cached_lock.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>
#include <lockd/state_callback.h>
#include "tests/client/blocking_fixture.h"
#include "tests/client/captured_stderr.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ClientAcquire : public BlockingFixture {
 protected:
  void Outage(std::chrono::milliseconds time) {
    cluster_.SetUnreachable(true);
    cluster_.Advance(time);
    cluster_.SetUnreachable(false);
  }
  ClientOptions WithSession(SessionOptions session) const {
    ClientOptions options = cluster_.client_options();
    options.session = std::move(session);
    return options;
  }
  // Returns the TTL and the grace of the lock's session in milliseconds, as the cluster has them.
  std::string TimesOf(const DistributedLock& lock) {
    const std::vector<SessionRecord> sessions = *observer_.ListSessions();
    for (const SessionRecord& session : sessions) {
      if (session.session_id.value() != lock.id().session_id) continue;
      return std::to_string(session.ttl_ms) + " " + std::to_string(session.grace_ms);
    }
    return "no session";
  }
  bool IsBusy(const std::string& name) {
    return rival_.Acquire(name, kTry).status == AcquireStatus::kBusy;
  }
};

TEST_F(ClientAcquire, HoldsAndMutexesShareTheClientsOwnSession) {
  BlockingClient client(WithSession({.owner_id = "me", .ttl = 30s}));
  const uint64_t session = client.Acquire("a").lock.id().session_id;
  cluster_.Advance(1min);
  const AcquireResult both = client.Acquire(LockRequest::For({"a", "b"}, {.wait = kTry}));
  Lockable mutex(client, "c");
  const std::scoped_lock guard(mutex);
  EXPECT_EQ(both.lock.id().session_id, session);
  EXPECT_EQ(mutex.distributed_lock().id().session_id, session);
  EXPECT_EQ(observer_.GetLock("b")->holders.at(0).owner_id, "me");
  EXPECT_GT(both.lock.safe_until() - BootClock::now(), 15s);
  EXPECT_EQ(client.Acquire(std::string_view("a"), {.wait = kTry}).status, AcquireStatus::kBusy);
}

TEST_F(ClientAcquire, AnElectionInheritsTheOptionsThatItDoesNotSet) {
  BlockingClient client(WithSession({.owner_id = "me", .ttl = 30s}));
  LeaderElection election(client, "leader", {.session = {.ttl = 5s}});
  int steps = 0;
  const auto step = [&](const DistributedLock& lead, const std::stop_token&) {
    EXPECT_EQ(observer_.GetLock("leader")->holders.at(0).owner_id, "me");
    EXPECT_LE(lead.safe_until() - BootClock::now(), 5s);
    return ++steps == 0;
  };
  EXPECT_TRUE(election.Run(1s, step).ok());
  EXPECT_EQ(steps, 1);
}

TEST_F(ClientAcquire, AnOptionThatEqualsTheDefaultOverridesThatOfTheClient) {
  BlockingClient client(WithSession({.ttl = 60s, .grace = 20s}));
  const auto times_with = [&](const SessionOptions& options) {
    Lockable mutex(client, "a", options);
    const std::scoped_lock guard(mutex);
    return TimesOf(mutex.distributed_lock());
  };
  EXPECT_EQ(times_with({}), "60000 20000");
  EXPECT_EQ(times_with({.ttl = 10s}), "10000 20000");
  EXPECT_EQ(times_with({.grace = 0s}), "60000 0");
}

TEST_F(ClientAcquire, RunOnceInheritsTheOptionsThatItDoesNotSet) {
  BlockingClient client(WithSession({.ttl = 60s, .grace = 20s}));
  std::string times;
  const auto job = [&](const DistributedLock& lock) {
    times = TimesOf(lock);
    return true;
  };
  std::ignore = RunOnce(client, "job", 1h, job, {.session = {.grace = 0s}});
  EXPECT_EQ(times, "60000 0");
}

TEST_F(ClientAcquire, AClientOfAnotherClusterFailsForGood) {
  BlockingClient client(WithSession({.cluster_id = ClusterId(1234)}));
  EXPECT_EQ(client.Acquire("a").status, AcquireStatus::kInvalid);
  const absl::Status ended = LeaderElection(client, "a").Run(1s, [](auto&&...) { return false; });
  EXPECT_TRUE(absl::IsFailedPrecondition(ended)) << ended;
}

TEST_F(ClientAcquire, BusyUnreachableAndInvalidAreDifferentResults) {
  const AcquireResult held = rival_.Acquire("a");
  EXPECT_EQ(client_->Acquire("a", {.wait = 2s}).status, AcquireStatus::kTimedOut);
  Outage(20s);
  cluster_.SetUnreachable(true);
  EXPECT_EQ(client_->Acquire("b", {.wait = kTry}).status, AcquireStatus::kUnavailable);
  EXPECT_EQ(client_->Acquire("b", {.wait = 1min}).status, AcquireStatus::kUnavailable);
  EXPECT_EQ(client_->Acquire("").status, AcquireStatus::kInvalid);
  EXPECT_EQ(client_->Acquire("b", {.wait = -1s}).status, AcquireStatus::kInvalid);
  BlockingClient never_connected(cluster_.client_options());
  EXPECT_EQ(never_connected.Acquire("b").status, AcquireStatus::kUnavailable);
}

TEST_F(ClientAcquire, AShortLimitReportsWhyNoSessionWasOpened) {
  cluster_.SetUnreachable(true);
  EXPECT_THAT(client_->Acquire("a", {.wait = 1s}).message,
              HasSubstr(cluster_.client_options().endpoints.front()));
}

TEST_F(ClientAcquire, AWaitOutlivesItsSessionAndCanBeCancelledWithoutOne) {
  AcquireResult held = rival_.Acquire("a");
  std::stop_source stop;
  auto patient = std::async(std::launch::async, [&] { return client_->Acquire("a"); });
  auto stopped = std::async(std::launch::async,
                            [&] { return client_->Acquire("a", {}, stop.get_token()).status; });
  Await([&] { return CountWaiters("a") == 2; });
  cluster_.SetUnreachable(true);
  cluster_.Advance(30s);
  stop.request_stop();
  EXPECT_EQ(Get(stopped), AcquireStatus::kCancelled);
  cluster_.SetUnreachable(false);
  held.lock.Release();
  EXPECT_TRUE(Get(patient, 100ms).lock.held());
}

TEST_F(ClientAcquire, TheNextHolderWaitsForTheReleaseOfARevokedHold) {
  AcquireResult result = client_->Acquire("a");
  ASSERT_TRUE(observer_.Unlock("a").ok());
  cluster_.Advance(5s);
  EXPECT_THAT(result.lock.ToStatus().message(), HasSubstr("operator"));
  EXPECT_TRUE(IsBusy("a"));
  result.lock.Reset();
  cluster_.Advance(100ms);
  EXPECT_FALSE(IsBusy("a"));
}

TEST_F(ClientAcquire, TheNextHolderWaitsForTheStepOfARevokedLeader) {
  std::stop_source stop;
  const auto step = [&](const DistributedLock& lead, const std::stop_token&) {
    EXPECT_TRUE(observer_.Unlock("a").ok());
    cluster_.Advance(5s);
    EXPECT_FALSE(lead.held());
    EXPECT_TRUE(IsBusy("a"));
    stop.request_stop();
    return true;
  };
  EXPECT_TRUE(LeaderElection(*client_, "a").Run(1s, step, stop.get_token()).ok());
  const AcquireResult next = rival_.Acquire("a", kTry);
  EXPECT_TRUE(next.granted());
  EXPECT_EQ(next.lock.previous(), HoldEnd::kRevoked);
}

TEST_F(ClientAcquire, AMutexConfirmsARevocationWhenItIsUnlocked) {
  const auto revoke = [&](auto&& mutex) {
    {
      const std::scoped_lock guard(mutex);
      ASSERT_TRUE(observer_.Unlock("a").ok());
      cluster_.Advance(5s);
      EXPECT_FALSE(mutex.held());
      EXPECT_TRUE(IsBusy("a"));
    }
    cluster_.Advance(1s);
    EXPECT_FALSE(IsBusy("a"));
  };
  revoke(Lockable(*client_, "a"));
  revoke(Lockable(*client_, "a", {.ttl = 20s}));
  revoke(MultiLock(*client_, {"a", "b"}));
  revoke(CachedLock(*client_, "a"));
  revoke(Lockable(*client_->OpenSession(), "a"));
}

TEST_F(ClientAcquire, AnIdleCachedLockConfirmsARevocationAtOnce) {
  CachedLock mutex(*client_, "a");
  mutex.lock();
  mutex.unlock();
  ASSERT_TRUE(observer_.Unlock("a").ok());
  cluster_.Advance(1s);
  EXPECT_FALSE(IsBusy("a"));
}

TEST_F(ClientAcquire, ALockOfASessionConfirmsARevocationWhenItIsReleased) {
  const BlockingSession session = *client_->OpenSession({.confirms_revocation_at_release = false});
  AcquireResult result = session.Acquire("a");
  ASSERT_TRUE(observer_.Unlock("a").ok());
  cluster_.Advance(5s);
  EXPECT_FALSE(result.lock.held());
  EXPECT_TRUE(IsBusy("a"));
  EXPECT_EQ(result.lock.Release(), ReleaseStatus::kNotHeld);
  EXPECT_FALSE(IsBusy("a"));
}

TEST_F(ClientAcquire, ACloseBesideALostHoldCompletesTheOtherReleases) {
  const BlockingSession session = *client_->OpenSession();
  const AcquireResult lost = session.Acquire("a", {.max_hold = 300s});
  AcquireResult other = session.Acquire("b");
  cluster_.Advance(301s);
  ASSERT_FALSE(lost.lock.held());
  other.lock.Reset();
  EXPECT_TRUE(session.Close().ok());
  const AcquireResult next = rival_.Acquire("b", kTry);
  EXPECT_TRUE(next.granted());
  EXPECT_EQ(next.lock.previous(), HoldEnd::kReleased);
  EXPECT_EQ(rival_.Acquire("a").lock.previous(), HoldEnd::kMaxHold);
}

TEST_F(ClientAcquire, ASessionIsClosedAsUsualOnceTheClusterHasEndedItsLostHold) {
  const size_t before = observer_.ListSessions()->size();
  const BlockingSession session = *client_->OpenSession();
  const AcquireResult lost = session.Acquire("a", {.max_hold = 1s});
  cluster_.Advance(10s);
  EXPECT_TRUE(session.Close().ok());
  EXPECT_EQ(observer_.ListSessions()->size(), before);
}

TEST_F(ClientAcquire, AnotherAcquireWorksWhileAnEndedSessionWaitsForItsHolder) {
  const AcquireResult first = client_->Acquire("a");
  ASSERT_TRUE(observer_.EndSession(SessionId(first.lock.id().session_id)).ok());
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return !first.lock.held(); }));
  const AcquireResult second = client_->Acquire("b", {.wait = 2s});
  ASSERT_TRUE(second.lock.held()) << second.ToStatus();
  EXPECT_TRUE(IsBusy("a"));
  cluster_.Advance(1min);
  EXPECT_TRUE(second.lock.held());
}

TEST_F(ClientAcquire, ConvertsAndSetsAValue) {
  const AcquireResult result = client_->Acquire("a", {.mode = LockMode::kUpdate});
  EXPECT_TRUE(client_->Convert(result.lock, LockMode::kExclusive).converted());
  EXPECT_EQ(client_->SetValue(result.lock, "v"), SetValueStatus::kDone);
  EXPECT_EQ(observer_.GetLock("a")->holders.at(0).value, "v");
}

TEST_F(ClientAcquire, AHoldReportsEveryChange) {
  const AcquireResult result = client_->Acquire("a");
  std::mutex mutex;
  std::vector<SessionState> states;
  const auto record = [&](SessionState state) {
    const std::scoped_lock guard(mutex);
    states.push_back(state);
  };
  const StateCallback on_change(result.lock, record);
  {
    const StateCallback removed(result.lock, [](SessionState) { ADD_FAILURE(); });
  }
  for (int i = 0; i < 2; ++i) {
    cluster_.SetUnreachable(true);
    cluster_.Advance(6s);
    EXPECT_EQ(result.lock.state(), SessionState::kJeopardy);
    cluster_.SetUnreachable(false);
    ASSERT_TRUE(
        cluster_.AdvanceUntil([&] { return result.lock.state() == SessionState::kHealthy; }, 3s));
  }
  Outage(20s);
  const StateCallback late(result.lock, record);
  using enum SessionState;
  const std::scoped_lock guard(mutex);
  EXPECT_THAT(states,
              ElementsAre(kJeopardy, kHealthy, kJeopardy, kHealthy, kJeopardy, kLost, kLost));
}

TEST_F(ClientAcquire, WarningsGoToTheProgramsFunction) {
  const CapturedStderr errors;
  std::promise<std::string> warning;
  ClientOptions options = cluster_.client_options();
  options.on_warning = [&](const std::string& text) { warning.set_value(text); };
  BlockingClient client(options);
  const AcquireResult result = client.Acquire("a");
  Outage(20s);
  EXPECT_THAT(warning.get_future().get(), HasSubstr("lost the lock"));
  EXPECT_EQ(errors.Text(), "");
}

TEST(ClientOptionsTest, FromEnvironmentReadsTheVariables) {
  const char* const names[] = {"LOCKD_ENDPOINTS", "LOCKD_AUTHORITY", "LOCKD_TRACE_ID"};
  for (const char* name : names) setenv(name, "a:1, b:2", 1);
  const ClientOptions options = ClientOptions::FromEnvironment();
  EXPECT_THAT(options.endpoints, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(options.tls.authority, "a:1, b:2");
  EXPECT_EQ(options.trace_id, "a:1, b:2");
  for (const char* name : names) unsetenv(name);
}

class AsyncAcquire : public ::testing::Test {
 protected:
  AsyncAcquire() { cluster_.Drive(context_); }

  AcquireResult Acquire(const std::string& name) {
    std::optional<AcquireResult> result;
    client_.Acquire(name, {}, [&](AcquireResult acquired) { result = std::move(acquired); });
    EXPECT_TRUE(cluster_.AdvanceUntil([&] { return result.has_value(); }));
    return *std::move(result);
  }
  void Outage(std::chrono::milliseconds time) {
    cluster_.SetUnreachable(true);
    cluster_.Advance(time);
    cluster_.SetUnreachable(false);
  }
  void StartElection(LeaderTask task) {
    const ElectionOptions options{
        .on_retry = [this](const absl::Status& why) { retries_.push_back(why.ToString()); }};
    const auto on_end = [this](std::exception_ptr error, absl::Status status) {
      error_ = std::move(error);
      ended_ = std::move(status);
    };
    asio::co_spawn(context_, RunElection(client_, "leader", options, std::move(task)),
                   asio::bind_cancellation_slot(cancel_.slot(), on_end));
  }
  size_t CountSessions() { return observer_.ListSessions()->size(); }

  lockd::testing::FakeCluster cluster_;
  BlockingClient observer_{cluster_.client_options()};
  asio::cancellation_signal cancel_;
  asio::io_context context_;
  Client client_{context_, cluster_.client_options()};
  std::vector<std::string> retries_;
  std::exception_ptr error_;
  std::optional<absl::Status> ended_;
};

TEST_F(AsyncAcquire, RecoversFromAnOutageLongerThanTheTtl) {
  AcquireResult first = Acquire("a");
  std::optional<absl::Status> loss;
  first.lock.WaitForLoss([&](absl::Status why) { loss = std::move(why); });
  const DistributedLock moved = std::move(first.lock);
  Outage(30s);
  ASSERT_TRUE(loss.has_value());
  EXPECT_EQ(*loss, moved.ToStatus());
  EXPECT_GT(Acquire("a").lock.token(), moved.token());
}

TEST_F(AsyncAcquire, KeepsItsSessionBetweenHoldsAndClosesItWhenIdle) {
  const uint64_t session = Acquire("a").lock.id().session_id;
  cluster_.Advance(500ms);
  AcquireResult held = Acquire("a");
  cluster_.Advance(1min);
  EXPECT_EQ(held.lock.id().session_id, session);
  held.lock.Reset();
  cluster_.Advance(500ms);
  EXPECT_EQ(CountSessions(), 1u);
  cluster_.Advance(600ms);
  EXPECT_EQ(CountSessions(), 0u);
  EXPECT_TRUE(Acquire("a").lock.held());
}

TEST_F(AsyncAcquire, AReleaseInACancelledCoroutineFreesTheLock) {
  const AcquireResult keeps_session = Acquire("b");
  AcquireResult result = Acquire("a");
  const auto work = [&]() -> asio::awaitable<void> {
    std::ignore = co_await result.lock.WaitForLoss(asio::use_awaitable);
    co_await result.lock.Release(asio::use_awaitable);
  };
  const auto on_end = [this](std::exception_ptr error) { error_ = std::move(error); };
  asio::co_spawn(context_, work, asio::bind_cancellation_slot(cancel_.slot(), on_end));
  cluster_.Advance(1s);
  cancel_.emit(asio::cancellation_type::terminal);
  cluster_.Advance(1s);
  EXPECT_NE(error_, nullptr);
  EXPECT_TRUE(observer_.GetLock("a")->holders.empty());
}

TEST_F(AsyncAcquire, ADeferredReleaseThatNeverStartsFreesTheLock) {
  AcquireResult result = observer_.Acquire("a", {.at_least = 1h});
  ASSERT_TRUE(result.granted());
  std::ignore = result.lock.ReleaseUnused(asio::deferred);
  cluster_.Advance(1s);
  EXPECT_TRUE(observer_.GetLock("a")->holders.empty());
}

TEST_F(AsyncAcquire, ACopyOfADeferredReleaseOutlivesTheOriginal) {
  std::optional original(Acquire("a").lock.Release(asio::deferred));
  const auto copy = *original;
  original.reset();
  cluster_.Advance(1s);
  std::optional<ReleaseStatus> status;
  copy([&](ReleaseStatus result) { status = result; });
  cluster_.Advance(1s);
  EXPECT_EQ(status, ReleaseStatus::kReleased);
}

TEST_F(AsyncAcquire, WaitForLossEndsWithAReleaseOrACancellation) {
  AcquireResult result = Acquire("a");
  std::vector<absl::StatusCode> codes;
  const auto record = [&](const absl::Status& why) { codes.push_back(why.code()); };
  result.lock.WaitForLoss(record);
  result.lock.WaitForLoss(asio::bind_cancellation_slot(cancel_.slot(), record));
  cancel_.emit(asio::cancellation_type::total);
  cluster_.Advance(1s);
  EXPECT_TRUE(result.lock.held());
  result.lock.Reset();
  cluster_.Advance(1s);
  result.lock.WaitForLoss(record);
  cluster_.Advance(1s);
  using enum absl::StatusCode;
  EXPECT_THAT(codes, ElementsAre(kCancelled, kOk, kFailedPrecondition));
}

TEST_F(AsyncAcquire, AnElectionCancelsItsTaskAtALossAndCampaignsAgain) {
  int terms = 0;
  StartElection([&](const DistributedLock&) -> asio::awaitable<void> {
    ++terms;
    asio::steady_timer never(context_, 24h);
    co_await never.async_wait(asio::use_awaitable);
  });
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return terms == 1; }));
  Outage(30s);
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return terms == 2; }, 1min));
  EXPECT_GE(retries_.size(), 2u);
  EXPECT_THAT(retries_, ::testing::Each(::testing::Not(HasSubstr("task failed"))));
  cancel_.emit(asio::cancellation_type::terminal);
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return ended_.has_value(); }, 1s));
  EXPECT_TRUE(ended_->ok() && error_ == nullptr) << *ended_;
  cluster_.Advance(1s);
  EXPECT_EQ(CountSessions(), 0u);
}

TEST_F(AsyncAcquire, AnElectionReportsTheFailureOfACancelledTask) {
  int terms = 0;
  StartElection([&](const DistributedLock&) -> asio::awaitable<void> {
    ++terms;
    asio::steady_timer never(context_, 24h);
    co_await never.async_wait(asio::as_tuple(asio::use_awaitable));
    throw std::range_error("not saved");
  });
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return terms == 1; }));
  Outage(30s);
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return terms == 2; }, 1min));
  EXPECT_THAT(retries_.at(0), HasSubstr("not saved"));
  cancel_.emit(asio::cancellation_type::terminal);
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return ended_.has_value(); }, 1s));
  ASSERT_NE(error_, nullptr);
  EXPECT_THROW(std::rethrow_exception(error_), std::range_error);
}

TEST_F(AsyncAcquire, AnElectionResignsAndRethrowsIfItsTaskFails) {
  StartElection([](const DistributedLock&) -> asio::awaitable<void> {
    throw std::range_error("failed");
    co_return;
  });
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return ended_.has_value(); }, 1min));
  EXPECT_THROW(std::rethrow_exception(error_), std::range_error);
  cluster_.Advance(1s);
  EXPECT_EQ(CountSessions(), 0u);
}

}  // namespace
}  // namespace lockd
