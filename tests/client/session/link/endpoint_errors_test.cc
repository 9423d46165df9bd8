// Tests of the error messages of a session that cannot reach the cluster.
#include "client/session/link/endpoint_errors.h"

#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::StartsWith;

TEST(EndpointErrors, AddressesWithTheSameTroubleStandTogether) {
  EndpointErrors errors;
  errors.Note("a:1", "refused");
  errors.Note("b:1", "silent");
  errors.Note("c:1", "refused");
  EXPECT_EQ(errors.Because("nobody"), "nobody: a:1, c:1: refused; b:1: silent");
}

TEST(EndpointErrors, TheLastWordOfAnAddressCountsAndSilenceIsNone) {
  EndpointErrors errors;
  errors.NoteSilence("a:1", "silent");
  errors.Note("a:1", "refused");
  errors.Note("a:1", "forming");
  errors.NoteSilence("a:1", "silent");
  EXPECT_EQ(errors.ToString(), "a:1: forming");
  errors.Clear();
  EXPECT_EQ(errors.Because("nobody"), "nobody");
}

TEST(EndpointErrors, WhatServersSayIsBounded) {
  EndpointErrors errors;
  for (int i = 0; i < 1'000; ++i) {
    errors.Note(std::to_string(i), std::string(10'000, 'x') + std::to_string(i));
  }
  EXPECT_LT(errors.ToString().size(), 10'000u);
}

// Returns the error message of an open that fails after `happens` has acted on its only endpoint.
template <typename Happens>
std::string WhyNotOpened(Happens happens) {
  SessionHarness harness;
  happens(harness);
  harness.Advance(SessionHarness::Config().operation_timeout_ms);
  EXPECT_TRUE(harness.opened().has_value());
  if (!harness.opened().has_value()) return {};
  EXPECT_EQ(harness.opened()->status, OpenStatus::kUnavailable);
  constexpr absl::string_view kBegin = "no leader was reached within 5s: node-a:1: ";
  const std::string& message = harness.opened()->message;
  EXPECT_THAT(message, StartsWith(std::string(kBegin)));
  return message.substr(std::min(kBegin.size(), message.size()));
}

TEST(EndpointErrors, AnOpenFailsFastOnlyIfEveryEndpointRefusesIt) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"a:1", "b:1"};
  config.fails_fast = true;
  SessionHarness harness(config);
  const auto refuse = [&harness](Permanence at_b) {
    while (!harness.dialed().has_value()) harness.AdvanceToWakeup();
    harness.Disconnect(harness.dialed()->address == "b:1" ? at_b : Permanence::kPermanent);
  };
  for (int i = 0; i < 6; ++i) refuse(Permanence::kTransient);
  EXPECT_FALSE(harness.opened().has_value());
  for (int i = 0; i < 4 && !harness.opened().has_value(); ++i) refuse(Permanence::kPermanent);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->status, OpenStatus::kMisconfigured);
  EXPECT_THAT(harness.opened()->message, StartsWith(kCannotConnect));
}

TEST(EndpointErrors, TheMessageDoesNotDecideWhetherAnOpenIsRepeated) {
  EXPECT_TRUE(IsTransient(absl::UnavailableError(kCannotConnect)));
  EXPECT_FALSE(IsTransient(absl::PermissionDeniedError("any text")));
  EXPECT_FALSE(IsTransient(MisconfiguredError("any text")));
  EXPECT_TRUE(absl::IsUnavailable(MisconfiguredError("any text")));
}

TEST(EndpointErrors, AnOpenSessionOutlastsPermanentErrors) {
  SessionConfig config = SessionHarness::Config();
  config.endpoints = {"a:1"};
  config.fails_fast = true;
  SessionHarness harness(config);
  harness.Open();
  harness.Disconnect();
  harness.AdvanceToWakeup();
  harness.Disconnect(Permanence::kPermanent);
  EXPECT_FALSE(harness.fsm().is_over());
}

TEST(EndpointErrors, AnOpenSaysWhatTheEndpointSaid) {
  EXPECT_EQ(WhyNotOpened([](SessionHarness&) {}), kNoAnswer);
  EXPECT_EQ(WhyNotOpened([](SessionHarness& harness) { harness.Connect(); }), kSilentProcess);
  EXPECT_EQ(WhyNotOpened([](SessionHarness& harness) {
              harness.fsm().OnDisconnected(harness.now(), harness.dialed()->link, "refused");
              harness.Turn();
            }),
            "refused");
  EXPECT_EQ(WhyNotOpened([](SessionHarness& harness) {
              harness.Connect();
              harness.FeedRaw("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n");
            }),
            kNotLockd);
  EXPECT_EQ(WhyNotOpened([](SessionHarness& harness) {
              harness.Connect();
              harness.Take<pb::ClientHello>();
              harness.Hello();
              harness.Error(Opcode::kOpenSession, harness.Take<pb::OpenSessionRequest>().request_id,
                            pb::ERROR_CODE_UNAVAILABLE);
            }),
            "says the server");
}

TEST(EndpointErrors, NobodyIsBlamedForADialThatNeverBegan) {
  SessionHarness harness;
  harness.fsm().pool().PutOff(harness.dialed()->link);
  harness.Advance(SessionHarness::Config().operation_timeout_ms);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->message, "no leader was reached within 5s");
}

TEST(EndpointErrors, ALeaderThatIsNamedAndNotReachedIsSaid) {
  SessionHarness harness;
  harness.Connect();
  harness.Hello(1, 2, "node-b:1");
  harness.fsm().OnDisconnected(harness.now(), harness.dialed()->link, "refused");
  harness.Turn();
  harness.Advance(SessionHarness::Config().operation_timeout_ms);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->message,
            "no leader was reached within 5s: node-a:1: redirects to the leader at node-b:1; "
            "node-b:1: refused");
}

TEST(EndpointErrors, AnAcquireOfAnOpenSessionSaysThemToo) {
  SessionHarness harness;
  harness.Open();
  harness.Disconnect();
  const OperationId acquire = harness.Acquire("a", 0);
  harness.Advance(5'000);
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kUnavailable);
  EXPECT_EQ(harness.Done(acquire).message,
            "no leader answered in time: node-a:1: closed the connection");
}

}  // namespace
}  // namespace lockd::client
