// Reads and watches whose replies take long, against the nodes of a FakeCluster.
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>
#include "tests/client/watched_environment.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class DistantCluster : public ::testing::Test {
 protected:
  DistantCluster() { cluster_.Drive(context_); }

  absl::Status Read() {
    std::optional<absl::Status> status;
    client_.GetLock("a", {.stale = true},
                    [&](const absl::StatusOr<LockRecord>& lock) { status = lock.status(); });
    cluster_.AdvanceUntil([&] { return status.has_value(); });
    return status.value_or(absl::UnknownError("the call has not completed"));
  }
  absl::Status Next(const Watch& watch, std::chrono::milliseconds wait) {
    std::optional<absl::Status> status;
    watch.Next(wait, [&](const absl::StatusOr<LockEvent>& event) { status = event.status(); });
    cluster_.AdvanceUntil([&] { return status.has_value(); });
    return status.value_or(absl::UnknownError("the call has not completed"));
  }

  testing::FakeCluster cluster_{3};
  boost::asio::io_context context_;
  WatchedEnvironment environment_;
  Client client_{context_, cluster_.client_options()};
};

// With TLS, the hello arrives after three round trips.
TEST_F(DistantCluster, IsProbedOnlyOnce) {
  cluster_.DelayAnswers(1'500ms);
  EXPECT_EQ(Read(), absl::OkStatus());
  cluster_.Advance(2min);  // The kept connections are too old by then.
  const size_t dials = environment_.dials();
  EXPECT_EQ(Read(), absl::OkStatus());
  EXPECT_EQ(environment_.dials(), dials + 3);  // One search. A probe would dial three more.
}

TEST_F(DistantCluster, ReadsAndTheFirstSessionUseTheConnectionOfTheProbe) {
  cluster_.DelayAnswers(100ms);
  int done = 0;
  for (int i = 1; i <= 100; ++i) {
    client_.GetLock("a", {}, [&](const absl::StatusOr<LockRecord>& lock) { done += lock.ok(); });
    ASSERT_TRUE(cluster_.AdvanceUntil([&] { return done == i; }, 5s));
  }
  client_.Acquire("a", {}, [&](const AcquireResult& result) { done += result.granted(); });
  ASSERT_TRUE(cluster_.AdvanceUntil([&] { return done == 101; }, 5s));
  EXPECT_EQ(environment_.dials(), 3u);
}

TEST_F(DistantCluster, AReadLeavesAKeptConnectionThatHasFallenSilentOrBroken) {
  const auto read = [this] {
    bool is_ok = false;
    client_.GetLock("a", {}, [&](const absl::StatusOr<LockRecord>& lock) { is_ok = lock.ok(); });
    return cluster_.AdvanceUntil([&] { return is_ok; }, 1s);
  };
  for (int i = 0; i < 8; ++i) client_.GetLock("a", {}, [](const auto&) {});
  cluster_.Advance(1s);
  ASSERT_GE(environment_.Open().size(), 4u);
  for (const auto& kept : environment_.Open()) kept.tap->is_muted = true;
  ASSERT_TRUE(read());
  WatchedEnvironment::Break(environment_.Open().back());
  EXPECT_TRUE(read());
}

TEST_F(DistantCluster, AQuietWatchKeepsItsConnection) {
  cluster_.DelayAnswers(505ms);
  const Watch watch = client_.Watch({.name = "a"});
  EXPECT_EQ(Next(watch, 5s), absl::OkStatus());
  EXPECT_TRUE(absl::IsDeadlineExceeded(Next(watch, 0s)));
  const size_t dials = environment_.dials();
  EXPECT_TRUE(absl::IsDeadlineExceeded(Next(watch, 5s)));
  EXPECT_EQ(environment_.dials(), dials);
}

TEST_F(DistantCluster, ANearbyWatchLeavesASilentNodeSoon) {
  const Watch watch = client_.Watch({.name = "a"});
  EXPECT_EQ(Next(watch, 5s), absl::OkStatus());
  watch.Next([](const absl::StatusOr<LockEvent>&) {});
  cluster_.Advance(1ms);
  const size_t dials = environment_.dials();
  cluster_.SetUnreachable(true);
  EXPECT_TRUE(cluster_.AdvanceUntil([&] { return environment_.dials() > dials; }, 1'500ms));
  cluster_.Advance(20s);  // until the call has failed
}

// Calls to one node that the caller names.
class NamedNode : public DistantCluster {
 protected:
  // Returns the simulated seconds until the call that `start` makes has failed.
  template <typename Start>
  int64_t SecondsToFail(Start start) {
    const BootClock::time_point began = BootClock::now();
    std::optional<BootClock::duration> taken;
    start([&](const auto& result) {
      EXPECT_TRUE(absl::IsUnavailable(result.status())) << result.status();
      taken = BootClock::now() - began;
    });
    cluster_.AdvanceUntil([&] { return taken.has_value(); });
    return taken.value_or(1h) / 1s;
  }

  const std::string node_ = client_.endpoints()[0];
};

TEST_F(NamedNode, IsGivenUpAfterTwoSecondsOfSilence) {
  cluster_.DelayAnswers(1min);
  for (const bool is_off : {false, true}) {
    cluster_.SetUnreachable(is_off);
    EXPECT_EQ(SecondsToFail([&](auto done) { client_.GetStatus(node_, {}, done); }), 2);
    EXPECT_EQ(SecondsToFail([&](auto done) { client_.TakeSnapshot(node_, {.stale = true}, done); }),
              2);
  }
}

TEST_F(NamedNode, GetsTheConnectTimeoutIfTheCallerHasSetATimeout) {
  cluster_.SetUnreachable(true);
  EXPECT_EQ(SecondsToFail([&](auto done) { client_.GetStatus(node_, {.timeout = 4s}, done); }), 4);
  EXPECT_EQ(SecondsToFail([&](auto done) { client_.GetStatus(node_, {.timeout = 1min}, done); }),
            5);
  const SnapshotOptions patient{.stale = true, .timeout = 1min};
  EXPECT_EQ(SecondsToFail([&](auto done) { client_.TakeSnapshot(node_, patient, done); }), 5);
  ClientOptions options = cluster_.client_options();
  options.connect_timeout = 3s;
  Client client(context_, options);
  EXPECT_EQ(SecondsToFail([&](auto done) { client.GetStatus(node_, {}, done); }), 3);
}

TEST_F(NamedNode, ATimeoutThatEqualsTheDefaultCountsAsSet) {
  cluster_.SetUnreachable(true);
  EXPECT_EQ(SecondsToFail([&](auto done) { client_.GetStatus(node_, {.timeout = 5s}, done); }), 5);
  const SnapshotOptions chosen{.stale = true, .timeout = 5s};
  EXPECT_EQ(SecondsToFail([&](auto done) { client_.TakeSnapshot(node_, chosen, done); }), 5);
  ClientOptions options = cluster_.client_options();
  options.connect_timeout = 5s;
  Client client(context_, options);
  EXPECT_EQ(SecondsToFail([&](auto done) { client.GetStatus(node_, {}, done); }), 5);
}

TEST_F(NamedNode, ASnapshotThatNeedsTheLeaderOutlastsThreeSecondsOfSilence) {
  cluster_.SetUnreachable(true);
  std::optional<absl::Status> status;
  client_.TakeSnapshot(node_, {}, [&](const auto& snapshot) { status = snapshot.status(); });
  cluster_.Advance(3s);
  cluster_.SetUnreachable(false);
  cluster_.AdvanceUntil([&] { return status.has_value(); });
  // This is the reply of a node without a disk.
  EXPECT_EQ(status.value_or(absl::OkStatus()).code(), absl::StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace lockd
