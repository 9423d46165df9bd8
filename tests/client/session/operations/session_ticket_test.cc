// Tests of transferring a session to another process with a ticket.
//
//   this process  ── holds ──┤ ticket: the session is lost here, and sends nothing more
//   another one              ├── attach, with a nonce of its own ── holds ──
#include <string>

#include "client/session/operations/ticket.h"
#include "protocol/client_messages.h"
#include "protocol/ticket_text.h"
#include "tests/client/session/session_harness.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;

pb::SessionTicket TicketOf(SessionHarness& harness) {
  pb::SessionTicket ticket;
  EXPECT_EQ(harness.fsm().WriteTicket(harness.now(), &ticket), "");
  harness.Turn();
  return ticket;
}

// Returns the ticket of a session that has a hold with id 1, and has used two more sequence
// numbers.
pb::SessionTicket TicketWithAHold(int64_t max_hold_ms = 0) {
  SessionHarness harness;
  harness.Open();
  harness.Acquire("a", 0, max_hold_ms);
  harness.Grant(harness.Take<pb::AcquireRequest>(), 42);
  const OperationId other = harness.AcquireAndGrant("b", 43);
  harness.Release(other);
  harness.ReleaseReply(harness.Take<pb::ReleaseRequest>());
  return TicketOf(harness);
}

// Completes the handshake, and returns the attach request without replying to it.
Sent<pb::AttachSessionRequest> Arrive(SessionHarness& harness) {
  harness.Connect();
  harness.Take<pb::ClientHello>();
  harness.Hello();
  return harness.Take<pb::AttachSessionRequest>();
}

TEST(SessionTicket, IsTheLastActOfASession) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  const OperationId waiting = harness.Acquire("b", kWaitForever);
  harness.Take<pb::AcquireRequest>();
  TicketOf(harness);
  EXPECT_FALSE(harness.IsHeld(hold));
  EXPECT_TRUE(harness.HoldIsLost(hold));
  EXPECT_TRUE(harness.session_lost());
  EXPECT_EQ(harness.Done(waiting).status, AcquireStatus::kSessionLost);
  EXPECT_FALSE(harness.dialed().has_value());
  EXPECT_FALSE(harness.Release(hold));
  harness.Close();
  harness.Advance(60'000);
  EXPECT_TRUE(harness.NothingSent());
  pb::SessionTicket second;
  EXPECT_NE(harness.fsm().WriteTicket(harness.now(), &second), "");
}

TEST(SessionTicket, GivesTheHoldsToWhoeverAttachesWithIt) {
  SessionHarness harness(TicketWithAHold());
  const auto attach = Arrive(harness);
  EXPECT_EQ(attach.message.session_id(), SessionHarness::kSession);
  EXPECT_EQ(attach.message.nonce(), std::string(kNonceBytes, 'n'));
  EXPECT_EQ(attach.message.new_nonce(), std::string(kNonceBytes, 'm'));
  EXPECT_TRUE(harness.completed().empty());
  harness.AttachReply(attach, 2);
  ASSERT_TRUE(harness.opened().has_value());
  EXPECT_EQ(harness.opened()->status, OpenStatus::kOpened);
  ASSERT_EQ(harness.completed().size(), 1u);
  const AcquireDone hold = harness.completed().begin()->second;
  EXPECT_EQ(hold.grant.token, FencingToken(42));
  EXPECT_EQ(harness.fsm().FindAsked(hold.operation)->name, "a");
  EXPECT_TRUE(harness.IsHeld(hold.operation));
  // The reconcile releases everything else that the other process has requested.
  const auto reconcile = harness.Take<pb::ReconcileRequest>().message;
  EXPECT_THAT(reconcile.live_acquire_ids(), ElementsAre(1));
  EXPECT_EQ(reconcile.watermark(), 3u);
  EXPECT_EQ(reconcile.mutation().sequence(), 4u);
  EXPECT_EQ(reconcile.mutation().acknowledged_through(), 3u);
  EXPECT_TRUE(harness.Release(hold.operation));
  EXPECT_EQ(harness.Take<pb::ReleaseRequest>().message.token(), 42u);
}

// A Reconcile releases unlisted holds as unused, which would end the delay of their names.
TEST(SessionTicket, ANameThatAHoldHasClosedStaysClosed) {
  constexpr std::chrono::hours kClosed(1);
  SessionHarness writer;
  writer.Open();
  const OperationId released =
      writer.AcquireAndGrant({.claims = {{"a"}}, .options = {.at_least = kClosed}}, 42);  // 1
  writer.Release(released);  // 2, which may or may not arrive
  const AcquireOptions short_hold{.max_hold = std::chrono::seconds(1), .lock_delay = kClosed};
  writer.AcquireAndGrant({.claims = {{"b"}}, .options = short_hold}, 43);  // 3
  writer.Advance(1'001);  // the server ends it a little later than this client

  SessionHarness harness(TicketOf(writer));
  harness.AttachReply(Arrive(harness), 2);
  EXPECT_EQ(harness.opened()->status, OpenStatus::kOpened);
  EXPECT_TRUE(harness.completed().empty());
  EXPECT_THAT(harness.Take<pb::ReconcileRequest>().message.live_acquire_ids(), ElementsAre(1, 3));
  const auto release = harness.Take<pb::ReleaseRequest>();
  EXPECT_EQ(release.message.acquire_id(), 1u);
  EXPECT_FALSE(release.message.is_unused());
  harness.ReleaseReply(release, pb::RELEASE_RESULT_STALE);  // the first one has arrived
  EXPECT_TRUE(harness.NothingSent());
}

TEST(SessionTicket, TheNewNonceIsTheOnlyOneAfterTheFirstAnswer) {
  SessionHarness harness(TicketWithAHold());
  Arrive(harness);
  harness.Disconnect();  // it may have taken effect
  const auto repeat = harness.Redial();
  EXPECT_EQ(repeat.message.nonce(), std::string(kNonceBytes, 'n'));
  EXPECT_EQ(repeat.message.new_nonce(), std::string(kNonceBytes, 'm'));
  harness.AttachReply(repeat, 3);
  harness.Disconnect();
  const auto later = harness.Redial();
  EXPECT_EQ(later.message.nonce(), std::string(kNonceBytes, 'm'));
  EXPECT_EQ(later.message.new_nonce(), "");
}

TEST(SessionTicket, SaysWhyItDoesNotWork) {
  const std::pair<pb::ErrorCode, OpenStatus> rows[] = {
      {pb::ERROR_CODE_WRONG_SECRET, OpenStatus::kTicketWasUsed},
      {pb::ERROR_CODE_SESSION_ENDED, OpenStatus::kHasEnded},
      {pb::ERROR_CODE_INVALID_ARGUMENT, OpenStatus::kRefused},
  };
  for (const auto& [code, status] : rows) {
    SessionHarness harness(TicketWithAHold());
    harness.Error(Opcode::kAttachSession, Arrive(harness).request_id, code);
    ASSERT_TRUE(harness.opened().has_value());
    EXPECT_EQ(harness.opened()->status, status) << code;
    EXPECT_FALSE(harness.dialed().has_value());
    EXPECT_TRUE(harness.completed().empty());
  }
}

TEST(SessionTicket, AMaximumHoldGoesOnToBeCounted) {
  SessionHarness harness(TicketWithAHold(60'000));  // granted at cluster time 50,002
  harness.stamp().set_cluster_time_ms(80'001);      // the hello makes it 80,002
  const LocalTime sent_at = harness.now();
  harness.AttachReply(Arrive(harness), 2);
  const AcquireDone hold = harness.completed().begin()->second;
  EXPECT_EQ(hold.hold_deadline, AddMs(sent_at, 30'000));
}

TEST(SessionTicket, AHoldThatWasRevokedOnTheWayArrivesAsLost) {
  SessionHarness harness(TicketWithAHold());
  harness.AttachReply(Arrive(harness), 2, {}, SessionHarness::Revoked(1));
  EXPECT_EQ(harness.opened()->status, OpenStatus::kOpened);
  ASSERT_EQ(harness.completed().size(), 1u);
  const OperationId hold = harness.completed().begin()->first;
  EXPECT_TRUE(harness.HoldIsRevoked(hold));
  harness.Release(hold);
  EXPECT_EQ(harness.TakeNext<pb::ReleaseRequest>().message.acquire_id(), 1u);
}

TEST(SessionTicket, IsNotWrittenWhileALockIsConverted) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Convert(hold, LockMode::kShared);
  pb::SessionTicket ticket;
  EXPECT_NE(harness.fsm().WriteTicket(harness.now(), &ticket), "");
  EXPECT_TRUE(harness.IsHeld(hold));
}

TEST(SessionTicket, IsNotWrittenWhileItIsUnknownWhatAReleaseHasToName) {
  SessionHarness harness;
  harness.Open();
  const OperationId hold = harness.AcquireAndGrant("a", 42);
  harness.Convert(hold, LockMode::kShared);
  harness.Release(hold);
  pb::SessionTicket ticket;
  EXPECT_NE(harness.fsm().WriteTicket(harness.now(), &ticket), "");
  EXPECT_EQ(harness.state(), SessionState::kHealthy);
}

TEST(SessionTicket, ItsTextIsWholeOrNone) {
  pb::SessionTicket read;
  const std::string text = TicketText(TicketWithAHold());
  ASSERT_TRUE(ReadTicketText(text, &read));
  EXPECT_EQ(TicketText(read), text);
  EXPECT_EQ(text.find_first_of(" \n=+/"), std::string::npos);
  for (size_t i = 0; i < text.size(); ++i) {
    EXPECT_FALSE(ReadTicketText(text.substr(0, i), &read)) << i;
    std::string damaged = text;
    damaged[i] = damaged[i] == 'A' ? 'z' : 'A';
    // The last character includes padding bits.
    if (i + 1 < text.size()) {
      EXPECT_FALSE(ReadTicketText(damaged, &read)) << i;
    }
  }
}

TEST(SessionTicket, KeepsAllThatWasAskedFor) {
  SessionHarness harness;
  harness.Open();
  const LockRequest request{
      .claims = {{.name = "b", .mode = LockMode::kShared}, {.name = "a", .permits = 1, .of = 3}},
      .options = {.at_least = std::chrono::seconds(1), .lock_delay = std::chrono::seconds(2)}};
  harness.AcquireAndGrant(request, 42);
  const pb::SessionTicket ticket = TicketOf(harness);
  const AcquireSpec spec = MakeAcquireSpec(ticket.holds(0).request());
  EXPECT_EQ(spec.name, "a");
  EXPECT_EQ(spec.options.mode, LockMode::kPermits);
  EXPECT_EQ(spec.options.of, 3u);
  EXPECT_EQ(spec.options.at_least, std::chrono::seconds(1));
  EXPECT_EQ(spec.options.lock_delay, std::chrono::seconds(2));
  ASSERT_EQ(spec.also.size(), 1u);
  EXPECT_EQ(spec.also[0].name, "b");
  EXPECT_EQ(spec.also[0].mode, LockMode::kShared);
}

}  // namespace
}  // namespace lockd::client
