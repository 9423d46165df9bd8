// Tests of FakeCluster, with programs that use only the ordinary client API.
#include <lockd/testing/fake_cluster.h>

#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <optional>
#include <thread>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/client.h>
#include <lockd/leader_election.h>
#include <lockd/run_while_held.h>

namespace lockd {
namespace {

namespace asio = boost::asio;
using lockd::testing::FakeCluster;
using namespace std::chrono_literals;

class FakeClusterTest : public ::testing::Test {
 protected:
  BlockingSession Open(SessionOptions options = {}) {
    absl::StatusOr<BlockingSession> session = client_.OpenSession(std::move(options));
    EXPECT_TRUE(session.ok()) << session.status();
    return *std::move(session);
  }

  FakeCluster cluster_;
  BlockingClient client_{cluster_.client_options()};
};

TEST_F(FakeClusterTest, KeepsALockForAsLongAsItsClientLives) {
  const BlockingSession session = Open({.ttl = 10s});
  const AcquireResult result = session.Acquire("invoice");
  ASSERT_TRUE(result.granted()) << result.ToStatus();
  const BootClock::time_point before = BootClock::now();
  cluster_.Advance(1h);
  EXPECT_EQ(BootClock::now() - before, 1h);
  EXPECT_TRUE(result.lock.held());
}

TEST_F(FakeClusterTest, TakesALockAlsoFromWhoeverGetsItAfterItWasClosed) {
  const BlockingSession session = Open();
  session.Release(session.Acquire("invoice", {.at_least = 1s}).lock);
  AcquireResult next;
  session.async().Acquire("invoice", {},
                          [&next](AcquireResult result) { next = std::move(result); });
  cluster_.Advance(1ms);
  cluster_.TakeLock("invoice");
  EXPECT_TRUE(next.granted());
  EXPECT_FALSE(next.lock.held());
}

TEST_F(FakeClusterTest, AWaitInVainCostsNoTime) {
  const BlockingSession holder = Open();
  const BlockingSession other = Open();
  const AcquireResult held = holder.Acquire("invoice");
  const BootClock::time_point before = BootClock::now();
  EXPECT_EQ(other.Acquire("invoice", {.wait = 5min}).status, AcquireStatus::kTimedOut);
  EXPECT_GE(BootClock::now() - before, 5min);
  EXPECT_LT(BootClock::now() - before, 5min + 1s);
  EXPECT_TRUE(held.lock.held());
}

TEST_F(FakeClusterTest, AHolderIsToldThatItsLockIsWanted) {
  const BlockingSession session = Open();
  const AcquireResult result = session.Acquire("invoice", {.wants_notice = true});
  EXPECT_FALSE(result.lock.is_wanted());
  cluster_.WantLock("invoice");
  EXPECT_TRUE(result.lock.is_wanted());
  EXPECT_TRUE(result.lock.held());
}

TEST_F(FakeClusterTest, ACachedLockIsKeptUntilSomebodyWantsIt) {
  CachedLock cached(Open(), "invoice");
  cached.lock();
  cached.unlock();
  EXPECT_TRUE(client_.GetLock("invoice")->held);
  cluster_.WantLock("invoice");
  EXPECT_FALSE(client_.GetLock("invoice")->held);
}

TEST_F(FakeClusterTest, SomebodyElseTakesALockAndGivesItBack) {
  const BlockingSession session = Open();
  const AcquireResult result = session.Acquire("invoice");
  const std::stop_token lost = result.lock.lost();
  cluster_.TakeLock("invoice");
  EXPECT_TRUE(lost.stop_requested());
  EXPECT_FALSE(result.lock.held());
  EXPECT_EQ(session.state(), SessionState::kLost);

  const BlockingSession next = Open();
  EXPECT_EQ(next.Acquire("invoice", {.wait = kTry}).status, AcquireStatus::kBusy);
  EXPECT_EQ(client_.GetLock("invoice")->owner_id, "somebody else");
  cluster_.GiveBack("invoice");
  const AcquireResult again = next.Acquire("invoice", {.wait = kTry});
  EXPECT_TRUE(again.granted()) << again.ToStatus();
  EXPECT_GT(again.lock.token(), result.lock.token());
}

TEST_F(FakeClusterTest, TakesALockFromAllWhoStandInLine) {
  const BlockingSession session = Open();
  const BlockingSession waiting = Open();
  const AcquireResult result = session.Acquire("invoice");
  std::future<AcquireResult> later = waiting.async().Acquire("invoice", {}, asio::use_future);
  cluster_.TakeLock("invoice");
  EXPECT_FALSE(later.get().lock.held());
  EXPECT_EQ(client_.GetLock("invoice")->owner_id, "somebody else");
}

TEST_F(FakeClusterTest, EndsOneSessionAndNoOther) {
  const BlockingSession session = Open();
  const BlockingSession other = Open();
  const AcquireResult lost = session.Acquire("a");
  const AcquireResult kept = other.Acquire("b");
  cluster_.EndSession(session.id());
  EXPECT_FALSE(lost.lock.held());
  EXPECT_TRUE(kept.lock.held());
  cluster_.Advance(1min);
  EXPECT_TRUE(kept.lock.held());
  EXPECT_EQ(other.Acquire("a", {.wait = kTry}).status, AcquireStatus::kGranted);
}

TEST_F(FakeClusterTest, AHolderKnowsOfItsLossBeforeTheNextOneHasTheLock) {
  BlockingClient next_client(cluster_.client_options());
  for (int i = 0; i < 20; ++i) {
    const BlockingSession session = Open();
    const AcquireResult held = session.Acquire("invoice");
    absl::StatusOr<BlockingSession> next = next_client.OpenSession();
    std::optional<bool> was_held;
    next->async().Acquire("invoice", {}, [&](const AcquireResult& result) {
      EXPECT_TRUE(result.granted());
      was_held = held.lock.held();
    });
    cluster_.EndSession(session.id());
    EXPECT_EQ(was_held, false);
  }
}

TEST_F(FakeClusterTest, ALockIsOnlyTakenFromALostHolderWhenItsTimeIsOver) {
  const BlockingSession session = Open({.ttl = 10s});
  const AcquireResult result = session.Acquire("invoice");
  const BootClock::time_point safe_until = result.lock.safe_until();
  cluster_.SetUnreachable(true);
  cluster_.TakeLock("invoice");
  EXPECT_GE(BootClock::now(), safe_until);
  EXPECT_FALSE(result.lock.held());
}

TEST_F(FakeClusterTest, AThreadWaitsUntilTheTestLetsTimePass) {
  const BlockingSession holder = Open();
  const BlockingSession other = Open();
  const AcquireResult held = holder.Acquire("invoice");
  std::promise<AcquireStatus> status;
  std::future<AcquireStatus> ended = status.get_future();
  std::thread program([&] { status.set_value(other.Acquire("invoice", {.wait = 5s}).status); });
  EXPECT_TRUE(
      cluster_.AdvanceUntil([&] { return ended.wait_for(0s) == std::future_status::ready; }));
  EXPECT_EQ(ended.get(), AcquireStatus::kTimedOut);
  program.join();
}

TEST_F(FakeClusterTest, TheWorkOfALeaderCostsNoTimeBetweenItsSteps) {
  const BlockingSession session = Open();
  const AcquireResult elected = session.Acquire("leader");
  const BootClock::time_point before = BootClock::now();
  int steps = 0;
  EXPECT_FALSE(RunWhileHeld(elected.lock, 10007ms, [&](const std::stop_token& /*lost*/) {
    if (++steps == 3) cluster_.TakeLock("leader");
    return true;
  }));
  EXPECT_EQ(steps, 3);
  EXPECT_EQ(BootClock::now() - before, 20014ms);  // when nothing else happens in the cluster
}

TEST_F(FakeClusterTest, AnotherThreadPausesUntilTheTestLetsTimePass) {
  const BlockingSession session = Open();
  const AcquireResult elected = session.Acquire("leader");
  std::atomic<int> steps = 0;
  std::thread program([&] {
    EXPECT_TRUE(RunWhileHeld(elected.lock, 1min,
                             [&](const std::stop_token& /*lost*/) { return ++steps < 3; }));
  });
  const BootClock::time_point before = BootClock::now();
  EXPECT_TRUE(cluster_.AdvanceUntil([&] { return steps == 3; }, 24h));
  EXPECT_GE(BootClock::now() - before, 2min);
  program.join();
}

TEST_F(FakeClusterTest, ACandidateWithoutAClusterPausesAtNoCost) {
  cluster_.SetUnreachable(true);
  std::stop_source stop;
  int retries = 0;
  const auto on_retry = [&](const absl::Status&) {
    if (++retries == 3) stop.request_stop();
  };
  LeaderElection election(client_, "leader", {.retry_pause = 10min, .on_retry = on_retry});
  const auto step = [](const DistributedLock&, const std::stop_token&) { return false; };
  const BootClock::time_point before = BootClock::now();
  EXPECT_TRUE(election.Run(0ms, step, stop.get_token()).ok());
  EXPECT_EQ(retries, 3);
  EXPECT_GE(BootClock::now() - before, 20min);
}

TEST_F(FakeClusterTest, ACachedLockWaitsForTheEndOfAJeopardy) {
  const BlockingSession session = Open({.ttl = 30s});
  CachedLock cached(session, "invoice");
  cached.lock();
  cached.unlock();
  cluster_.SetUnreachable(true);
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return session.state() == SessionState::kJeopardy; }));
  const BootClock::time_point before = BootClock::now();
  EXPECT_FALSE(cached.try_lock_for(2s));
  EXPECT_GE(BootClock::now() - before, 2s);
  EXPECT_LT(BootClock::now() - before, 3s);
  cluster_.SetUnreachable(false);
  cached.lock();
  EXPECT_TRUE(cached.held());
  EXPECT_EQ(session.state(), SessionState::kHealthy);
  cached.unlock();
}

TEST(FakeClusterOfThree, ServesAClientSoonAfterEachShortOutage) {
  testing::FakeCluster cluster(3);
  BlockingClient client(cluster.client_options());
  const absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok());
  const AcquireResult held = session->Acquire("invoice");
  for (auto outage = 500ms; outage <= 1'500ms; outage += 100ms) {
    cluster.SetUnreachable(true);
    cluster.Advance(outage);
    cluster.SetUnreachable(false);
    const BootClock::time_point before = BootClock::now();
    EXPECT_TRUE(session->Acquire("other").granted());
    EXPECT_LE(BootClock::now() - before, 1s) << outage.count();
    cluster.Advance(5s);
  }
  EXPECT_TRUE(held.lock.held());
}

TEST_F(FakeClusterTest, AWatchWaitsInVainAtNoCost) {
  const BlockingWatch watch = client_.Watch({.name = "invoice"});
  while (watch.Next(1ms).ok()) {  // skips the initial state
  }
  const BootClock::time_point before = BootClock::now();
  EXPECT_TRUE(absl::IsDeadlineExceeded(watch.Next(5min).status()));
  EXPECT_GE(BootClock::now() - before, 5min);
  EXPECT_LT(BootClock::now() - before, 6min);
}

// ---- Faults

TEST_F(FakeClusterTest, AnswersComeLate) {
  const BlockingSession session = Open();
  cluster_.DelayAnswers(400ms);
  const BootClock::time_point before = BootClock::now();
  const AcquireResult late = session.Acquire("invoice");
  EXPECT_TRUE(late.granted()) << late.ToStatus();
  EXPECT_EQ(BootClock::now() - before, 400ms);
  cluster_.Advance(1min);
  EXPECT_TRUE(late.lock.held());
}

TEST_F(FakeClusterTest, AnswersThatComeTooLateAreNone) {
  const BlockingSession session = Open({.ttl = 10s});
  const AcquireResult result = session.Acquire("invoice");
  cluster_.DelayAnswers(7s);
  cluster_.Advance(1min);
  EXPECT_FALSE(result.lock.held());
  cluster_.DelayAnswers(0s);
  EXPECT_EQ(Open().Acquire("invoice", {.wait = 5s}).status, AcquireStatus::kGranted);
}

TEST_F(FakeClusterTest, AHolderWithoutAClusterKnowsWhenItsTimeIsOver) {
  const BlockingSession session = Open({.ttl = 10s});
  const AcquireResult result = session.Acquire("invoice");
  cluster_.SetUnreachable(true);
  const BootClock::time_point end = result.lock.safe_until();
  cluster_.Advance(std::chrono::floor<std::chrono::milliseconds>(end - BootClock::now()) - 1ms);
  EXPECT_TRUE(result.lock.held());
  EXPECT_EQ(session.state(), SessionState::kJeopardy);
  cluster_.Advance(2ms);
  EXPECT_FALSE(result.lock.held());
  EXPECT_TRUE(result.lock.lost().stop_requested());
  EXPECT_FALSE(client_.OpenSession().ok());
  EXPECT_EQ(client_.GetLock("invoice").status().code(), absl::StatusCode::kUnavailable);

  cluster_.SetUnreachable(false);
  EXPECT_EQ(Open().Acquire("invoice", {.wait = 5s}).status, AcquireStatus::kGranted);
}

TEST_F(FakeClusterTest, AClientIsSoonBackAfterAShortFault) {
  const BlockingSession session = Open({.ttl = 10s});
  const AcquireResult result = session.Acquire("invoice");
  cluster_.SetUnreachable(true);
  cluster_.Advance(5s);
  cluster_.SetUnreachable(false);
  cluster_.Advance(1min);
  EXPECT_TRUE(result.lock.held());
  EXPECT_EQ(session.Release(DistributedLock()), ReleaseStatus::kNotHeld);
}

TEST_F(FakeClusterTest, ANodeThatStartsAgainKnowsItsLocks) {
  const BlockingSession session = Open();
  AcquireResult result = session.Acquire("invoice");
  cluster_.KillLeader();
  EXPECT_EQ(session.Acquire("other", {.wait = kTry}).status, AcquireStatus::kUnavailable);
  cluster_.RestartNodes();
  cluster_.Advance(10s);
  EXPECT_TRUE(result.lock.held());
  EXPECT_EQ(session.Release(std::move(result.lock)), ReleaseStatus::kReleased);
}

TEST(FakeClusterOfThree, AnotherNodeLeadsWhenTheLeaderHasDied) {
  FakeCluster cluster(3);
  BlockingClient client(cluster.client_options());
  absl::StatusOr<BlockingSession> session = client.OpenSession();
  ASSERT_TRUE(session.ok()) << session.status();
  AcquireResult result = session->Acquire("invoice");
  for (int i = 0; i < 3; ++i) {
    cluster.KillLeader();
    const AcquireResult other = session->Acquire("other", {.wait = 5s});
    EXPECT_TRUE(other.granted()) << other.ToStatus();
    EXPECT_TRUE(result.lock.held());
    cluster.RestartNodes();
    cluster.Advance(1s);
  }
  cluster.KillLeader();
  cluster.EndSession(session->id());
  EXPECT_FALSE(result.lock.held());
}

// ---- The asynchronous client

asio::awaitable<void> HoldUntilLost(Client& client, int* looks, bool* is_over) {
  SessionOptions options;
  absl::StatusOr<Session> session =
      co_await client.OpenSession(std::move(options), asio::use_awaitable);
  AcquireResult result = co_await session->Acquire("leader", {}, asio::use_awaitable);
  while (result.lock.held()) {
    ++*looks;
    (void)co_await session->Acquire("never free", {.wait = 1s}, asio::use_awaitable);
  }
  *is_over = true;
}

TEST(FakeClusterAsync, RunsAnIoContextWithoutAThread) {
  FakeCluster cluster;
  cluster.TakeLock("never free");
  asio::io_context context;
  cluster.Drive(context);
  Client client(context, cluster.client_options());
  int looks = 0;
  bool is_over = false;
  asio::co_spawn(context, HoldUntilLost(client, &looks, &is_over), asio::detached);
  cluster.Advance(10s);
  EXPECT_NEAR(looks, 10, 1);
  EXPECT_FALSE(is_over);
  cluster.TakeLock("leader");
  cluster.Advance(2s);
  EXPECT_TRUE(is_over);
}

// A coroutine must post before it calls the cluster; see fake_cluster.h.
asio::awaitable<void> LoseTheLock(Client& client, FakeCluster& cluster, bool* is_held) {
  SessionOptions options;
  absl::StatusOr<Session> session =
      co_await client.OpenSession(std::move(options), asio::use_awaitable);
  AcquireResult result = co_await session->Acquire("leader", {}, asio::use_awaitable);
  *is_held = result.lock.held();
  co_await asio::post(asio::use_awaitable);
  cluster.TakeLock("leader");
  *is_held = result.lock.held();
}

TEST(FakeClusterAsync, ACoroutineIsTheTestItself) {
  FakeCluster cluster;
  asio::io_context context;
  cluster.Drive(context);
  Client client(context, cluster.client_options());
  bool is_held = true;
  asio::co_spawn(context, LoseTheLock(client, cluster, &is_held), asio::detached);
  cluster.Advance(1s);
  EXPECT_FALSE(is_held);
}

TEST(FakeClusterAsync, TheClientContinuesWhileItsHandlerLetsTimePass) {
  FakeCluster cluster;
  asio::io_context context;
  cluster.Drive(context);
  Client client(context, cluster.client_options());
  SessionState state = SessionState::kOpening;
  client.OpenSession({}, [&](const absl::StatusOr<Session>& session) {
    cluster.Advance(1min);
    state = session->state();
  });
  cluster.Advance(1s);
  EXPECT_EQ(state, SessionState::kHealthy);
}

TEST(FakeClusterAsync, WaitsForTheThreadThatRunsTheIoContext) {
  FakeCluster cluster;
  cluster.TakeLock("never free");
  asio::io_context context;
  auto work = asio::make_work_guard(context);
  std::thread thread([&] { context.run(); });
  {
    Client client(context, cluster.client_options());
    int looks = 0;
    bool is_over = false;
    asio::co_spawn(context, HoldUntilLost(client, &looks, &is_over), asio::detached);
    cluster.Advance(10s);
    EXPECT_NEAR(looks, 10, 1);
    cluster.TakeLock("leader");
    cluster.Advance(2s);
    EXPECT_TRUE(is_over);
  }
  work.reset();
  context.stop();
  thread.join();
}

// A slow handler occupies the client, with no ready handler in the io_context.
TEST(FakeClusterAndThreads, TimeStandsStillWhileAnotherThreadOccupiesAClient) {
  FakeCluster cluster;
  asio::io_context context;
  cluster.Drive(context);
  Client client(context, cluster.client_options());
  std::future<absl::StatusOr<Session>> opened = client.OpenSession({}, asio::use_future);
  cluster.Advance(1s);
  const Session session = *opened.get();

  AcquireResult result;
  std::atomic<bool> is_occupied{false};
  std::promise<void> advanced;
  const std::future<void> has_advanced = advanced.get_future();
  session.Acquire("invoice", {}, [&](AcquireResult acquired) {
    result = std::move(acquired);
    is_occupied = true;
    is_occupied.notify_all();
    EXPECT_EQ(has_advanced.wait_for(300ms), std::future_status::timeout);
  });
  const std::jthread thread([&] {
    while (!is_occupied) context.run_one();
  });
  is_occupied.wait(false);
  cluster.Advance(1min);
  advanced.set_value();
  EXPECT_TRUE(result.lock.held());
}

}  // namespace
}  // namespace lockd
