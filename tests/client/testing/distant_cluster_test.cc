// Reads and watches whose replies take long, against the nodes of a FakeCluster.
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>
#include "tests/client/testing/watched_environment.h"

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
  const size_t dials = environment_.dials();
  EXPECT_EQ(Read(), absl::OkStatus());
  EXPECT_EQ(environment_.dials(), dials + 3);  // One search. A probe would dial three more.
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

}  // namespace
}  // namespace lockd
