// A session whose nodes are up to 500 ms away.
#include <tuple>

#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

// The parameters are the round trip in milliseconds, and whether TLS adds one to the handshake.
class SessionDistance : public ::testing::TestWithParam<std::tuple<int64_t, bool>> {
 protected:
  // Returns false if the client has closed its connection in the meantime.
  [[nodiscard]] static bool AwaitReply(SessionHarness& harness, int round_trips = 1) {
    harness.Advance(round_trips * (std::get<0>(GetParam()) + 5));
    return harness.dialed().has_value();
  }
  static void Greet(SessionHarness& harness) {
    ASSERT_TRUE(AwaitReply(harness));
    harness.Connect();
    harness.Take<pb::ClientHello>();
    ASSERT_TRUE(AwaitReply(harness, std::get<1>(GetParam()) ? 2 : 1));
    harness.Hello();
    ASSERT_TRUE(AwaitReply(harness));
  }
  static void Open(SessionHarness& harness) {
    ASSERT_NO_FATAL_FAILURE(Greet(harness));
    harness.OpenReply();
    ASSERT_EQ(harness.state(), SessionState::kHealthy);
  }
};

TEST_P(SessionDistance, OpensWithTheFirstDial) {
  for (const int64_t ttl_ms : {3'000, 10'000}) {
    SessionConfig config = SessionHarness::Config();
    config.ttl_ms = ttl_ms;
    SessionHarness harness(config);
    ASSERT_NO_FATAL_FAILURE(Open(harness));
  }
}

TEST_P(SessionDistance, ReconnectsWithTheFirstDial) {
  SessionHarness harness;
  ASSERT_NO_FATAL_FAILURE(Open(harness));
  harness.Disconnect();
  harness.AdvanceToWakeup();
  ASSERT_NO_FATAL_FAILURE(Greet(harness));
  harness.AttachReply(harness.Take<pb::AttachSessionRequest>(), 2);
  EXPECT_TRUE(harness.fsm().is_attached());
}

TEST_P(SessionDistance, AShortWaitGetsAFreeLock) {
  SessionHarness harness;
  ASSERT_NO_FATAL_FAILURE(Open(harness));
  const OperationId acquire = harness.Acquire("a", 1);
  ASSERT_TRUE(AwaitReply(harness));
  harness.Grant(harness.TakeNext<pb::AcquireRequest>(), 7);
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kGranted);
}

TEST_P(SessionDistance, StillNoticesASilentNode) {
  SessionHarness harness;
  ASSERT_NO_FATAL_FAILURE(Open(harness));
  harness.Acquire("a", kWaitForever);
  harness.Advance(500);
  ASSERT_TRUE(AwaitReply(harness));
  EXPECT_FALSE(harness.fsm().is_attached());
}

TEST(SessionRenewals, ALimitedIntervalShrinksWithTheDistanceAndCoversTheGrace) {
  for (const int64_t round_trip_ms : {0, 100}) {
    SessionConfig config = SessionHarness::Config();
    config.ttl_ms = config.grace_ms = 10'000;
    config.keep_alive_ms = 500;
    SessionHarness harness(config);
    harness.Connect();
    harness.Take<pb::ClientHello>();
    harness.Advance(round_trip_ms);
    harness.Hello();
    harness.Advance(round_trip_ms);
    harness.OpenReply();
    harness.Advance(250 - round_trip_ms);
    EXPECT_EQ(harness.NothingSent(), round_trip_ms == 0);
    if (round_trip_ms == 0) harness.Advance(250);
    const LocalTime sent_at = harness.now();
    harness.KeepAliveReply(harness.Take<pb::KeepAliveRequest>());
    EXPECT_TRUE(harness.NothingSent());
    EXPECT_EQ(harness.fsm().lease().deadline(), AddMs(sent_at, config.grace_ms));
  }
}

INSTANTIATE_TEST_SUITE_P(RoundTrips, SessionDistance,
                         ::testing::Combine(::testing::Values<int64_t>(180, 300, 500),
                                            ::testing::Bool()));

// This is what a client with many simultaneous TLS handshakes sees.
TEST(SessionLink, ASlowHandshakeLeavesTimeForTheOpen) {
  SessionHarness harness;
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Advance(1'900);
  harness.Hello();
  harness.Advance(500);
  ASSERT_TRUE(harness.dialed().has_value());
  harness.OpenReply();
  EXPECT_EQ(harness.state(), SessionState::kHealthy);
}

}  // namespace
}  // namespace lockd::client
