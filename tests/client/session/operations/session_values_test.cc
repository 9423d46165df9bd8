// Tests of releasing holds that are not plain exclusive locks, and of changing values.
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::HasSubstr;

LockRequest WithValue(const std::string& value) {
  return {.claims = {{"leader"}}, .value = value};
}

TEST(SessionModes, AHoldOfSeveralNamesIsReleasedByItsAcquire) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant({.claims = {{"b"}, {"a"}}}, 42);
  EXPECT_TRUE(harness.Release(hold));
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 1u);
  EXPECT_FALSE(release.message.is_unused());
  EXPECT_EQ(release.message.name(), "");
  harness.ReleaseReply(release);
  EXPECT_EQ(harness.ReleaseDone(hold), ReleaseStatus::kReleased);
  EXPECT_TRUE(harness.fsm().IsIdle());
}

// `at_least` must not delay a name if no work was done under the lock.
TEST(SessionModes, WhatWasGrantedAfterACancelIsGivenBackUnused) {
  for (const bool is_plain : {false, true}) {
    SessionHarness harness;
    harness.Open();
    const OperationId acquire = harness.Acquire(
        {.claims = {{"a"}}, .options = {.at_least = std::chrono::seconds(is_plain ? 0 : 5)}});
    const auto request = harness.Take<pb::AcquireRequest>();
    harness.Cancel(acquire);
    harness.Take<pb::CancelRequest>();
    harness.Grant(request, 42);
    const auto release = harness.Take<pb::ReleaseRequest>().message;
    EXPECT_EQ(release.is_unused(), !is_plain);
    EXPECT_EQ(release.acquire_id(), is_plain ? 0u : 1u);
    EXPECT_EQ(release.name(), is_plain ? "a" : "");
  }
}

// The server keeps the hold a moment longer, and must then delay its names. If an attach did not
// list it, the server would release it as unused. An operator may also have revoked it meanwhile.
TEST(SessionModes, AHoldWhoseMaximumIsOverIsLeftToTheServer) {
  for (const pb::HoldMarks& marks : {pb::HoldMarks(), SessionHarness::Revoked(1)}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold =
        harness.AcquireAndGrant({.claims = {{"a"}},
                                 .options = {.max_hold = std::chrono::milliseconds(500),
                                             .at_least = std::chrono::hours(1)}},
                                42);
    harness.Advance(501);
    EXPECT_FALSE(harness.fsm().IsHeld(hold, harness.now()));
    harness.Disconnect();
    harness.AttachReply(harness.Redial(), 2, {}, marks);
    EXPECT_THAT(harness.TakeNext<pb::ReconcileRequest>().message.live_acquire_ids(),
                ::testing::ElementsAre(1));
  }
}

// Closing a session releases its holds as used, which would delay the name.
TEST(SessionModes, ACloseFirstGivesBackWhatIsGrantedMeanwhile) {
  SessionHarness harness;
  harness.Open();
  const OperationId plain = harness.Acquire("b", kWaitForever);
  harness.Take<pb::AcquireRequest>();
  const OperationId acquire =
      harness.Acquire({.claims = {{"a"}}, .options = {.at_least = std::chrono::hours(1)}});
  const auto request = harness.Take<pb::AcquireRequest>();
  harness.Close();
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kSessionLost);
  EXPECT_EQ(harness.Done(plain).status, AcquireStatus::kSessionLost);
  harness.Take<pb::ReconcileRequest>();  // for the plain acquire
  const auto cancel = harness.Take<pb::CancelRequest>();
  EXPECT_TRUE(harness.NothingSent());
  harness.Grant(request, 42);
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_TRUE(release.message.is_unused());
  harness.CancelReply(cancel, 42);
  EXPECT_TRUE(harness.NothingSent());
  harness.ReleaseReply(release);
  harness.Take<pb::CloseSessionRequest>();
}

// A used release of the grant would erase the record of how the previous hold has ended.
TEST(SessionModes, ACloseWithdrawsItsWaitsWithoutWaitingForAReply) {
  for (const bool is_detached : {false, true}) {
    SessionHarness harness;
    harness.Open();
    const AcquireOptions daily{.at_least = std::chrono::hours(23)};
    harness.AcquireAndGrant("older", 40);
    harness.Acquire("first", kWaitForever);
    harness.Take<pb::AcquireRequest>();
    const OperationId done = harness.AcquireAndGrant({.claims = {{"done"}}, .options = daily}, 41);
    harness.AcquireAndGrant({.claims = {{"held"}}, .options = daily}, 42);
    harness.Acquire("a", kWaitForever);
    const uint64_t wait = harness.Take<pb::AcquireRequest>().message.mutation().sequence();
    if (is_detached) harness.Disconnect();
    harness.fsm().Release(harness.now(), done);
    harness.Close();
    if (is_detached) harness.AttachReply(harness.Redial(), 2);
    const pb::ReconcileRequest reconcile = harness.Take<pb::ReconcileRequest>().message;
    EXPECT_EQ(reconcile.after(), wait - 4);
    EXPECT_EQ(reconcile.watermark(), wait);
    EXPECT_EQ(std::vector(reconcile.live_acquire_ids().begin(), reconcile.live_acquire_ids().end()),
              (std::vector{wait - 2, wait - 1}));
    EXPECT_FALSE(harness.Take<pb::CloseSessionRequest>().message.is_unused());
  }
}

TEST(SessionModes, ACloseSettlesAPendingGrantAfterAReconnect) {
  for (const bool closes_while_detached : {false, true}) {
    SessionHarness harness;
    harness.Open();
    const AcquireOptions daily{.wait = std::chrono::seconds(1), .at_least = std::chrono::hours(23)};
    harness.AcquireAndGrant({.claims = {{"used"}}, .options = daily}, 41);
    const OperationId acquire = harness.Acquire({.claims = {{"a"}}, .options = daily});
    if (!closes_while_detached) harness.Close();
    harness.Disconnect();
    harness.Advance(1'500);
    harness.Close();
    EXPECT_NE(harness.Done(acquire).status, AcquireStatus::kGranted);

    // No reconcile request is sent, because it would release "used" as unused.
    harness.AttachReply(harness.Redial(), 2);
    harness.Grant(harness.Take<pb::AcquireRequest>(), 42);
    harness.CancelReply(harness.Take<pb::CancelRequest>(), 42);
    const auto release = harness.Take<pb::ReleaseRequest>();
    EXPECT_TRUE(release.message.is_unused());
    EXPECT_EQ(release.message.acquire_id(), 2u);
    EXPECT_TRUE(harness.NothingSent());
    harness.ReleaseReply(release);
    harness.Take<pb::CloseSessionRequest>();
  }
}

TEST(SessionModes, ACloseDoesNotOvertakeAnUnusedRelease) {
  for (const bool is_detached : {false, true}) {
    SessionHarness harness;
    harness.Open();
    const OperationId hold = harness.AcquireAndGrant(
        {.claims = {{"a"}}, .options = {.at_least = std::chrono::hours(1)}}, 42);
    if (is_detached) harness.Disconnect();
    harness.fsm().Release(harness.now(), hold, /*is_unused=*/true);
    harness.Close();
    if (is_detached) harness.AttachReply(harness.Redial(), 2);
    const auto release = harness.Take<pb::ReleaseRequest>();
    EXPECT_TRUE(release.message.is_unused());
    harness.ReleaseReply(release);
    harness.Take<pb::CloseSessionRequest>();
  }
}

TEST(SessionModes, ARequestThatNoServerTakesIsNotSent) {
  SessionHarness harness;
  harness.Open();
  const OperationId acquire = harness.Acquire({.claims = {{"a"}, {"a"}}});
  EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kInvalid);
  EXPECT_THAT(harness.Done(acquire).message, HasSubstr("not a twice"));
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionModes, ARejectedRequestHasTheServersMessage) {
  SessionHarness harness;
  harness.Open();
  const OperationId several = harness.Acquire({.claims = {{"a"}, {"b"}}});
  harness.Error(Opcode::kAcquire, harness.Take<pb::AcquireRequest>().request_id,
                pb::ERROR_CODE_INVALID_ARGUMENT);
  EXPECT_EQ(harness.Done(several).status, AcquireStatus::kInvalid);
  EXPECT_EQ(harness.Done(several).message, "says the server");
}

TEST(SessionValues, EachResultHasItsStatus) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const std::pair<pb::SetValueResult, SetValueStatus> rows[] = {
      {pb::SET_VALUE_RESULT_DONE, SetValueStatus::kDone},
      {pb::SET_VALUE_RESULT_STALE, SetValueStatus::kNotHeld},
      {pb::SET_VALUE_RESULT_LIMIT, SetValueStatus::kLimit},
  };
  for (const auto& [result, status] : rows) {
    const OperationId change = harness.SetValue(hold, "two");
    const auto request = harness.Take<pb::SetValueRequest>();
    EXPECT_EQ(request.message.acquire_id(), 1u);
    EXPECT_EQ(request.message.value(), "two");
    EXPECT_EQ(harness.ValueDone(change), std::nullopt);
    harness.SetValueReply(request, result);
    EXPECT_EQ(harness.ValueDone(change), status) << result;
  }
  EXPECT_TRUE(harness.fsm().IsIdle());
  EXPECT_TRUE(harness.IsHeld(hold));
}

TEST(SessionValues, AQuotaIsReportedWithTheServersMessageAndKeepsTheHold) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const OperationId change = harness.SetValue(hold, "two");
  pb::SetValueReply refusal;
  *refusal.mutable_stamp() = harness.stamp();
  refusal.set_result(pb::SET_VALUE_RESULT_LIMIT);
  refusal.set_limit_message("ann has reached its quota");
  harness.Reply(Opcode::kSetValue, harness.Take<pb::SetValueRequest>().request_id, refusal);
  EXPECT_EQ(harness.ValueDone(change), SetValueStatus::kLimit);
  EXPECT_EQ(harness.last_value_message(), refusal.limit_message());

  const OperationId conversion = harness.Convert(hold, LockMode::kShared, 0);
  pb::AcquireReply reply;
  *reply.mutable_stamp() = harness.stamp();
  reply.set_result(pb::ACQUIRE_RESULT_LIMIT);
  reply.set_limit_message(refusal.limit_message());
  harness.Reply(Opcode::kAcquire, harness.Take<pb::AcquireRequest>().request_id, reply);
  EXPECT_EQ(harness.ConvertMessage(conversion), refusal.limit_message());
  EXPECT_TRUE(harness.IsHeld(hold));
}

// Otherwise an overloaded server could reject one change and accept the next.
TEST(SessionValues, ThoseOfOneHoldAreSentOneAfterTheOther) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const OperationId other = harness.AcquireAndGrant(WithValue("other"), 43);
  const OperationId second = harness.SetValue(hold, "two");
  const OperationId third = harness.SetValue(hold, "three");
  harness.SetValue(other, "another");
  const auto two = harness.Take<pb::SetValueRequest>();
  EXPECT_EQ(two.message.value(), "two");
  EXPECT_EQ(harness.Take<pb::SetValueRequest>().message.value(), "another");
  EXPECT_TRUE(harness.NothingSent());
  harness.SetValueReply(two);
  EXPECT_EQ(harness.ValueDone(second), SetValueStatus::kDone);
  const auto three = harness.Take<pb::SetValueRequest>();
  EXPECT_EQ(three.message.value(), "three");
  harness.SetValueReply(three);
  EXPECT_EQ(harness.ValueDone(third), SetValueStatus::kDone);
}

TEST(SessionValues, AChangeIsRepeatedUnderItsSequenceAfterAReconnect) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const OperationId change = harness.SetValue(hold, "two");
  const uint64_t sequence = harness.Take<pb::SetValueRequest>().message.mutation().sequence();
  harness.Disconnect();
  harness.AttachReply(harness.Redial(), 2);
  const auto reconcile = harness.TakeNext<pb::ReconcileRequest>();
  EXPECT_THAT(reconcile.message.live_acquire_ids(), testing::ElementsAre(1));
  const auto again = harness.TakeNext<pb::SetValueRequest>();
  EXPECT_EQ(again.message.mutation().sequence(), sequence);
  EXPECT_EQ(again.message.value(), "two");
  harness.SetValueReply(again);
  EXPECT_EQ(harness.ValueDone(change), SetValueStatus::kDone);
}

TEST(SessionValues, OneThatIsNotAnsweredInTimeIsStillSent) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  harness.Disconnect();
  const OperationId change = harness.SetValue(hold, "two");
  harness.Advance(5'000);
  EXPECT_EQ(harness.ValueDone(change), SetValueStatus::kUnavailable);
  harness.AttachReply(harness.Redial(), 2);
  const auto request = harness.TakeNext<pb::SetValueRequest>();
  EXPECT_EQ(request.message.value(), "two");
  harness.SetValueReply(request);  // completes nothing a second time
  EXPECT_TRUE(harness.IsHeld(hold));
}

TEST(SessionValues, WithoutAHoldNothingIsSent) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const OperationId too_long = harness.SetValue(hold, std::string(kValueBytesMax + 1, 'x'));
  EXPECT_EQ(harness.ValueDone(too_long), SetValueStatus::kLimit);
  harness.Release(hold);
  harness.Take<pb::ReleaseRequest>();
  const OperationId released = harness.SetValue(hold, "two");
  EXPECT_EQ(harness.ValueDone(released), SetValueStatus::kNotHeld);
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionValues, AreBounded) {
  SessionConfig config = SessionHarness::Config();
  config.pending_operations_max = 2;
  SessionHarness harness(config);
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  harness.SetValue(hold, "two");
  harness.SetValue(hold, "three");
  const OperationId over = harness.SetValue(hold, "four");
  EXPECT_EQ(harness.ValueDone(over), SetValueStatus::kLimit);
  harness.SetValueReply(harness.Take<pb::SetValueRequest>());
  EXPECT_EQ(harness.ValueDone(harness.SetValue(hold, "five")), std::nullopt);
}

TEST(SessionValues, EndWithTheSession) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant(WithValue("one"), 42);
  const OperationId sent = harness.SetValue(hold, "two");
  const OperationId waiting = harness.SetValue(hold, "three");
  harness.Close();
  EXPECT_EQ(harness.ValueDone(sent), SetValueStatus::kSessionLost);
  EXPECT_EQ(harness.ValueDone(waiting), SetValueStatus::kSessionLost);
  EXPECT_EQ(harness.ValueDone(harness.SetValue(hold, "four")), SetValueStatus::kSessionLost);
}

TEST(SessionValues, TheFirstOneOfAPlainHoldIsSentAtOnce) {
  SessionHarness harness;
  harness.Open();
  harness.SetValue(harness.AcquireAndGrant("a", 42), "one");
  EXPECT_EQ(harness.Take<pb::SetValueRequest>().message.value(), "one");
}

}  // namespace
}  // namespace lockd::client
