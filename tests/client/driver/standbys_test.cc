// Sessions with standby connections, against the nodes of a FakeCluster.
#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>
#include "tests/client/watched_environment.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class StandbysTest : public ::testing::Test {
 protected:
  // A session that holds a lock.
  void Open(bool has_standbys, const SessionOptions& session_options = {}) {
    cluster_.Drive(context_);
    ClientOptions options = cluster_.client_options();
    options.standby_connections = has_standbys;
    client_.emplace(context_, options);
    client_->OpenSession(session_options,
                         [this](absl::StatusOr<Session> opened) { session_ = std::move(opened); });
    ASSERT_TRUE(cluster_.AdvanceUntil([this] { return session_.ok(); }, 10s));
    held_ = Try("kept");
    ASSERT_TRUE(held_.granted());
    cluster_.Advance(3s);
  }
  AcquireResult Try(const std::string& name) {
    std::optional<AcquireResult> result;
    session_->Acquire(name, {.wait = kTry}, [&](AcquireResult done) { result = std::move(done); });
    cluster_.AdvanceUntil([&] { return result.has_value(); });
    return std::move(result).value_or(AcquireResult());
  }
  // Returns the connection that the session is attached to.
  WatchedEnvironment::Tap& Attached() {
    const auto open = environment_.Open();
    return *std::ranges::max(open, {}, [](const auto& one) { return one.tap->sends; }).tap;
  }
  size_t SendsIn(std::chrono::milliseconds time) {
    const size_t before = Attached().sends;
    cluster_.Advance(time);
    return Attached().sends - before;
  }

  testing::FakeCluster cluster_{3};
  boost::asio::io_context context_;
  WatchedEnvironment environment_;
  std::optional<Client> client_;
  absl::StatusOr<Session> session_;
  AcquireResult held_;
};

TEST_F(StandbysTest, AreOffByDefault) {
  Open(ClientOptions().standby_connections);
  EXPECT_EQ(environment_.Open().size(), 1u);
}

TEST_F(StandbysTest, CarryTheSessionThroughFailoversWithoutADial) {
  Open(true);
  for (int round = 0; round < 4; ++round) {
    ASSERT_EQ(environment_.Open().size(), 3u);
    const size_t dials = environment_.dials();
    cluster_.KillLeader();
    EXPECT_EQ(Try(std::to_string(round)).status, AcquireStatus::kGranted);
    EXPECT_EQ(environment_.dials(), dials);
    cluster_.RestartNodes();
    cluster_.Advance(15s);
    EXPECT_EQ(environment_.dials(), dials + 1);
    EXPECT_TRUE(held_.lock.held());
  }
}

TEST_F(StandbysTest, CostNoLockWhenOnlyTheConnectionBreaks) {
  Open(true, {.grace = 3s});
  WatchedEnvironment::Break(environment_.Open().front());
  const BootClock::time_point before = BootClock::now();
  EXPECT_EQ(Try("next").status, AcquireStatus::kGranted);
  EXPECT_LE(BootClock::now() - before, 400ms);
  cluster_.Advance(15s);
  EXPECT_TRUE(held_.lock.held());
  EXPECT_EQ(environment_.Open().size(), 3u);
}

TEST_F(StandbysTest, ReplaceMostPingsWhileOneIsOpen) {
  Open(true, {.ttl = 30s});
  EXPECT_LE(SendsIn(30s), 14u);
  cluster_.KillLeader();
  cluster_.Advance(5s);
  EXPECT_LE(SendsIn(30s), 14u);
  size_t sends = 0;
  for (int i = 0; i < 40; ++i) {  // The session replaces a broken standby within seconds.
    for (const auto& one : environment_.Open()) {
      if (one.tap.get() != &Attached()) WatchedEnvironment::Break(one);
    }
    sends += SendsIn(100ms);
  }
  EXPECT_GE(sends, 6u);
}

TEST_F(StandbysTest, ReplaceNoPingsOfAWaiter) {
  Open(true, {.ttl = 30s});
  WatchedEnvironment::Tap& tap = Attached();
  cluster_.TakeLock("busy");
  session_->Acquire("busy", {.wait = 10s}, [](const AcquireResult&) {});
  tap.sends = 0;
  cluster_.Advance(10s);
  EXPECT_GE(std::exchange(tap.sends, 0), 19u);
  cluster_.Advance(30s);
  EXPECT_LE(tap.sends, 15u);
}

TEST_F(StandbysTest, RepeatAReleaseThatMetASilentConnection) {
  Open(true, {.ttl = 60s});
  WatchedEnvironment::Tap& old = Attached();
  old.is_muted = true;
  held_ = {};
  // Half a second of silence, and the search.
  EXPECT_TRUE(cluster_.AdvanceUntil([&] { return old.listener.expired(); }, 1'000ms));
  EXPECT_TRUE(Try("kept").granted());
}

TEST_F(StandbysTest, KeepTheSessionAtABusyLeader) {
  Open(true, {.ttl = 30s});
  const size_t dials = environment_.dials();
  cluster_.DelayAnswers(1'200ms);
  cluster_.Advance(40s);
  EXPECT_EQ(environment_.dials(), dials);
  EXPECT_TRUE(held_.lock.held());
}

TEST_F(StandbysTest, RevealTheSuccessorOfASilentLeader) {
  Open(true, {.ttl = 60s});
  WatchedEnvironment::Tap& old = Attached();
  old.is_muted = true;
  cluster_.KillLeader();
  EXPECT_TRUE(cluster_.AdvanceUntil([&] { return old.listener.expired(); }, 1'500ms));
  EXPECT_TRUE(Try("next").granted());
}

class StandbysWithTtl : public StandbysTest, public ::testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(Seconds, StandbysWithTtl, ::testing::Values(10, 15, 20, 60));

TEST_P(StandbysWithTtl, ReplaceASilentConnectionBeforeJeopardy) {
  const std::chrono::milliseconds ttl = GetParam() * 1s;
  Open(true, {.ttl = ttl});
  // The reserve is for a dial to the leader that fails, and for an attach through a follower.
  const auto is_near_jeopardy = [&] {
    return BootClock::now() + 400ms >= session_->validity().last_answer + ttl / 2;
  };
  for (int phase = 0; phase < 10; ++phase) {
    cluster_.Advance(ttl * phase / 30);
    WatchedEnvironment::Tap& old = Attached();
    old.is_muted = true;
    ASSERT_FALSE(cluster_.AdvanceUntil(is_near_jeopardy, ttl / 2)) << phase;
    ASSERT_TRUE(old.listener.expired());
    for (const auto& one : environment_.Open()) one.tap->sends = 0;  // The search has polled them.
    cluster_.Advance(ttl / 3);
  }
}

TEST_F(StandbysTest, AreDialledAgainAfterAPause) {
  Open(true);
  WatchedEnvironment::Break(environment_.Open().back());
  cluster_.Advance(900ms);
  EXPECT_EQ(environment_.Open().size(), 2u);
  cluster_.Advance(4s);
  EXPECT_EQ(environment_.Open().size(), 3u);
}

TEST_F(StandbysTest, EndWithTheSessionAlthoughItsHandlesLive) {
  Open(true);
  cluster_.EndSession(session_->id());
  cluster_.Advance(1ms);
  EXPECT_TRUE(environment_.Open().empty());
  context_.restart();
  context_.poll();
  EXPECT_TRUE(context_.stopped());  // because it has no work left
}

}  // namespace
}  // namespace lockd
