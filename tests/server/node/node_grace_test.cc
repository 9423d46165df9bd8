// Which connections start the disconnect grace when they close. tests/model/lease.pml checks the
// same rule against all orders of events.

#include <cstdint>
#include <ostream>
#include <string>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

// A request that binds an existing session to a connection, and its path to the leader.
struct BindingCase {
  enum class Request : uint8_t { kAttach, kOpen, kTransfer };
  std::string name;
  Request request = Request::kAttach;
  bool is_relayed = false;
  friend void PrintTo(const BindingCase& each, std::ostream* out) { *out << each.name; }
};

// A session with a grace holds the lock "a".
class Grace : public testing::TestWithParam<BindingCase> {
 protected:
  using Request = BindingCase::Request;
  using Session = TestClient::Session;
  static constexpr int64_t kTtlMs = 10'000;
  static constexpr int64_t kGraceMs = 3'000;

  static pb::PingRequest PingOf(const Session& session) {
    pb::PingRequest request;
    request.set_session_id(session.id);
    request.set_epoch(session.epoch);
    return request;
  }

  void SetUp() override {
    // Node 1 will be slow to notice that it has been deposed, as a distant leader is.
    env_.options(1).election_ms_min = 2'000;
    env_.options(1).election_ms_max = 3'000;
    env_.StartAll();
    pb::TransferLeadershipRequest transfer;
    transfer.set_to_node_id(1);
    TestClient(env_, env_.AwaitLeader()).Send(Opcode::kTransferLeadership, transfer);
    ASSERT_TRUE(env_.RunUntil([&] { return env_.leader() == 1; }));
    TestClient opener(env_, leader_);
    session_ = opener.Open(kTtlMs, kGraceMs);
    opener.Acquire(session_, "a");
  }

  TestClient Connect() {
    const int node = GetParam().is_relayed ? OtherThan(leader_, deposed_) : leader_;
    return {env_, node, TestClient::Features{kClientFeatureRelay}};
  }

  // Sends the request of this case. A transfer is the retry of one that has changed the nonce.
  uint32_t SendRequest(TestClient& client) const {
    if (GetParam().request == Request::kOpen) {
      pb::OpenSessionRequest open;
      open.set_nonce(session_.nonce);
      open.set_ttl_ms(kTtlMs);
      open.set_grace_ms(kGraceMs);
      return client.Send(Opcode::kOpenSession, open);
    }
    const bool is_transfer = GetParam().request == Request::kTransfer;
    pb::AttachSessionRequest attach;
    attach.set_session_id(session_.id);
    attach.set_nonce(is_transfer ? std::string(kNonceBytes, 'o') : session_.nonce);
    if (is_transfer) attach.set_new_nonce(session_.nonce);
    return client.Send(Opcode::kAttachSession, attach);
  }

  // Returns the session with its new epoch.
  Session Bind(TestClient& client) {
    const uint32_t request = SendRequest(client);
    env_.RunFor(50);
    const Received reply = client.ReplyTo(request).value();
    EXPECT_FALSE(reply.is_error()) << reply.As<pb::Error>().message();
    Session bound = session_;
    bound.epoch = GetParam().request == Request::kOpen ? reply.As<pb::OpenSessionReply>().epoch()
                                                       : reply.As<pb::AttachSessionReply>().epoch();
    return bound;
  }

  bool IsHeld() { return TestClient(env_, leader_).Get("a").status() == pb::LOCK_STATUS_HELD; }

  void ExpectEndAfter(int64_t ms) {
    env_.RunFor(ms - 250);
    EXPECT_TRUE(IsHeld());
    env_.RunFor(ServerDurationMs(ms) - ms + 500);
    EXPECT_FALSE(IsHeld());
  }

  NodeEnv env_{3};
  int leader_ = 1;
  int deposed_ = 0;
  Session session_;
};

//   client ── attach ──► proxy ····················► new leader: binds, sees the close
//          ── attach ──► old leader ── ping ── ping ── ping
TEST_P(Grace, ALateRequestDoesNotEndASessionThatADeposedLeaderConfirms) {
  TestClient holder(env_, leader_);
  holder.Attach(session_);
  deposed_ = leader_;
  env_.Isolate(deposed_);
  leader_ = AwaitLeaderOtherThan(env_, deposed_);
  env_.RunFor(10);

  TestClient abandoned = Connect();
  Bind(abandoned);
  abandoned.Disconnect();

  int pings = 0;
  for (; !holder.CallAny(Opcode::kPing, PingOf(session_)).is_error(); ++pings) env_.RunFor(100);
  ASSERT_GT(pings, 2) << "the old leader has stepped down too soon for this test";
  // The client counts a whole grace from its last answered ping, 100 ms ago.
  env_.RunFor(kGraceMs - 100);
  EXPECT_TRUE(IsHeld());
}

TEST_P(Grace, StartsAfterAPingWithTheEpoch) {
  TestClient client = Connect();
  client.Call<pb::PingReply>(Opcode::kPing, PingOf(Bind(client)));
  client.Disconnect();
  ExpectEndAfter(kGraceMs);
}

// A client can send all of these before it has the reply, and then abandon the connection.
TEST_P(Grace, DoesNotStartAfterRequestsWithoutTheEpoch) {
  TestClient client = Connect();
  Bind(client);
  client.CallError(Opcode::kPing, PingOf(session_));
  client.CallError(Opcode::kPing, PingOf({.id = session_.id, .epoch = 0, .nonce = {}}));
  client.Acquire(session_, "b");
  client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session_));
  client.Disconnect();
  ExpectEndAfter(kTtlMs);
}

TEST_P(Grace, NeedsAnotherPingForEachEpoch) {
  TestClient client = Connect();
  client.Call<pb::PingReply>(Opcode::kPing, PingOf(Bind(client)));
  Bind(client);
  client.Disconnect();
  ExpectEndAfter(kTtlMs);
}

TEST_P(Grace, DoesNotStartIfTheConnectionClosesBeforeTheCommit) {
  TestClient client = Connect();
  for (int id = 1; id <= 3; ++id) env_.HoldDisk(id);
  SendRequest(client);
  env_.Settle();
  client.Disconnect();
  env_.Settle();
  for (int id = 1; id <= 3; ++id) env_.ReleaseDisk(id);
  ExpectEndAfter(kTtlMs);
}

TEST_P(Grace, AppliesAgainWhenTheClientHasRecoveredFromALateRequest) {
  TestClient holder(env_, leader_);
  holder.Attach(session_);
  TestClient abandoned = Connect();
  Bind(abandoned);
  abandoned.Disconnect();
  EXPECT_EQ(holder.CallError(Opcode::kPing, PingOf(session_)).code(), pb::ERROR_CODE_STALE_EPOCH);
  holder.Attach(session_);
  holder.Call<pb::PingReply>(Opcode::kPing, PingOf(session_));
  holder.Disconnect();
  ExpectEndAfter(kGraceMs);
}

INSTANTIATE_TEST_SUITE_P(
    Requests, Grace,
    testing::Values(BindingCase{"Attach", BindingCase::Request::kAttach, false},
                    BindingCase{"Open", BindingCase::Request::kOpen, false},
                    BindingCase{"Transfer", BindingCase::Request::kTransfer, false},
                    BindingCase{"RelayedAttach", BindingCase::Request::kAttach, true},
                    BindingCase{"RelayedOpen", BindingCase::Request::kOpen, true}),
    testing::PrintToStringParamName());

}  // namespace
}  // namespace lockd::node
