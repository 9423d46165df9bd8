// The exchanges of the HTTP API against real nodes, with time and the order of frames under the
// test's control.
#include <gmock/gmock.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "server/api/exchange.h"
#include "server/api/routes.h"
#include "tests/server/node/node_env.h"

namespace lockd::api {
namespace {

using node::OtherThan;

// One HTTP request on a connection of its own.
struct HttpCall {
  HttpCall(node::NodeEnv& env, int node)
      : at(node), client(env, node, node::TestClient::Features{kLinkFeatures}) {}

  // Zero until there is a response.
  [[nodiscard]] int status() const {
    return exchange->response() ? exchange->response()->status : 0;
  }
  [[nodiscard]] std::string Field(const std::string& key) const {
    const std::string body = exchange->response().value().body;
    const size_t begin = body.find("\"" + key + "\":\"") + key.size() + 4;
    return body.substr(begin, body.find('"', begin) - begin);
  }

  int at;
  node::TestClient client;
  LinkState link;
  std::unique_ptr<Exchange> exchange;
  bool is_frozen = false;  // nothing is sent or received
  bool is_closed = false;
  std::vector<Opcode> sent;
  std::string stream;
};

class ApiCluster {
 public:
  // Without `knows_open_index`, no open carries its acquire, as at a node that has just started.
  explicit ApiCluster(bool knows_open_index = true) : knows_open_index_(knows_open_index) {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    follower_ = OtherThan(leader_);
    env_.RunFor(200);
  }

  HttpCall& Begin(int node, const http::Request& request) {
    HttpCall& call = calls_.emplace_back(env_, node);
    call.link.random = Random(calls_.size());
    if (knows_open_index_) call.link.cluster.open_index = env_.node(node).database().open_index();
    call.exchange = std::get<0>(MakeExchange(request, &call.link));
    call.exchange->Start(env_.now());
    return call;
  }
  HttpCall& Acquire(int node, const std::string& fields) {
    return Begin(node, {.target = "/v1/leases", .body = "{" + fields + "}"});
  }
  // Requests the lock "a", always with the same secret.
  HttpCall& Idempotent(int node, int64_t wait_ms) {
    return Acquire(node, absl::StrCat(R"("name":"a","ttl_ms":3000,"secret":"0123456789abcdef",)",
                                      R"("wait_ms":)", wait_ms));
  }
  HttpCall& Use(int node, const std::string& verb, const HttpCall& granted) {
    return Begin(node, {.target = "/v1/leases/" + verb,
                        .body = R"({"lease":")" + granted.Field("lease") + R"("})"});
  }
  // Another client takes "a" for longer than any test runs.
  HttpCall& Blocker() {
    HttpCall& call = Acquire(leader_, R"("name":"a","ttl_ms":600000)");
    EXPECT_EQ(Await(call), 201);
    return call;
  }
  void HangUp(HttpCall& call) { call.exchange->Interrupt(Interruption::kHangUp, env_.now()); }

  // Passes in what has arrived, and sends what follows from it. The nodes do not run.
  void Step(HttpCall& call) {
    if (!env_.IsUp(call.at) || call.is_closed) return;
    call.link.cluster.id = env_.node(call.at).database().cluster_id();
    for (const node::Received& frame : call.client.Receive()) {
      call.exchange->OnFrame({frame.header, frame.payload}, env_.now());
    }
    call.exchange->OnTime(env_.now());
    for (const NodeRequest& request : call.exchange->TakeRequests()) {
      call.sent.push_back(request.header.opcode);
      call.client.SendFrame(request.header, request.payload);
    }
    call.stream += call.exchange->TakeStream();
    if (call.status() == 503 && call.exchange->is_done()) {
      call.client.Disconnect();
      call.is_closed = true;
    }
  }
  void Pass(int64_t ms) {
    for (; ms > 0; ms -= 10) {
      for (HttpCall& call : calls_) {
        if (!call.is_frozen) Step(call);
      }
      env_.RunFor(10);
    }
  }
  int Await(const HttpCall& call) {
    for (int i = 0; i < 1'000 && call.status() == 0; ++i) Pass(10);
    return call.status();
  }
  lockd::pb::LockRecord Lock() { return node::TestClient(env_, env_.AwaitLeader()).Get("a"); }
  uint64_t Sessions() { return env_.node(env_.AwaitLeader()).database().session_count(); }
  void Revoke() {
    lockd::pb::UnlockRequest unlock;
    unlock.set_name("a");
    node::TestClient(env_, leader_).Call<lockd::pb::UnlockReply>(Opcode::kUnlock, unlock);
  }

  bool knows_open_index_;
  node::NodeEnv env_{3};
  int leader_ = 0;
  int follower_ = 0;
  std::deque<HttpCall> calls_;
};

class ApiExchanges : public ::testing::Test, public ApiCluster {};

class ApiOneCommit : public ApiExchanges {
 protected:
  // Lets the call's request take effect, and replaces its reply with the error of a failover.
  void LoseReply(HttpCall& call) {
    Step(call);
    env_.RunFor(10);
    FailRequest(call, call.client.Receive().at(0).header);
  }
  void FailRequest(HttpCall& call, FrameHeader header) {
    pb::Error error;
    error.set_code(pb::ERROR_CODE_NOT_LEADER);
    header.flags = kFlagReply | kFlagError;
    call.exchange->OnFrame({header, error.SerializeAsString()}, env_.now());
  }
};

// ---- One commit for a request

TEST_F(ApiOneCommit, AGrantAFailedTryAndAReleaseAreOneRequestEach) {
  HttpCall& grant = Acquire(leader_, R"("name":"a")");
  ASSERT_EQ(Await(grant), 201);
  EXPECT_EQ(Await(Idempotent(follower_, 0)), 409);
  EXPECT_EQ(Await(Use(follower_, "release", grant)), 200);
  EXPECT_EQ(Await(Use(follower_, "release", grant)), 410);
  for (const HttpCall& call : calls_) EXPECT_EQ(call.sent.size(), 1u);
}

TEST_F(ApiOneCommit, AnOpenThatArrivesAfterItsRefusalTakesNoLock) {
  HttpCall& blocker = Blocker();
  HttpCall& call = Idempotent(leader_, 0);
  const NodeRequest late = call.exchange->TakeRequests().at(0);
  FailRequest(call, late.header);
  HttpCall& outdated = Acquire(leader_, R"("name":"b")");
  outdated.is_frozen = true;
  ASSERT_EQ(Await(call), 409);
  ASSERT_EQ(Await(Use(leader_, "release", blocker)), 200);
  call.client.SendFrame(late.header, late.payload);
  Pass(100);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_FREE);
  EXPECT_EQ(Await(Idempotent(leader_, 0)), 201);
  outdated.is_frozen = false;
  EXPECT_EQ(Await(outdated), 201);
}

TEST_F(ApiOneCommit, AnOpenThatArrivesAfterItsRetryWasReleasedTakesNoLongLease) {
  const std::string fields = R"("name":"a","ttl_ms":600000,"secret":"0123456789abcdef")";
  HttpCall& first = Acquire(follower_, fields);
  first.is_frozen = true;
  HttpCall& retry = Acquire(leader_, fields);
  ASSERT_EQ(Await(retry), 201);
  ASSERT_EQ(Await(Use(leader_, "release", retry)), 200);
  Step(first);
  Pass(100);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_FREE);
}

TEST_F(ApiOneCommit, AHangUpAfterALostReplyGivesTheLockBack) {
  HttpCall& call = Acquire(leader_, R"("name":"a")");
  LoseReply(call);
  ASSERT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_HELD);
  HangUp(call);
  EXPECT_EQ(Await(call), 400);
  EXPECT_EQ(Sessions(), 0u);
}

TEST_F(ApiOneCommit, AReleaseWhoseReplyIsLostStillReportsTheTruth) {
  for (const bool is_revoked : {false, true}) {
    HttpCall& grant = Blocker();
    if (is_revoked) Revoke();
    HttpCall& release = Use(leader_, "release", grant);
    LoseReply(release);
    EXPECT_EQ(Await(release), is_revoked ? 410 : 200);
  }
  HttpCall& expired = Idempotent(leader_, 0);
  ASSERT_EQ(Await(expired), 201);
  Pass(4'000);
  HttpCall& release = Use(leader_, "release", expired);
  LoseReply(release);
  EXPECT_EQ(Await(release), 410);
}

// ---- The life of a lease

TEST_F(ApiExchanges, ALeaseWorksAtAnyNodeAndItsSecretStartsANewOneAfterItsEnd) {
  HttpCall& first = Idempotent(follower_, 0);
  ASSERT_EQ(Await(first), 201);
  EXPECT_EQ(first.sent.size(), 1u);
  Pass(2'000);
  HttpCall& retry = Idempotent(leader_, 0);
  ASSERT_EQ(Await(retry), 201);
  EXPECT_EQ(retry.exchange->response()->body, first.exchange->response()->body);
  Pass(2'000);  // The retry has renewed the lease.
  EXPECT_EQ(Await(Use(leader_, "renew", first)), 200);
  EXPECT_EQ(Await(Use(follower_, "release", first)), 200);
  EXPECT_EQ(Await(Use(leader_, "renew", first)), 410);
  EXPECT_EQ(Sessions(), 0u);

  HttpCall& next = Idempotent(leader_, 0);
  ASSERT_EQ(Await(next), 201);
  EXPECT_EQ(Await(Use(leader_, "release", first)), 410);
  EXPECT_EQ(absl::StrCat(Lock().token()), next.Field("token"));
  EXPECT_NE(next.Field("token"), first.Field("token"));
}

TEST_F(ApiExchanges, ALeaseOutlivesItsConnectionButNotItsTtl) {
  HttpCall& call = Idempotent(leader_, 0);
  ASSERT_EQ(Await(call), 201);
  call.client.Disconnect();
  call.is_frozen = true;
  Pass(2'900);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_HELD);
  Pass(700);
  EXPECT_EQ(Await(Use(leader_, "renew", call)), 410);
  EXPECT_EQ(Sessions(), 0u);
}

TEST_F(ApiExchanges, ARefusedRequestLeavesNoSession) {
  Blocker();
  EXPECT_EQ(Await(Idempotent(follower_, 0)), 409);
  EXPECT_EQ(Await(Idempotent(follower_, 200)), 409);
  EXPECT_EQ(Await(Acquire(leader_, R"("locks":[{"name":"b"},{"name":"b"}])")), 400);
  EXPECT_EQ(Await(Acquire(leader_, R"("name":"b","ttl_ms":5)")), 400);
  EXPECT_EQ(Sessions(), 1u);
}

TEST_F(ApiExchanges, ARevokedHoldIsLostAndPassesOnOnlyAtItsRelease) {
  HttpCall& call = Idempotent(leader_, 0);
  ASSERT_EQ(Await(call), 201);
  Revoke();
  EXPECT_EQ(Await(Use(follower_, "renew", call)), 410);
  EXPECT_EQ(Await(Idempotent(leader_, 0)), 410);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_HELD);
  EXPECT_EQ(Await(Use(follower_, "release", call)), 410);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_FREE);
}

TEST_F(ApiExchanges, AReleaseSurvivesAConcurrentRenewal) {
  HttpCall& call = Blocker();
  HttpCall& release = Use(leader_, "release", call);
  release.is_frozen = true;
  EXPECT_EQ(Await(Use(follower_, "renew", call)), 200);
  release.is_frozen = false;
  EXPECT_EQ(Await(release), 200);
  EXPECT_EQ(Sessions(), 0u);
}

// ---- Waiting

TEST_F(ApiExchanges, AWaiterKeepsItsPlaceBeyondItsTtlAndAcrossAFailover) {
  HttpCall& blocker = Blocker();
  HttpCall& first = Idempotent(follower_, -1);
  Pass(100);
  HttpCall& second = Acquire(OtherThan(leader_, follower_), R"("name":"a","wait_ms":-1)");
  Pass(4'000);
  env_.Crash(leader_);
  Pass(4'000);
  EXPECT_EQ(Await(Use(follower_, "release", blocker)), 200);
  EXPECT_EQ(Await(first), 201);
  EXPECT_EQ(second.status(), 0);
  HangUp(second);
  EXPECT_EQ(Await(second), 400);
  EXPECT_EQ(Sessions(), 1u);
}

TEST_F(ApiExchanges, ANodeWithoutALeaderGivesUp) {
  env_.Crash(leader_);
  env_.Crash(OtherThan(leader_, follower_));
  EXPECT_EQ(Await(Idempotent(follower_, -1)), 503);
}

TEST_F(ApiExchanges, AHangUpAtAnyStepLeavesNothingBehind) {
  for (const auto& [steps, steps_to_grant] : {std::pair(1, 1), {1, 2}, {2, 2}}) {
    knows_open_index_ = steps_to_grant == 1;
    HttpCall& call = Idempotent(follower_, -1);
    for (int i = 0; i < steps; ++i) {
      Step(call);
      env_.RunFor(10);
    }
    EXPECT_EQ(Lock().status(),
              steps == steps_to_grant ? lockd::pb::LOCK_STATUS_HELD : lockd::pb::LOCK_STATUS_FREE);
    HangUp(call);
    EXPECT_EQ(Await(call), 400);
    EXPECT_EQ(Sessions(), 0u) << steps;
  }
}

TEST_F(ApiExchanges, AStopWithdrawsOnlyARequestThatCannotBeRetried) {
  Blocker();
  HttpCall& idempotent = Idempotent(follower_, -1);
  HttpCall& other = Acquire(follower_, R"("name":"a","wait_ms":-1,"ttl_ms":60000)");
  Pass(100);
  for (HttpCall* const call : {&idempotent, &other}) {
    call->exchange->Interrupt(Interruption::kStop, env_.now());
    EXPECT_EQ(Await(*call), 503);
  }
  EXPECT_EQ(Lock().waiters(), 1u);
}

TEST_F(ApiExchanges, AHangUpDuringALongOutageIsWithdrawnAfterIt) {
  Blocker();
  HttpCall& plain = Acquire(follower_, R"("name":"a","wait_ms":-1,"ttl_ms":600000)");
  HttpCall& idempotent =
      Acquire(follower_, R"("name":"a","wait_ms":-1,"ttl_ms":600000,"secret":"0123456789abcdef")");
  Pass(100);
  env_.Crash(leader_);
  env_.Crash(OtherThan(leader_, follower_));
  HangUp(plain);
  HangUp(idempotent);
  Pass(20'000);
  env_.Start(leader_);
  EXPECT_EQ(Await(plain), 400);
  EXPECT_EQ(Await(idempotent), 400);
  EXPECT_EQ(Lock().waiters(), 0u);
}

TEST_F(ApiExchanges, ATryThatAFailoverDelaysIsWithdrawnByAHangUp) {
  HttpCall& call = Acquire(follower_, R"("name":"a","ttl_ms":600000)");
  env_.Crash(leader_);
  for (int i = 0; i < 500; ++i) {
    HangUp(call);
    Pass(10);
  }
  EXPECT_EQ(call.status(), 400);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_FREE);
}

TEST_F(ApiExchanges, NeitherAWaitNorAFailoverConfirmsALease) {
  HttpCall& blocker = Blocker();
  HttpCall& call =
      Acquire(follower_, R"("name":"a","wait_ms":-1,"ttl_ms":600000,"confirm_within_ms":3000)");
  Pass(4'000);
  env_.Crash(leader_);
  Pass(4'000);
  EXPECT_EQ(Await(Use(follower_, "release", blocker)), 200);
  ASSERT_EQ(Await(call), 201);
  Pass(3'600);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_FREE);
}

TEST_F(ApiExchanges, NoRenewalPromisesMoreThanTheMaximumHold) {
  const LocalTime start = env_.now();
  HttpCall& call = Acquire(leader_, R"("name":"a","max_hold_ms":9000)");
  ASSERT_EQ(Await(call), 201);
  Pass(8'900);
  while (Await(Use(leader_, "renew", call)) == 200) ASSERT_LT(env_.now(), AddMs(start, 9'100));
  // Within the cluster's margin, a release must not hide how the hold ended.
  EXPECT_EQ(Await(Use(leader_, "release", call)), 410);
  EXPECT_EQ(Lock().status(), lockd::pb::LOCK_STATUS_HELD);
  Pass(700);
  EXPECT_EQ(Blocker().Field("previous"), "max_hold");
}

// ---- Requests with the same secret

TEST_F(ApiExchanges, ARetryTakesOverTheWaitAndCanWithdrawIt) {
  Blocker();
  HttpCall& first = Idempotent(follower_, -1);
  Pass(100);
  HttpCall& retry = Idempotent(leader_, -1);
  EXPECT_EQ(Await(first), 503);
  EXPECT_EQ(first.Field("error"), "superseded");
  EXPECT_THAT(first.sent, ::testing::Not(::testing::Contains(Opcode::kAttachSession)));
  EXPECT_EQ(Lock().waiters(), 1u);
  HangUp(retry);
  EXPECT_EQ(Await(retry), 400);
  EXPECT_EQ(Sessions(), 1u);
}

TEST_F(ApiExchanges, ARetryWithAShorterWaitEndsTheWaitEarlier) {
  Blocker();
  for (const int64_t wait_ms : {0, 1'500}) {
    HttpCall& first = Idempotent(follower_, -1);
    Pass(100);
    const LocalTime start = env_.now();
    EXPECT_EQ(Await(Idempotent(leader_, wait_ms)), 409);
    EXPECT_GE(env_.now(), AddMs(start, wait_ms));
    EXPECT_NE(Await(first), 201);
    EXPECT_EQ(Sessions(), 1u);
  }
}

TEST_F(ApiExchanges, ALateHangUpDoesNotFreeTheLockOfARetry) {
  HttpCall& blocker = Blocker();
  HttpCall& first = Idempotent(follower_, -1);
  Pass(100);
  first.is_frozen = true;
  HttpCall& retry = Idempotent(leader_, -1);
  EXPECT_EQ(Await(Use(leader_, "release", blocker)), 200);
  ASSERT_EQ(Await(retry), 201);
  HangUp(first);
  first.is_frozen = false;
  EXPECT_EQ(Await(first), 400);
  EXPECT_THAT(first.sent,
              ::testing::ElementsAre(Opcode::kOpenSession, Opcode::kAcquire, Opcode::kReconcile));
  EXPECT_EQ(absl::StrCat(Lock().token()), retry.Field("token"));
}

// The network has delayed the first attempt, so it has the newest epoch when it hangs up.
TEST_F(ApiExchanges, ADuplicateThatHangsUpDoesNotFreeTheLock) {
  HttpCall& granted = Idempotent(leader_, -1);
  ASSERT_EQ(Await(granted), 201);
  for (int steps = 1; steps <= 2; ++steps) {
    HttpCall& duplicate = Idempotent(follower_, -1);
    for (int i = 0; i < steps; ++i) {
      Step(duplicate);
      env_.RunFor(10);
    }
    HangUp(duplicate);
    EXPECT_EQ(Await(duplicate), 400);
    EXPECT_EQ(absl::StrCat(Lock().token()), granted.Field("token")) << steps;
  }
}

TEST_F(ApiExchanges, AnAbandonedRequestThatAttachesAfterAFailoverYieldsToTheRetry) {
  HttpCall& blocker = Blocker();
  HttpCall& first = Idempotent(follower_, -1);
  Pass(100);
  first.is_frozen = true;
  env_.Crash(leader_);
  const int next = node::AwaitLeaderOtherThan(env_, leader_);
  HttpCall& retry = Idempotent(next, -1);
  Pass(100);
  first.is_frozen = false;
  EXPECT_EQ(Await(first), 503);
  Pass(4'000);
  EXPECT_EQ(Await(Use(next, "release", blocker)), 200);
  EXPECT_EQ(Await(retry), 201);
}

TEST_F(ApiExchanges, ARetryThatMeetsAWithdrawalStartsOver) {
  HttpCall& blocker = Blocker();
  Idempotent(leader_, -1);
  Pass(100);
  HttpCall& second = Idempotent(leader_, -1);
  Pass(100);
  HangUp(second);
  Step(second);  // It cancels the acquire, but does not get to close the session.
  second.is_frozen = true;
  HttpCall& third = Idempotent(follower_, -1);
  Pass(200);
  second.is_frozen = false;
  EXPECT_EQ(Await(second), 400);
  EXPECT_EQ(Await(Use(leader_, "release", blocker)), 200);
  EXPECT_EQ(Await(third), 201);
}

TEST_F(ApiExchanges, AGrantThatIsGivenBackIsNeitherReportedNorCountedAsARelease) {
  ASSERT_EQ(Await(Acquire(leader_, R"("name":"a","ttl_ms":1000)")), 201);
  Pass(1'600);
  HttpCall& first = Idempotent(leader_, -1);
  Pass(10);
  first.is_frozen = true;
  const uint64_t unused_token = Lock().token();
  ASSERT_NE(unused_token, 0u);
  HangUp(first);
  Step(first);  // It gives the lock back, but does not get to close the session.
  Pass(20);
  HttpCall& retry = Idempotent(follower_, 0);
  ASSERT_EQ(Await(retry), 201);
  EXPECT_GT(Lock().token(), unused_token);
  EXPECT_EQ(retry.Field("token"), absl::StrCat(Lock().token()));
  EXPECT_EQ(retry.Field("previous"), "expired");
}

TEST_F(ApiExchanges, ConcurrentRetriesAllGetTheSameLease) {
  for (int i = 0; i < 12; ++i) Idempotent(1 + i % 3, i % 2 * 10'000);
  for (const HttpCall& call : calls_) {
    ASSERT_EQ(Await(call), 201);
    EXPECT_EQ(call.Field("lease"), calls_.front().Field("lease"));
  }
}

// Nobody releases, and the run is shorter than the TTL, so every reported grant must still stand.
TEST(ApiRaces, NoOrderOfRetriesHangUpsAndFailoversEndsAReportedLease) {
  int grants = 0;
  for (uint64_t seed = 0; seed < 40; ++seed) {
    Random random(seed);
    ApiCluster cluster(/*knows_open_index=*/seed % 2 == 0);
    HttpCall& blocker = cluster.Blocker();
    const uint64_t release_at = random.Below(60);
    const uint64_t crash_at = random.Below(150);
    for (uint64_t step = 0; step < 100; ++step) {
      const int node = 1 + static_cast<int>(random.Below(3));
      if (step == release_at) cluster.Use(cluster.follower_, "release", blocker);
      if (step == crash_at) cluster.env_.Crash(cluster.leader_);
      if (random.Chance(1, 6) && cluster.env_.IsUp(node)) {
        cluster.Idempotent(node, random.Chance(1, 5) ? 0 : -1);
      }
      HttpCall& call = cluster.calls_[cluster.calls_.size() - 1 -
                                      random.Below(std::min<size_t>(cluster.calls_.size(), 3))];
      if (random.Chance(1, 5)) cluster.HangUp(call);
      call.is_frozen = random.Chance(1, 3);
      cluster.Pass(10);
    }
    for (HttpCall& call : cluster.calls_) {
      call.is_frozen = false;
      cluster.HangUp(call);
    }
    cluster.Pass(1'000);
    const std::string token = absl::StrCat(cluster.Lock().token());
    for (const HttpCall& call : cluster.calls_) {
      if (call.status() != 201 || &call == &blocker) continue;
      ++grants;
      EXPECT_EQ(call.Field("token"), token) << "seed " << seed;
    }
  }
  EXPECT_GT(grants, 40);
}

// ---- After a 503

class ApiOutage : public ApiOneCommit {
 protected:
  static constexpr char kSecret[] = R"(,"secret":"0123456789abcdef")";

  HttpCall& Long(int node, const std::string& more, int64_t wait_ms = 0) {
    return Acquire(
        node, absl::StrCat(R"("name":"a","ttl_ms":900000,"at_least_ms":900000,"wait_ms":)", wait_ms,
                           more));
  }
  void StopMajority() {
    env_.Crash(follower_);
    env_.Crash(OtherThan(leader_, follower_));
  }
  void StartMajority() {
    env_.Start(follower_);
    leader_ = env_.AwaitLeader();
  }
  // Lets the open succeed, and leaves the acquire in the log of the leader alone.
  HttpCall& FailAfterOpen(HttpCall& call) {
    Pass(10);
    StopMajority();
    EXPECT_EQ(Await(call), 503);
    return call;
  }
  bool IsFree() { return Lock().status() == lockd::pb::LOCK_STATUS_FREE; }
};

TEST_F(ApiOutage, ATryWithoutASecretIsWithdrawnAtOnceEvenAfterMinutes) {
  HttpCall& call = FailAfterOpen(Long(leader_, ""));
  Pass(180'000);
  StartMajority();
  ASSERT_FALSE(IsFree());
  Pass(1'500);
  EXPECT_TRUE(IsFree());
  EXPECT_EQ(Sessions(), 0u);
  EXPECT_TRUE(call.exchange->is_done());
}

TEST_F(ApiOutage, AnOpenThatCarriesItsAcquireIsWithdrawn) {
  StopMajority();
  ASSERT_EQ(Await(Acquire(leader_, R"("name":"a")")), 503);
  StartMajority();
  ASSERT_FALSE(IsFree());
  Pass(1'500);
  EXPECT_EQ(Sessions(), 0u);
}

TEST_F(ApiOutage, ATryWithASecretIsWithdrawnFiveSecondsAfterTheOutage) {
  FailAfterOpen(Long(leader_, kSecret));
  ASSERT_EQ(Await(Long(leader_, kSecret)), 503);
  StartMajority();
  Pass(4'900);
  EXPECT_FALSE(IsFree());
  Pass(2'000);
  EXPECT_TRUE(IsFree());
}

TEST_F(ApiOutage, AShortLeaseIsWithdrawnBeforeItsExpiryStartsItsDelay) {
  FailAfterOpen(
      Acquire(leader_, absl::StrCat(R"("name":"a","ttl_ms":3000,"lock_delay_ms":60000)", kSecret)));
  StartMajority();
  ASSERT_FALSE(IsFree());
  Pass(4'000);
  EXPECT_TRUE(IsFree());
}

TEST_F(ApiOutage, ARetryWithinFiveSecondsKeepsTheGrant) {
  HttpCall& first = FailAfterOpen(Long(leader_, kSecret));
  StartMajority();
  const uint64_t token = Lock().token();
  Pass(4'000);
  ASSERT_EQ(Await(Long(follower_, kSecret)), 201);
  Pass(10'000);
  EXPECT_EQ(Lock().token(), token);
  EXPECT_TRUE(first.exchange->is_done());
}

TEST_F(ApiOutage, ADuplicateDoesNotWithdrawAGrantThatWasReported) {
  HttpCall& granted = Long(leader_, kSecret);
  ASSERT_EQ(Await(granted), 201);
  FailAfterOpen(Long(leader_, kSecret));
  StartMajority();
  Pass(10'000);
  EXPECT_EQ(absl::StrCat(Lock().token()), granted.Field("token"));
}

TEST_F(ApiOutage, ALaterPollGivesBackAGrantThatFollowsTheOutage) {
  HttpCall& blocker = Blocker();
  const std::string poll = absl::StrCat(kSecret, R"(,"poll_ms":500)");
  ASSERT_EQ(Await(Long(leader_, poll, -1)), 202);
  FailAfterOpen(Long(leader_, poll, -1));
  StartMajority();
  Pass(2'000);
  ASSERT_EQ(Await(Use(leader_, "release", blocker)), 200);
  ASSERT_FALSE(IsFree());
  Pass(5'000);
  EXPECT_TRUE(IsFree());
}

TEST_F(ApiOutage, ANodeThatReturnsLateLeavesTheWaitOfARetryAlone) {
  HttpCall& blocker = Blocker();
  HttpCall& first = Long(follower_, kSecret, -1);
  Pass(100);
  env_.Isolate(follower_);
  ASSERT_EQ(Await(first), 503);
  HttpCall& retry = Long(leader_, kSecret, -1);
  Pass(2'000);
  env_.Rejoin(follower_);
  Pass(10'000);
  EXPECT_TRUE(first.exchange->is_done());
  ASSERT_EQ(Await(Use(leader_, "release", blocker)), 200);
  EXPECT_FALSE(IsFree());
  EXPECT_EQ(Await(retry), 201);
}

TEST_F(ApiOutage, ALateOpenDoesNotLeaveAWaiterAbsent) {
  HttpCall& blocker = Blocker();
  HttpCall& late = Long(follower_, kSecret, -1);
  late.is_frozen = true;
  HttpCall& retry = Long(leader_, kSecret, -1);
  Pass(2'000);
  Step(late);
  Pass(20);
  late.client.Disconnect();
  Pass(4'000);
  ASSERT_EQ(Await(Use(leader_, "release", blocker)), 200);
  EXPECT_EQ(Await(retry), 201);
}

TEST_F(ApiOutage, ADelayedTryWhoseCallerHasLeftTakesNoLock) {
  HttpCall& call = Long(follower_, kSecret);
  const NodeRequest late = call.exchange->TakeRequests().at(0);
  Pass(4'000);
  HangUp(call);
  call.client.SendFrame(late.header, late.payload);
  EXPECT_EQ(Await(call), 400);
  EXPECT_EQ(Sessions(), 0u);
}

TEST_F(ApiOutage, ATryThatItsRetryHasOvertakenDoesNotTakeTheLockAgain) {
  HttpCall& first = Long(leader_, kSecret);
  Pass(10);  // the open
  first.is_frozen = true;
  HttpCall& retry = Long(leader_, kSecret);
  ASSERT_EQ(Await(retry), 201);
  Step(first);  // The acquire has a stale epoch.
  Pass(10);
  Step(first);
  HangUp(first);
  ASSERT_EQ(Await(Use(leader_, "release", retry)), 200);
  first.is_frozen = false;
  EXPECT_EQ(Await(first), 400);
  EXPECT_EQ(Sessions(), 0u);
}

TEST_F(ApiOutage, AStopEndsTheWithdrawal) {
  Exchange& exchange = *FailAfterOpen(Long(leader_, kSecret)).exchange;
  ASSERT_FALSE(exchange.is_done());
  exchange.Interrupt(Interruption::kStop, env_.now());
  EXPECT_TRUE(exchange.is_done());
}

TEST_F(ApiOutage, AWithdrawalEndsAfterAnHour) {
  Exchange& exchange = *FailAfterOpen(Long(leader_, "")).exchange;
  Pass(100);
  ASSERT_FALSE(exchange.is_done());
  exchange.OnTime(AddMs(env_.now(), 3'600'000));
  EXPECT_TRUE(exchange.is_done());
}

// ---- Reads

TEST_F(ApiExchanges, AWatchResumesAfterAnyOfItsEventsAtAnotherNode) {
  const auto blocks = [](const HttpCall& call) {
    return std::vector<std::string>(absl::StrSplit(call.stream, "\n\n", absl::SkipEmpty()));
  };
  HttpCall& watch = Begin(follower_, {.target = "/v1/watch?prefix=w"});
  Pass(50);
  HttpCall& call = Acquire(leader_, R"("locks":[{"name":"a"},{"name":"w1"},{"name":"w2"}])");
  ASSERT_EQ(Await(call), 201);
  ASSERT_EQ(Await(Use(leader_, "release", call)), 200);
  Pass(200);
  const std::vector<std::string> all = blocks(watch);
  ASSERT_EQ(all.size(), 5u) << watch.stream;
  for (auto block = all.begin(); block != all.end(); ++block) {
    const std::string id_line = block->substr(0, block->find('\n'));
    HttpCall& resumed =
        Begin(leader_, {.target = "/v1/watch?prefix=w", .last_event_id = id_line.substr(4)});
    Pass(50);
    std::vector<std::string> expected(block, all.end());
    expected.front() = id_line;
    EXPECT_EQ(blocks(resumed), expected);
  }
}

TEST_F(ApiExchanges, AWatchEndsIfItsNodeIsCutOff) {
  HttpCall& watch = Begin(follower_, {.target = "/v1/watch"});
  Pass(11'000);
  EXPECT_EQ(watch.status(), 0);
  env_.Isolate(follower_);
  EXPECT_EQ(Await(watch), 503);
}

TEST_F(ApiExchanges, ACursorOfAnotherTermIsRefused) {
  const uint64_t term = env_.node(leader_).raft().term().value();
  const std::string target = "/v1/locks?cursor=1&term=";
  EXPECT_EQ(Await(Begin(follower_, {.target = absl::StrCat(target, term)})), 200);
  EXPECT_EQ(Await(Begin(follower_, {.target = absl::StrCat(target, term - 1)})), 410);
}

}  // namespace
}  // namespace lockd::api
