// Tests of the quotas of connections and requests, and of the replies about usage, on three nodes.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/policy_wire.h"
#include "server/node/clients/access/connection_quota.h"
#include "server/node/clients/access/request_rate.h"
#include "server/node/clients/access/usage_requests.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class Quotas : public ::testing::Test {
 protected:
  using Session = TestClient::Session;

  Quotas() {
    env_.on_actions = [this](int /*node*/, const NodeActions& actions) {
      audit_.insert(audit_.end(), actions.audit.begin(), actions.audit.end());
    };
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    env_.RunFor(200);
    LimitAnn({});
  }
  // The client has no features.
  TestClient As(const std::string& who, int node = 0, uint64_t features = 0) {
    pb::ClientHello hello;
    hello.set_features(features);
    return {env_,
            node == 0 ? leader_ : node,
            {.address = who + ":1", .is_encrypted = true, .certificate_name = who},
            hello};
  }
  void LimitAnn(const QuotaLimits& limits) {
    Policy policy{.rules = {{{"admin"}, {Verb::kLock, Verb::kRead, Verb::kPolicy}, {""}},
                            {{"ann", "ben"}, {Verb::kLock, Verb::kRead}, {""}}}};
    if (limits != QuotaLimits{}) policy.quotas = {{{"ann"}, limits}};
    pb::SetPolicyRequest request;
    FillPolicy(policy, request.mutable_policy());
    As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, request);
    env_.RunFor(100);
  }
  // Returns the name of the limit that refuses a read, or "" if it is served.
  static std::string LimitOfRead(TestClient& client, bool is_stale = false) {
    pb::GetLockRequest request;
    request.set_name("a");
    request.set_stale(is_stale);
    const Received reply = client.CallAny(Opcode::kGetLock, request);
    return reply.is_error() ? reply.As<pb::Error>().limit_name() : "";
  }
  pb::QuotaUsage UsageOfAnn(Quota quota) {
    pb::ListUsageRequest request;
    request.set_principal("ann");
    return As("admin")
        .Call<pb::ListUsageReply>(Opcode::kListUsage, request)
        .principals(0)
        .quotas(static_cast<int>(quota));
  }
  void KeepAliveFor(int seconds, TestClient& client, const Session& session) {
    for (int i = 0; i < seconds; ++i) {
      env_.RunFor(1'000);
      client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
    }
  }

  NodeEnv env_{3, [](NodeOptions& options) {
                 options.peer_features |= kPeerFeatureOnlyTls;
                 options.audit = AuditLevel::kChanges;
               }};
  int leader_ = 0;
  std::vector<Fields> audit_;
};

TEST(RequestRate, AllowsABurstOfOneSecondAndThenTheRate) {
  RequestRate rate;
  const LocalTime start = AddMs(LocalTime{0}, 7'000);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(rate.Take(start, 10), 0);
  EXPECT_EQ(rate.Take(start, 10), 100);
  EXPECT_EQ(rate.Take(AddMs(start, 99), 10), 1);
  EXPECT_EQ(rate.Take(AddMs(start, 100), 10), 0);
  EXPECT_EQ(rate.Take(AddMs(start, 100), kNoQuota), 0);
  EXPECT_EQ(rate.PerSecond(AddMs(start, 1'500)), 14u);
  EXPECT_EQ(rate.PerSecond(AddMs(start, 2'000)), 0u);
}

TEST_F(Quotas, TheRateIsSharedByConnectionsAndSparesOtherPrincipals) {
  LimitAnn({.requests_per_s = 1});
  TestClient first = As("ann");
  EXPECT_EQ(LimitOfRead(first), "");
  first.Disconnect();
  TestClient second = As("ann");
  EXPECT_EQ(LimitOfRead(second), "quota.requests_per_s");
  TestClient ben = As("ben");
  for (int i = 0; i < 5; ++i) EXPECT_EQ(LimitOfRead(ben), "");
  TestClient elsewhere = As("ann", OtherThan(leader_));
  EXPECT_EQ(LimitOfRead(elsewhere, true), "");
  EXPECT_EQ(LimitOfRead(elsewhere, true), "quota.requests_per_s");
  env_.RunFor(1'020);
  EXPECT_EQ(LimitOfRead(second), "");
}

TEST_F(Quotas, WhatKeepsOrGivesUpALockPassesAtAnyRate) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  const uint64_t token = ann.Acquire(session, "a").grant().token();
  ann.Acquire(session, "a", -1);
  LimitAnn({.requests_per_s = 0});

  const uint32_t refused = ann.Send(Opcode::kAcquire, TestClient::AcquireOf(session, "b", -1));
  ann.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
  const auto reply = ann.ReplyTo(refused).value().As<pb::AcquireReply>();
  EXPECT_EQ(reply.result(), pb::ACQUIRE_RESULT_LIMIT);
  EXPECT_THAT(reply.limit_message(),
              ::testing::StartsWith("ann has reached its quota.requests_per_s of 0"));
  pb::SetValueRequest set;
  set.mutable_mutation()->set_session_id(session.id);
  set.mutable_mutation()->set_sequence(++session.sequence);
  set.set_acquire_id(1);
  EXPECT_EQ(ann.Call<pb::SetValueReply>(Opcode::kSetValue, set).limit_message(),
            reply.limit_message());

  TestClient again = As("ann");
  again.Attach(session);
  again.Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
  pb::ReconcileRequest reconcile;
  *reconcile.mutable_mutation() = set.mutation();
  reconcile.mutable_mutation()->set_sequence(++session.sequence);
  reconcile.set_watermark(session.sequence - 1);
  for (const uint64_t id : {1u, 2u}) reconcile.add_live_acquire_ids(id);
  EXPECT_EQ(again.Call<pb::ReconcileReply>(Opcode::kReconcile, reconcile).released(), 0u);
  pb::PingRequest ping;
  ping.set_session_id(session.id);
  ping.set_epoch(session.epoch);
  again.Call<pb::PingReply>(Opcode::kPing, ping);
  pb::CancelRequest cancel;
  *cancel.mutable_mutation() = set.mutation();
  cancel.mutable_mutation()->set_sequence(++session.sequence);
  cancel.set_acquire_id(2);
  EXPECT_EQ(again.Call<pb::CancelReply>(Opcode::kCancel, cancel).result(),
            pb::CANCEL_RESULT_CANCELLED);
  EXPECT_EQ(again.Release(session, "a", token).result(), pb::RELEASE_RESULT_RELEASED);
  pb::CloseSessionRequest close;
  close.set_session_id(session.id);
  again.Call<pb::CloseSessionReply>(Opcode::kCloseSession, close);
}

TEST_F(Quotas, ARetryAboveTheRateGetsItsGrantAndARefusalIsNotLogged) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  const pb::AcquireRequest acquire = TestClient::AcquireOf(session, "a", 0);
  const uint64_t token = ann.Call<pb::AcquireReply>(Opcode::kAcquire, acquire).grant().token();
  LimitAnn({.requests_per_s = 0});
  env_.Crash(leader_);
  leader_ = env_.AwaitLeader();
  TestClient again = As("ann");
  const pb::AcquireRequest next = TestClient::AcquireOf(session, "b", 0);
  EXPECT_EQ(again.CallError(Opcode::kAcquire, next).code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED)
      << "without an attach, the refusal must not be final";
  again.Attach(session);
  EXPECT_EQ(again.Call<pb::AcquireReply>(Opcode::kAcquire, acquire).grant().token(), token);
  const size_t entries = env_.log(leader_).size();
  EXPECT_EQ(again.Call<pb::AcquireReply>(Opcode::kAcquire, next).result(),
            pb::ACQUIRE_RESULT_LIMIT);
  EXPECT_EQ(env_.log(leader_).size(), entries);
}

TEST_F(Quotas, ARefusedRequestStillAcknowledgesOutcomes) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  ann.Acquire(session, "a");
  ann.Acquire(session, "a", 10);
  env_.RunFor(200);
  LimitAnn({.requests_per_s = 0});
  pb::AttachSessionRequest attach;
  attach.set_session_id(session.id);
  attach.set_nonce(session.nonce);
  ASSERT_EQ(ann.Call<pb::AttachSessionReply>(Opcode::kAttachSession, attach).outcomes_size(), 1);
  pb::AcquireRequest refused = TestClient::AcquireOf(session, "b", 0);
  refused.mutable_mutation()->add_acknowledged_acquire_ids(2);
  ann.Call<pb::AcquireReply>(Opcode::kAcquire, refused);
  EXPECT_EQ(ann.Call<pb::AttachSessionReply>(Opcode::kAttachSession, attach).outcomes_size(), 0);
}

TEST_F(Quotas, ADeniedOrInvalidRequestStillAcknowledgesOutcomes) {
  TestClient ann = As("ann", leader_, kClientFeatureDenials);
  Session session = ann.Open();
  ann.Acquire(session, "a");
  ann.Acquire(session, "a", 10);
  ann.Acquire(session, "a", 10);
  env_.RunFor(200);
  const auto outcomes_after = [&](const std::string& name, uint64_t id, pb::ErrorCode expected) {
    pb::AcquireRequest refused = TestClient::AcquireOf(session, name, 0);
    refused.mutable_mutation()->add_acknowledged_acquire_ids(id);
    EXPECT_EQ(ann.CallAny(Opcode::kAcquire, refused).As<pb::Error>().code(), expected);
    pb::AttachSessionRequest attach;
    attach.set_session_id(session.id);
    attach.set_nonce(session.nonce);
    return ann.Call<pb::AttachSessionReply>(Opcode::kAttachSession, attach).outcomes_size();
  };
  EXPECT_EQ(outcomes_after(std::string(2'000, 'n'), 2, pb::ERROR_CODE_INVALID_ARGUMENT), 1);
  pb::SetPolicyRequest request;
  FillPolicy({.rules = {{{"admin"}, {Verb::kPolicy}, {""}}, {{"ann"}, {Verb::kLock}, {"a"}}}},
             request.mutable_policy());
  As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, request);
  EXPECT_EQ(outcomes_after("b", 3, pb::ERROR_CODE_PERMISSION_DENIED), 0);
}

TEST_F(Quotas, ARelayedClientCountsAsItsOwnPrincipal) {
  TestClient ann = As("ann", OtherThan(leader_), kClientFeatureSimple);
  Session session = ann.Open(60'000);
  LimitAnn({.requests_per_s = 0});
  EXPECT_EQ(ann.Acquire(session, "a").limit_name(), "quota.requests_per_s");
  const auto list =
      As("admin").Call<pb::ListSessionsReply>(Opcode::kListSessions, pb::ListSessionsRequest());
  EXPECT_EQ(list.sessions(0).address(), "ann:1");
  EXPECT_EQ(list.sessions(0).transport(), pb::TRANSPORT_TLS);

  LimitAnn({.connections = 0});
  TestClient again = As("ann", OtherThan(leader_), kClientFeatureSimple);
  again.Attach(session);
  KeepAliveFor(12, again, session);
  EXPECT_EQ(again.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(Quotas, AnExcessConnectionGetsNoWorkUntilThereIsRoom) {
  LimitAnn({.connections = 1});
  TestClient first = As("ann");
  TestClient second = As("ann");
  TestClient third = As("ann");
  EXPECT_EQ(LimitOfRead(first), "");
  EXPECT_EQ(LimitOfRead(second), "quota.connections");
  EXPECT_EQ(second.CallError(Opcode::kOpenSession, pb::OpenSessionRequest()).limit_name(),
            "quota.connections");
  first.Disconnect();
  env_.RunFor(20);
  EXPECT_EQ(LimitOfRead(second), "");
  env_.RunFor(6'000);
  EXPECT_FALSE(second.WasClosed());
  EXPECT_TRUE(third.WasClosed());
  EXPECT_EQ(UsageOfAnn(Quota::kConnections).used(), 1u);
}

TEST_F(Quotas, SessionsReattachAboveTheQuotaEvenDuringAFloodOfConnections) {
  TestClient old = As("ann");
  Session session = old.Open();
  LimitAnn({.connections = 1});
  const auto flood = [&] {
    for (size_t i = 0; i < 3 * ConnectionQuota::kSpareExcess; ++i) As("ann");
  };
  flood();
  TestClient again = As("ann");
  again.Attach(session);
  flood();
  EXPECT_EQ(UsageOfAnn(Quota::kConnections).used(), 1 + 2 + ConnectionQuota::kSpareExcess);
  KeepAliveFor(12, again, session);
  EXPECT_EQ(again.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(UsageOfAnn(Quota::kConnections).used(), 2u);
}

TEST_F(Quotas, AFloodOfConnectionsDoesNotDisplaceARelayedSession) {
  Session session = As("ann").Open(60'000);
  LimitAnn({.connections = 0});
  TestClient relayed = As("ann", OtherThan(leader_), kClientFeatureSimple);
  relayed.Attach(session);
  for (size_t i = 0; i < 3 * ConnectionQuota::kSpareExcess; ++i) As("ann", OtherThan(leader_));
  ASSERT_FALSE(relayed.WasClosed());
  EXPECT_EQ(relayed.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(Quotas, OneRelayedSessionKeepsOnlyABoundedNumberOfConnectionsOpen) {
  Session session = As("ann").Open(60'000);
  LimitAnn({.connections = 0});
  constexpr size_t kAllowed = 2 + ConnectionQuota::kSpareExcess;
  std::vector<TestClient> clients;
  for (size_t i = 0; i < 4 * kAllowed; ++i) {
    clients.push_back(As("ann", OtherThan(leader_), kClientFeatureSimple));
    if (!clients.back().WasClosed()) clients.back().Attach(session);
  }
  const auto open = std::count_if(clients.begin(), clients.end(),
                                  [](const TestClient& client) { return !client.WasClosed(); });
  EXPECT_LE(static_cast<size_t>(open), 2 * kAllowed);
}

TEST_F(Quotas, StandbysAreLimitedButTakeNoPlace) {
  LimitAnn({.connections = 1});
  const TestClient standby = As("ann", leader_, kClientFeatureStandby);
  EXPECT_TRUE(As("ann", leader_, kClientFeatureStandby).WasClosed());
  TestClient ann = As("ann");
  EXPECT_EQ(LimitOfRead(ann), "");
  EXPECT_FALSE(standby.WasClosed());
}

TEST_F(Quotas, SparesTakeNoPlaceUntilTheirFirstRequest) {
  constexpr uint64_t kFeatures = kClientFeatureLeaderPoll | kClientFeatureSpare;
  LimitAnn({.connections = 1});
  audit_.clear();
  TestClient spare = As("ann", leader_, kFeatures);
  env_.RunFor(2 * env_.options(leader_).hello_timeout_ms);
  EXPECT_FALSE(spare.WasClosed());
  EXPECT_THAT(audit_, ::testing::IsEmpty());
  // With no room for a second spare, this is an ordinary connection.
  TestClient ann = As("ann", leader_, kFeatures);
  EXPECT_FALSE(env_.node(leader_).IsSpareClient(ann.connection()));
  EXPECT_EQ(LimitOfRead(ann), "");
  EXPECT_EQ(LimitOfRead(spare), "quota.connections");
}

TEST_F(Quotas, DeclinedSparesTakeNoPlaceAndFitTheRoomThatIsLeft) {
  constexpr uint64_t kFeatures = kClientFeatureLeaderPoll | kClientFeatureSpare;
  constexpr size_t kQuota = 2 * ConnectionQuota::kSpareExcess;
  LimitAnn({.connections = kQuota});
  std::vector<TestClient> clients;
  for (size_t i = 0; i < 2 * kQuota; ++i) clients.push_back(As("ann", leader_, kFeatures));
  TestClient ann = As("ann");
  EXPECT_EQ(LimitOfRead(ann), "");
  for (size_t i = kQuota; i + 1 < clients.size(); ++i) EXPECT_EQ(LimitOfRead(clients[i]), "");
  EXPECT_EQ(LimitOfRead(clients.back()), "quota.connections");
}

TEST_F(Quotas, RefusalsAreAllCountedButSeldomAudited) {
  LimitAnn({.locks = 0});
  TestClient ann = As("ann");
  Session session = ann.Open(60'000);
  audit_.clear();
  for (int i = 0; i < 5; ++i) ann.Acquire(session, "a");
  env_.RunFor(Tenants::kAuditPauseMs + 100);
  EXPECT_EQ(ann.Acquire(session, "a").limit_message(),
            "ann has reached its quota.locks of 0 (see lockctl usage)");
  EXPECT_EQ(UsageOfAnn(Quota::kLocks).refusals(), 6u);
  const auto line = [](const char* refusals) {
    return Fields{{"event", "quota"},
                  {"principal", "ann"},
                  {"quota", "locks"},
                  {"limit", "0"},
                  {"refusals", refusals}};
  };
  EXPECT_THAT(audit_, ::testing::ElementsAre(line("1"), line("5")));
}

TEST_F(Quotas, UsageIsPagedAndOthersNeedTheRightPolicy) {
  constexpr size_t kTeams = 2'000;
  for (size_t i = 0; i < kTeams; ++i) As(absl::StrCat("team-", i)).Disconnect();
  TestClient ann = As("ann");
  TestClient admin = As("admin");
  std::set<std::string> seen;
  pb::ListUsageRequest request;
  EXPECT_EQ(ann.Call<pb::ListUsageReply>(Opcode::kListUsage, request).principals_size(), 1);
  do {
    const auto page = admin.Call<pb::ListUsageReply>(Opcode::kListUsage, request);
    ASSERT_LE(page.principals_size(), UsageRequests::kPrincipalsPerPage);
    for (const auto& usage : page.principals()) ASSERT_TRUE(seen.insert(usage.principal()).second);
    request.set_cursor(page.next_cursor());
  } while (!request.cursor().empty());
  EXPECT_EQ(seen.size(), kTeams + 2);
  request.set_principal("admin");
  EXPECT_THAT(ann.CallError(Opcode::kListUsage, request).message(),
              ::testing::HasSubstr("needs the verb policy"));
}

}  // namespace
}  // namespace lockd::node
