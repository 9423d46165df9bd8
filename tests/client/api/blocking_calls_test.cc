// Tests of the blocking calls: their argument forms, stop tokens, extreme durations, and handles
// that are empty or outlive their client.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <boost/asio/use_future.hpp>
#include <future>
#include <limits>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>
#include <lockd/run_while_held.h>
#include "tests/client/blocking_fixture.h"

// A program that prints all enums as numbers.
namespace prints_numbers {
template <typename Enum, std::enable_if_t<std::is_enum_v<Enum>, int> = 0>
std::ostream& operator<<(std::ostream& out, Enum value) {
  return out << static_cast<int>(value);
}

TEST(Printing, AProgramsOperatorForAllEnumsIsPreferred) {
  std::ostringstream text;
  static_cast<std::ostream&>(text) << lockd::AcquireStatus::kBusy;
  EXPECT_EQ(text.str(), "1");
}
}  // namespace prints_numbers

namespace lockd {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

class BlockingCalls : public BlockingFixture {
 protected:
  // Runs `call` in a thread, requests a stop once `is_waiting` is true, and returns the result.
  template <typename Call>
  auto Stopped(const Call& call, const std::function<bool()>& is_waiting) {
    std::stop_source stop;
    auto result = std::async(std::launch::async, call, stop.get_token());
    Await(is_waiting);
    stop.request_stop();
    return Get(result);
  }
  // The same for a call that cannot complete, and that the cluster does not see.
  template <typename Call>
  auto Stopped(const Call& call) {
    return Stopped(call, [checks = 0]() mutable { return ++checks > 10; });
  }

  BlockingSession session_ = *client_->OpenSession();
};

// ---- Argument forms

TEST_F(BlockingCalls, AListLocksEveryName) {
  const char first[] = "a";
  const char second[] = "b";
  const std::string text = "a";
  const std::vector<std::string> names = {"b", "a"};
  EXPECT_THAT(session_.Acquire({"a", "b"}).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire({first, second}).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire({text, "b"}, 1s).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire({"a", "b"}, std::stop_token()).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire(names).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire({"ab", "b"}).lock.names(), ElementsAre("ab", "b"));
  EXPECT_THAT(session_.Acquire({"a", "b", "c"}).lock.names(), ElementsAre("a", "b", "c"));
  auto later = session_.async().Acquire({"a", "b"}, {}, boost::asio::use_future);
  EXPECT_THAT(later.get().lock.names(), ElementsAre("a", "b"));
  later = session_.async().Acquire({"a", "b"}, 1.5s, boost::asio::use_future);
  EXPECT_THAT(later.get().lock.names(), ElementsAre("a", "b"));
}

// Two pointers could be two names, or the ends of one.
template <typename Caller, typename Name, typename... Rest>
constexpr bool kTakesTwo = requires(Caller& caller, Name& first, Name& second, Rest... rest) {
  caller.Acquire({first, second}, rest...);
};
template <typename Caller, typename Last>
constexpr bool kTakesTwoNamesButNoPointers =
    kTakesTwo<Caller, const char[2]>&& kTakesTwo<Caller, std::string, AcquireOptions, Last> &&
    !kTakesTwo<Caller, const char*> && !kTakesTwo<Caller, char*, AcquireOptions> &&
    !kTakesTwo<Caller, const char*, AcquireOptions, Last> &&
    !kTakesTwo<Caller, const char*, Last> && !kTakesTwo<Caller, const char*, std::chrono::seconds>;
static_assert(kTakesTwoNamesButNoPointers<BlockingSession, std::stop_token>);
static_assert(kTakesTwoNamesButNoPointers<BlockingClient, std::stop_token>);
static_assert(kTakesTwoNamesButNoPointers<Session, boost::asio::use_future_t<>>);
static_assert(kTakesTwoNamesButNoPointers<Client, boost::asio::use_future_t<>>);

// A linker stores "table" as the tail of "old_table".
TEST_F(BlockingCalls, NamesThatOverlapInMemoryRemainTwoNames) {
  const char* const from = "old_table";
  const char* const to = from + 4;
  const auto names_of = [](MultiLock&& mutex) {
    const std::unique_lock guard(mutex);
    return mutex.distributed_lock().names();
  };
  const auto both = ElementsAre("old_table", "table");
  EXPECT_THAT(names_of(MultiLock(session_, {{from}, {to}})), both);
  EXPECT_THAT(names_of(MultiLock(session_, {from, to})), both);
  EXPECT_THAT(session_.Acquire(LockRequest::For({from, to})).lock.names(), both);
  EXPECT_THAT(session_.Acquire({"old_table", "table"}).lock.names(), both);
  EXPECT_THAT(session_.Acquire(std::string(from, to)).lock.names(), ElementsAre("old_"));
}

TEST_F(BlockingCalls, OtherArgumentsOfAStringAreOneName) {
  const std::string_view text = "abc";
  const std::string copy(text);
  EXPECT_THAT(session_.Acquire({copy.begin(), copy.begin() + 2}).lock.names(), ElementsAre("ab"));
  EXPECT_THAT(session_.Acquire({text.data(), 2}).lock.names(), ElementsAre("ab"));
  EXPECT_THAT(session_.Acquire({"a"}, {}).lock.names(), ElementsAre("a"));
  EXPECT_THAT(session_.Acquire("a", {5s}).lock.names(), ElementsAre("a"));
  EXPECT_THAT(session_.Acquire({{{"a"}, {"b"}}}).lock.names(), ElementsAre("a", "b"));
  EXPECT_THAT(session_.Acquire({.claims = {{"a"}}}).lock.names(), ElementsAre("a"));
  const LockRequest misplaced{.claims = {{"a"}}, .options = {.mode = LockMode::kShared}};
  EXPECT_EQ(session_.Acquire(misplaced).lock.mode(), LockMode::kExclusive);
}

TEST_F(BlockingCalls, TheModeAndThePermitsApplyToEveryNameOfAList) {
  const auto mode_of = [&](const char* name) {
    return observer_.GetLock(name)->holders.at(0).mode;
  };
  const AcquireResult shared = session_.Acquire({"a", "b"}, {.mode = LockMode::kShared});
  const AcquireResult permit = session_.Acquire(LockRequest::For("c", {.permits = 1, .of = 2}));
  const AcquireResult mixed =
      session_.Acquire(LockRequest::For({{"d", LockMode::kUpdate}, {"e"}}, 5s));
  EXPECT_EQ(mode_of("a"), LockMode::kShared);
  EXPECT_EQ(mode_of("b"), LockMode::kShared);
  EXPECT_EQ(mode_of("c"), LockMode::kPermits);
  EXPECT_EQ(mode_of("d"), LockMode::kUpdate);
  EXPECT_EQ(mode_of("e"), LockMode::kExclusive);
}

TEST_F(BlockingCalls, TakeStringViewsAndAnyDuration) {
  AcquireResult result = session_.Acquire(std::string_view("ab").substr(0, 1), 5s);
  ASSERT_TRUE(result);
  EXPECT_TRUE(client_->GetLock("a")->held);
  const BootClock::time_point start = BootClock::now();
  const AcquireResult late = session_.Acquire("a", 1.5s);
  EXPECT_FALSE(late);
  EXPECT_GE(BootClock::now() - start, 1500ms);
  EXPECT_EQ(session_.Acquire("a", start - BootClock::now()).status, AcquireStatus::kBusy);

  std::ostringstream text;
  text << late.status << ", " << result.lock.mode() << ", " << result.lock.Release() << ", "
       << result.lock.Release();
  EXPECT_EQ(text.str(), "timed out, exclusive, released, not held");
  EXPECT_TRUE(IsUnused("a"));
}

// ---- Stop tokens

TEST_F(BlockingCalls, AStopEndsTheWaitForALockAndLeavesNothingQueued) {
  AcquireResult held = rival_.Acquire("a");
  const auto is_queued = [&] { return CountWaiters("a") == 1; };
  const auto one = [&](const std::stop_token& stop) { return session_.Acquire("a", stop).status; };
  const auto two = [&](const std::stop_token& stop) {
    return session_.Acquire({"a", "b"}, 1h, stop).status;
  };
  EXPECT_EQ(Stopped(one, is_queued), AcquireStatus::kCancelled);
  EXPECT_EQ(Stopped(two, is_queued), AcquireStatus::kCancelled);
  held.lock.Release();
  EXPECT_TRUE(IsUnused("a"));
  EXPECT_TRUE(IsUnused("b"));
}

TEST_F(BlockingCalls, AGrantThatCrossesAStopIsReleased) {
  AcquireResult held = rival_.Acquire("a");
  std::stop_source stop;
  auto waiter = std::async(std::launch::async,
                           [&] { return session_.Acquire("a", stop.get_token()).status; });
  Await([&] { return CountWaiters("a") == 1; });
  cluster_.DelayAnswers(100ms);
  held.lock.Reset();
  cluster_.Advance(1ms);
  stop.request_stop();
  EXPECT_EQ(Get(waiter), AcquireStatus::kCancelled);
  cluster_.Advance(1s);
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(BlockingCalls, TheLockExplainsWhyItsLatestValueWasRefused) {
  const AcquireResult held = session_.Acquire("a");
  EXPECT_EQ(session_.SetValue(held.lock, std::string(5'000, 'x')), SetValueStatus::kLimit);
  EXPECT_EQ(held.lock.value_error(), "the value has 5000 bytes; allowed: 4096");
  EXPECT_EQ(session_.SetValue(held.lock, "v"), SetValueStatus::kDone);
  EXPECT_EQ(held.lock.value_error(), "");
}

TEST_F(BlockingCalls, AStopEndsAConversion) {
  const AcquireResult mine = session_.Acquire("a", {.mode = LockMode::kShared});
  const AcquireResult other = rival_.Acquire("a", {.mode = LockMode::kShared});
  const auto convert = [&](const std::stop_token& stop) {
    return session_.ConvertOrStop(mine.lock, LockMode::kExclusive, {}, stop).status;
  };
  EXPECT_EQ(Stopped(convert, [&] { return CountWaiters("a") == 1; }), ConvertStatus::kCancelled);
  EXPECT_EQ(mine.lock.mode(), LockMode::kShared);
  EXPECT_EQ(CountWaiters("a"), 0u);
}

TEST_F(BlockingCalls, AStopEndsEveryOtherCallWhileTheClusterIsSilent) {
  using Stop = const std::stop_token&;
  AcquireResult held = session_.Acquire("a");
  const BlockingWatch watch = client_->Watch({.name = "a"});
  const LeaderElection election(*client_, "a");
  cluster_.SetUnreachable(true);
  const std::vector<std::function<absl::Status(Stop)>> calls = {
      [&](Stop stop) { return client_->OpenSessionOrStop({}, stop).status(); },
      [&](Stop stop) { return client_->GetLockOrStop("a", {}, stop).status(); },
      [&](Stop stop) { return client_->ListLocksOrStop("", {}, stop).status(); },
      [&](Stop stop) { return client_->ListSessionsOrStop({}, stop).status(); },
      [&](Stop stop) {
        return client_->GetStatusOrStop(client_->endpoints()[0], {}, stop).status();
      },
      [&](Stop stop) { return client_->UnlockOrStop("b", {}, stop).status(); },
      [&](Stop stop) { return client_->EndSessionOrStop(SessionId(999), {}, stop).status(); },
      [&](Stop stop) { return watch.NextOrStop(stop).status(); },
      [&](Stop stop) { return election.LeaderOrStop({}, stop).status(); },
  };
  for (size_t i = 0; i < calls.size(); ++i) EXPECT_TRUE(absl::IsCancelled(Stopped(calls[i]))) << i;

  const auto job = [](const DistributedLock&) { return true; };
  EXPECT_EQ(
      Stopped([&](Stop stop) { return RunOnceOrStop(*client_, "job", 1h, job, {}, stop).status; }),
      RunOnceStatus::kUnavailable);
  EXPECT_EQ(Stopped([&](Stop stop) { return session_.SetValueOrStop(held.lock, "v", stop); }),
            SetValueStatus::kCancelled);
  EXPECT_EQ(Stopped([&](Stop stop) { return session_.ReleaseOrStop(std::move(held.lock), stop); }),
            ReleaseStatus::kUnavailable);
  EXPECT_TRUE(absl::IsCancelled(Stopped([&](Stop stop) { return session_.CloseOrStop(stop); })));
  cluster_.SetUnreachable(false);
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(BlockingCalls, AnEarlierStopTakesNoLock) {
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(session_.Acquire("a", {.at_least = 1h}, stop.get_token()).status,
            AcquireStatus::kCancelled);
  EXPECT_TRUE(IsUnused("a"));
}

// ---- Extreme durations

TEST(TimeToWait, Saturates) {
  using Unsigned = std::chrono::duration<uint64_t, std::nano>;
  using Seconds = std::chrono::duration<double>;
  EXPECT_EQ(TimeToWait(1ns), 1ms);
  EXPECT_EQ(TimeToWait(1.5s), 1500ms);
  EXPECT_EQ(TimeToWait(std::chrono::hours::min()), kTry);
  EXPECT_EQ(TimeToWait(Seconds(std::numeric_limits<double>::quiet_NaN())), kTry);
  EXPECT_EQ(TimeToWait(Seconds(std::numeric_limits<double>::infinity())), kWaitWithoutLimit);
  EXPECT_EQ(TimeToWait(Unsigned::max()), kWaitWithoutLimit);
  EXPECT_EQ(TimeToWait(std::chrono::system_clock::time_point::min()), kTry);
  EXPECT_EQ(TimeToWait(std::chrono::system_clock::time_point::max()), kWaitWithoutLimit);
  EXPECT_EQ(TimeToWait(std::chrono::time_point<BootClock, Unsigned>()), kTry);
}

TEST_F(BlockingCalls, APauseWithoutLimitLastsUntilTheLoss) {
  const auto count_steps = [&](auto pause) {
    int steps = 0;
    const AcquireResult held = session_.Acquire("a", {.max_hold = 10s});
    EXPECT_FALSE(RunWhileHeld(held.lock, pause, [&](const auto&) { return ++steps < 10; }));
    return steps;
  };
  EXPECT_EQ(count_steps(kWaitWithoutLimit), 1);
  EXPECT_EQ(count_steps(TimeToWait(std::chrono::seconds::max())), 1);
}

TEST_F(BlockingCalls, ALeaderWithoutALimitOnItsPauseTakesOneStep) {
  LeaderElection election(*client_, "a");
  std::atomic<int> steps{0};
  const auto step = [&](const DistributedLock&, const std::stop_token&) { return ++steps < 10; };
  const auto run = [&](const std::stop_token& stop) {
    return election.Run(kWaitWithoutLimit, step, stop);
  };
  const auto has_paused = [&] {
    if (steps == 0) return false;
    cluster_.Advance(10s);
    return true;
  };
  EXPECT_TRUE(Stopped(run, has_paused).ok());
  EXPECT_EQ(steps, 1);
}

TEST_F(BlockingCalls, TheLargestTimeoutsDoNotExpire) {
  for (const std::chrono::milliseconds huge : {kWaitWithoutLimit, kWaitWithoutLimit - 1ms}) {
    ClientOptions options = cluster_.client_options();
    options.connect_timeout = options.backoff_min = options.backoff_max = huge;
    BlockingClient client(options);
    cluster_.DelayAnswers(10ms);
    EXPECT_TRUE(client.GetLock("a", {.timeout = huge}).ok());
    EXPECT_TRUE(client.Unlock("a", {.timeout = huge}).ok());
    EXPECT_TRUE(absl::IsInvalidArgument(client.OpenSession({.ttl = huge}).status()));
    const BlockingSession session = client.OpenSession({.operation_timeout = huge}).value();
    const BlockingWatch watch = client.Watch({.name = "a", .timeout = huge});
    EXPECT_TRUE(watch.Next(TimeToWait(std::chrono::hours::max())).ok());
    AcquireResult held = session.Acquire("a", {.wait = huge, .max_hold = huge});
    EXPECT_TRUE(held.lock.held()) << held.ToStatus();
    EXPECT_TRUE(watch.Next(huge).ok());
    EXPECT_TRUE(absl::IsDeadlineExceeded(watch.Next(std::chrono::milliseconds::min()).status()));
    held.lock.Reset();
    EXPECT_TRUE(session.Close().ok());
    const BootClock::time_point end = BootClock::now() + 1s;
    EXPECT_TRUE(cluster_.AdvanceUntil([&] { return BootClock::now() > end; }, huge));
  }
}

// ---- Clusters

TEST_F(BlockingCalls, ASessionOpensOnlyInTheRequestedCluster) {
  const ClusterId cluster = client_->GetStatus(client_->endpoints()[0])->cluster_id;
  ASSERT_TRUE(session_.Close().ok());
  EXPECT_EQ(session_.cluster_id(), cluster);
  EXPECT_TRUE(client_->OpenSession({.cluster_id = cluster}).ok());
  const ClusterId other(cluster.value() + 1);
  const absl::Status status = client_->OpenSession({.cluster_id = other}).status();
  EXPECT_EQ(status, absl::UnavailableError(status.message())) << "it must have no payload";
  EXPECT_NE(status.message().find("another cluster"), absl::string_view::npos) << status;
}

// ---- Handles without a client

TEST_F(BlockingCalls, ALockOfADestroyedClientIsLostForEveryCall) {
  using boost::asio::use_future;
  AcquireResult first = session_.Acquire("a");
  AcquireResult second = session_.Acquire("b");
  AcquireResult third = session_.Acquire("c");
  const BlockingWatch watch = client_->Watch({.name = "a"});
  cluster_.SetUnreachable(true);  // the session cannot finish closing
  client_.reset();

  EXPECT_EQ(rival_.SetValue(first.lock, "v"), SetValueStatus::kSessionLost);
  EXPECT_EQ(rival_.Convert(first.lock, LockMode::kShared).status, ConvertStatus::kSessionLost);
  EXPECT_EQ(rival_.Release(std::move(first.lock)), ReleaseStatus::kSessionLost);
  EXPECT_EQ(third.lock.Release(), ReleaseStatus::kSessionLost);
  EXPECT_EQ(second.lock.SetValue("v", use_future).get(), SetValueStatus::kSessionLost);
  EXPECT_EQ(second.lock.Convert(LockMode::kShared, {}, use_future).get().status,
            ConvertStatus::kSessionLost);
  std::promise<ReleaseStatus> released;
  std::future<ReleaseStatus> status = released.get_future();
  second.lock.Release(
      [promise = std::move(released)](ReleaseStatus result) mutable { promise.set_value(result); });
  EXPECT_EQ(status.get(), ReleaseStatus::kSessionLost);
  EXPECT_EQ(session_.async().Acquire("d", {}, use_future).get().status,
            AcquireStatus::kSessionLost);
  EXPECT_TRUE(session_.async().Close(use_future).get().ok());
  EXPECT_FALSE(session_.async().WriteTicket(use_future).get().ok());
  EXPECT_TRUE(absl::IsUnavailable(watch.async().Next(use_future).get().status()));
  cluster_.SetUnreachable(false);
}

TEST_F(BlockingCalls, DestroyingTheClientCompletesPendingCalls) {
  const AcquireResult held = rival_.Acquire("a");
  const BlockingWatch watch = client_->Watch({.name = "b"});
  ASSERT_TRUE(watch.Next().ok());
  auto event = watch.async().Next(std::chrono::hours::max(), boost::asio::use_future);
  auto waiter = std::async(std::launch::async, [&] { return session_.Acquire("a").status; });
  Await([&] { return CountWaiters("a") == 1; });
  client_.reset();
  EXPECT_EQ(waiter.get(), AcquireStatus::kSessionLost);
  EXPECT_FALSE(Get(event).ok());
}

TEST(EmptyHandleDeathTest, ACallNamesTheMistake) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const BlockingSession session;
  EXPECT_DEATH((void)session.Acquire("a"), "session that is empty or was moved from");
  EXPECT_DEATH((void)session.state(), "session that is empty or was moved from");
  EXPECT_DEATH(session.async().Close([](const absl::Status&) {}), "was moved from");
  EXPECT_DEATH(Lockable(session, "a"), "session that is empty or was moved from");
  EXPECT_DEATH((void)BlockingWatch().Next(), "watch that is empty or was moved from");
  boost::asio::io_context context;
  Client client(context, {});
  const Client other = std::move(client);
  // NOLINTNEXTLINE(bugprone-use-after-move)
  EXPECT_DEATH((void)client.endpoints(), "Client that was moved from");
}

}  // namespace
}  // namespace lockd
