// Tests Client as an Asio object: its executors, its completion tokens and Close.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio.hpp>
#include <boost/version.hpp>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <lockd/async_election.h>
#include <lockd/timer.h>
#include "tests/client/blocking_fixture.h"
#include "tests/client/captured_stderr.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using ::testing::ElementsAre;

enum class Host : uint8_t { kContext, kStrand, kPool, kPoolStrand, kBlocking };

class AsioClient : public BlockingFixture, public ::testing::WithParamInterface<Host> {
 protected:
  AsioClient() {
    cluster_.Drive(context_);
    const ClientOptions options = cluster_.client_options();
    if (GetParam() == Host::kPool || GetParam() == Host::kPoolStrand) pool_.emplace(3);
    if (GetParam() == Host::kContext) own_.emplace(context_.get_executor(), options);
    if (GetParam() == Host::kStrand) own_.emplace(asio::make_strand(context_), options);
    if (GetParam() == Host::kPool) own_.emplace(*pool_, options);
    if (GetParam() == Host::kPoolStrand) own_.emplace(asio::make_strand(*pool_), options);
  }

  Client& client() { return own_ ? *own_ : client_->async(); }
  template <typename T>
  std::future<T> Spawn(asio::awaitable<T> coroutine) {
    const asio::any_io_executor strand = asio::make_strand(client().get_executor());
    return asio::co_spawn(strand, std::move(coroutine), asio::use_future);
  }
  template <typename T>
  bool IsReady(const std::future<T>& future) {
    cluster_.Advance({});
    return future.wait_for(0s) == std::future_status::ready;
  }
  template <typename T>
  T Finish(std::future<T> future) {
    return Get(future, 10ms);
  }
  AcquireResult Hold(const std::string& name) {
    return Finish(client().Acquire(name, asio::use_future));
  }
  void ExpectNoWorkLeft() {
    cluster_.Advance({});
    context_.poll();
    EXPECT_TRUE(context_.stopped());
    if (pool_) pool_->join();
  }

  asio::io_context context_;
  std::optional<asio::thread_pool> pool_;
  std::optional<Client> own_;
};

std::string NameOfHost(const ::testing::TestParamInfo<Host>& info) {
  return std::vector{"Context", "Strand", "Pool", "PoolStrand", "Blocking"}.at(info.index);
}
INSTANTIATE_TEST_SUITE_P(On, AsioClient,
                         ::testing::Values(Host::kContext, Host::kStrand, Host::kPool,
                                           Host::kPoolStrand, Host::kBlocking),
                         NameOfHost);

template <typename Acquirer>
asio::awaitable<void> AcquireInAllForms(Acquirer& from) {
  const std::vector<std::string> two{"e", "f"};
  const LockRequest request = LockRequest::For("g");
  auto listed = from.Acquire({"h", "i"});
  std::vector<AcquireResult> all(7);
  all[0] = co_await from.Acquire("a");
  all[1] = co_await from.Acquire("b", {});
  all[2] = co_await from.Acquire("c", 1.5s);
  all[3] = co_await from.Acquire(std::string_view("d"), asio::use_awaitable);
  all[4] = co_await from.Acquire(two, {.wait = 1s});
  all[5] = co_await from.Acquire(request);
  all[6] = co_await std::move(listed);
  std::string held;
  for (const AcquireResult& result : all) {
    for (const std::string& name : result.lock.names()) held += name;
  }
  EXPECT_EQ(held, "abcdefghi");
  const AcquireResult late = co_await from.Acquire("a", 20ms);
  EXPECT_EQ(late.status, AcquireStatus::kTimedOut);
}

asio::awaitable<void> CallWithoutTokens(Client& client) {
  co_await AcquireInAllForms(client);
  const absl::StatusOr<Session> session = co_await client.OpenSession();
  co_await AcquireInAllForms(*session);

  AcquireResult result = co_await client.Acquire("lead");
  const SetValueStatus set = co_await result.lock.SetValue("me");
  EXPECT_EQ(set, SetValueStatus::kDone);
  auto leader = co_await client.Leader("lead");
  EXPECT_EQ(leader.value().value().value, "me");
  const ConvertResult converted = co_await result.lock.Convert(LockMode::kShared);
  EXPECT_TRUE(converted);
  leader = co_await client.Leader("lead");
  EXPECT_FALSE(leader.value().has_value());

  const Watch watch = client.Watch({.name = "lead"});
  auto event = co_await watch.Next();
  EXPECT_TRUE(event.ok());
  event = co_await watch.Next(1s);
  EXPECT_TRUE(absl::IsDeadlineExceeded(event.status()));
  const auto unlocked = co_await client.Unlock("free");
  EXPECT_TRUE(unlocked.ok());
  EXPECT_EQ(result.lock.Release(), ReleaseStatus::kReleased);
  const absl::Status empty = co_await result.lock.WaitForLoss();
  EXPECT_TRUE(absl::IsFailedPrecondition(empty));
}

TEST_P(AsioClient, CallsNeedNoToken) {
  Finish(Spawn(CallWithoutTokens(client())));
}

TEST_P(AsioClient, ACallWithoutATokenIsDeferred) {
  const auto open = client().OpenSession({});
  auto call = client().Acquire("a");
  EXPECT_TRUE(IsUnused("a"));
  EXPECT_TRUE(Finish(std::move(call)(asio::use_future)).granted());
}

TEST_P(AsioClient, CancellationEndsTheWaitForAReleaseButNotTheRelease) {
  AcquireResult result = Hold("a");
  cluster_.SetUnreachable(true);
  asio::cancellation_signal signal;
  auto released =
      result.lock.Release(asio::bind_cancellation_slot(signal.slot(), asio::use_future));
  cluster_.Advance(100ms);
  EXPECT_FALSE(IsReady(released));
  signal.emit(asio::cancellation_type::terminal);
  EXPECT_EQ(Finish(std::move(released)), ReleaseStatus::kUnavailable);
  cluster_.SetUnreachable(false);
  cluster_.Advance(1s);
  EXPECT_TRUE(IsUnused("a"));
}

TEST_P(AsioClient, ABusyTryNamesThePossibleCauses) {
  const AcquireResult held = Hold("a");
  const AcquireResult tried = Finish(client().Acquire("a", {.wait = kTry}, asio::use_future));
  EXPECT_THAT(std::string(tried.ToStatus().message()), ::testing::HasSubstr("held or delayed"));
}

TEST_P(AsioClient, KeepsALockUntilAnOutage) {
  const AcquireResult result = Hold("a");
  auto loss = result.lock.WaitForLoss(asio::use_future);
  cluster_.Advance(30s);
  EXPECT_TRUE(result.lock.held());
  cluster_.SetUnreachable(true);
  cluster_.Advance(10s);
  EXPECT_TRUE(IsReady(loss));
}

asio::awaitable<void> Tick(std::atomic<int>& ticks, int count) {
  Timer timer(co_await asio::this_coro::executor);
  while (ticks < count) {
    timer.expires_after(7s);
    co_await timer.async_wait(asio::use_awaitable);
    ++ticks;
  }
}

TEST_P(AsioClient, ATimerRunsInSimulatedTime) {
  std::atomic<int> ticks = 0;
  auto ticking = Spawn(Tick(ticks, 10));
  cluster_.Advance(70s - 1ms);
  EXPECT_EQ(ticks, 9);
  cluster_.Advance(1ms);
  EXPECT_TRUE(IsReady(ticking));
}

TEST_P(AsioClient, CloseCancelsPendingAndLaterCalls) {
  const AcquireResult blocker = rival_.Acquire("a");
  const Watch watch = client().Watch({.prefix = "none/", .after_index = 1});
  const Watch idle = client().Watch({.prefix = "none/", .after_index = 1});
  EXPECT_FALSE(Finish(idle.Next(10ms, asio::use_future)).ok());
  auto wait = client().Acquire("a", asio::use_future);
  auto in_session =
      Finish(client().OpenSession({}, asio::use_future))->Acquire("a", asio::use_future);
  auto next = watch.Next(asio::use_future);
  Await([&] { return CountWaiters("a") == 2; });

  EXPECT_TRUE(Finish(client().Close(asio::use_future)).ok());
  EXPECT_EQ(Get(wait).status, AcquireStatus::kCancelled);
  EXPECT_EQ(Get(in_session).status, AcquireStatus::kCancelled);
  EXPECT_TRUE(absl::IsCancelled(Get(next).status()));
  EXPECT_EQ(Hold("b").status, AcquireStatus::kCancelled);
  EXPECT_TRUE(absl::IsCancelled(Finish(client().Leader("a", asio::use_future)).status()));
  EXPECT_TRUE(Finish(client().Close(asio::use_future)).ok());
  EXPECT_EQ(observer_.ListSessions()->size(), 1U);
  ExpectNoWorkLeft();
}

TEST_P(AsioClient, CloseWaitsForTheHolds) {
  const CapturedStderr errors;
  AcquireResult result = Hold("a");
  auto loss = result.lock.WaitForLoss(asio::use_future);
  auto close = client().Close(asio::use_future);
  cluster_.Advance(25s);
  EXPECT_TRUE(absl::IsCancelled(Get(loss)));
  EXPECT_TRUE(result.lock.held());
  EXPECT_FALSE(IsReady(close));
  EXPECT_EQ(errors.Count("Close is still waiting"), 1U);
  result.lock.Reset();
  EXPECT_TRUE(Get(close).ok());
  EXPECT_EQ(observer_.ListSessions()->size(), 1U);
  ExpectNoWorkLeft();
}

TEST_P(AsioClient, CloseEndsInAnOutage) {
  const CapturedStderr errors;
  AcquireResult result = Hold("a");
  cluster_.SetUnreachable(true);
  auto wait = client().Acquire("b", asio::use_future);
  auto open = client().OpenSession(asio::use_future);
  result.lock.Reset();
  auto close = client().Close(asio::use_future);
  EXPECT_EQ(Get(wait).status, AcquireStatus::kCancelled);
  EXPECT_TRUE(absl::IsCancelled(Get(open).status()));
  EXPECT_TRUE(absl::IsDeadlineExceeded(Get(close, 1s)));
  ExpectNoWorkLeft();
  EXPECT_EQ(errors.Count("a release is not confirmed"), 1U);
}

TEST_P(AsioClient, CloseDoesNotWaitForANodeThatHasNeverAnswered) {
  cluster_.DelayAnswers(1min);
  EXPECT_FALSE(IsReady(client().Acquire("a", asio::use_future)));
  EXPECT_TRUE(IsReady(client().Close(asio::use_future)));
}

TEST_P(AsioClient, CloseEndsALeaderAndACandidate) {
  std::atomic<int> ticks = 0;
  const auto lead = [&ticks](const DistributedLock&) { return Tick(ticks, 1'000); };
  auto first = Spawn(RunElection(client(), "a", {}, lead));
  auto second = Spawn(RunElection(client(), "a", {}, lead));
  cluster_.Advance(8s);
  EXPECT_EQ(ticks, 1);
  EXPECT_TRUE(Finish(client().Close(asio::use_future)).ok());
  EXPECT_TRUE(IsUnused("a"));
  EXPECT_TRUE(Get(first).ok());
  EXPECT_TRUE(Get(second).ok());
  ExpectNoWorkLeft();
}

using ClientForms = BlockingFixture;

#if BOOST_VERSION >= 108600
asio::awaitable<void> CancelAfterTimeouts(Client& client) {
  const AcquireResult held = co_await client.Acquire("b", asio::cancel_after(1h));
  const AcquireResult late = co_await client.Acquire("a", {}, asio::cancel_after(10ms));
  EXPECT_EQ(late.status, AcquireStatus::kCancelled);
  const absl::Status loss =
      co_await held.lock.WaitForLoss(asio::cancel_after(10ms, asio::use_awaitable));
  EXPECT_TRUE(absl::IsCancelled(loss));
  const auto session = co_await client.OpenSession(asio::cancel_after(1h));
  const AcquireResult in_session = co_await session->Acquire("a", 1h, asio::cancel_after(10ms));
  EXPECT_EQ(in_session.status, AcquireStatus::kCancelled);
  const Watch watch = client.Watch({.prefix = "none/", .after_index = 1});
  const auto event = co_await watch.Next(asio::cancel_after(10ms));
  EXPECT_TRUE(absl::IsCancelled(event.status()));
  const absl::Status closed = co_await client.Close(asio::cancel_after(10ms));
  EXPECT_TRUE(absl::IsCancelled(closed));
}

TEST_P(AsioClient, CancelAfterEndsEachWait) {
  const AcquireResult blocker = rival_.Acquire("a");
  auto done = Spawn(CancelAfterTimeouts(client()));
  Get(done);
  EXPECT_TRUE(IsUnused("b"));
  EXPECT_EQ(CountWaiters("a"), 0U);
}

TEST_F(ClientForms, CancelAfterOutlivesABlockingClient) {
  asio::io_context context;
  absl::Status ended;
  const auto done = [&](const absl::StatusOr<LockRecord>& lock) { ended = lock.status(); };
  cluster_.SetUnreachable(true);
  client_->async().GetLock("a", {}, asio::cancel_after(1h, asio::bind_executor(context, done)));
  client_.reset();
  context.run();
  EXPECT_FALSE(ended.ok());
}
#endif

TEST_F(ClientForms, HandlersAndStopCallbacksRunOnTheGivenStrand) {
  asio::thread_pool pool(2);
  const auto strand = asio::make_strand(pool);
  Client client(strand, cluster_.client_options());
  EXPECT_TRUE(client.get_executor() == Client::executor_type(strand));
  std::promise<AcquireResult> granted;
  client.Acquire("a", [&](AcquireResult result) {
    EXPECT_TRUE(strand.running_in_this_thread());
    granted.set_value(std::move(result));
  });
  const AcquireResult result = granted.get_future().get();
  std::atomic<bool> is_on_strand = false;
  const std::stop_callback on_loss(result.lock.lost(),
                                   [&] { is_on_strand = strand.running_in_this_thread(); });
  cluster_.TakeLock("a");
  EXPECT_TRUE(is_on_strand);
  pool.join();
}

TEST_F(ClientForms, TheEndOfAPoolDestroysPendingHandlers) {
  const AcquireResult blocker = rival_.Acquire("a");
  const auto captured = std::make_shared<int>();
  {
    asio::thread_pool pool(2);
    Client client(pool, cluster_.client_options());
    client.Acquire("a", [captured](const AcquireResult&) { ADD_FAILURE(); });
    Await([&] { return CountWaiters("a") == 1; });
  }
  EXPECT_EQ(captured.use_count(), 1);
}

TEST_F(ClientForms, CloseEndsABlockingElection) {
  std::future<absl::Status> close;
  int steps = 0;
  const auto step = [&](auto&&...) {
    close = client_->async().Close(asio::use_future);
    return ++steps == 1;
  };
  EXPECT_TRUE(LeaderElection(*client_, "a").Run(1s, step).ok());
  EXPECT_EQ(steps, 1);
  EXPECT_TRUE(Get(close).ok());
}

TEST(DrivenContext, MayOutliveTheFakeCluster) {
  asio::io_context context;
  lockd::testing::FakeCluster cluster;
  cluster.Drive(context);
  auto result = Client(context, cluster.client_options()).Acquire("a", asio::use_future);
  cluster.Advance(500ms);
  EXPECT_TRUE(result.get().granted());
}

TEST_F(ClientForms, ABlockingClientTakesWhatASessionTakes) {
  const AcquireResult both = client_->Acquire({"a", "b"});
  EXPECT_THAT(both.lock.names(), ElementsAre("a", "b"));
  EXPECT_EQ(client_->Acquire("a", 1.5s).status, AcquireStatus::kTimedOut);
  EXPECT_EQ(client_->Acquire({"c", "b"}, kTry).status, AcquireStatus::kBusy);
  EXPECT_EQ(client_->Acquire(std::filesystem::path("a"), kTry).status, AcquireStatus::kBusy);
  EXPECT_TRUE(client_->Acquire(std::vector<std::string>{"c", "d"}, {}).granted());
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(client_->Acquire("a", stop.get_token()).status, AcquireStatus::kCancelled);
  EXPECT_EQ(client_->Acquire("a", 5s, stop.get_token()).status, AcquireStatus::kCancelled);
}

}  // namespace
}  // namespace lockd
