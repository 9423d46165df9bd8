// Tests of access control on three nodes: which requests pass, what replies reveal, and what is
// audited.
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/error_causes.h"
#include "protocol/frame_kinds.h"
#include "protocol/policy_wire.h"
#include "protocol/tls/token.h"
#include "server/node/clients/access/journal.h"
#include "tests/server/node/node_env.h"
#include "tests/support/teams_policy.h"

namespace lockd::node {
namespace {

class Access : public ::testing::Test {
 protected:
  using Session = TestClient::Session;

  Access() {
    env_.on_actions = [this](int /*node*/, const NodeActions& actions) {
      audit_.insert(audit_.end(), actions.audit.begin(), actions.audit.end());
    };
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    env_.RunFor(200);
    Enact();
  }
  static pb::ClientHello HelloWith(uint64_t features = 0) {
    pb::ClientHello hello;
    hello.set_features(kClientFeatureDenials | features);
    return hello;
  }
  TestClient As(const std::string& who, int node = 0, pb::ClientHello hello = HelloWith()) {
    return {env_,
            node == 0 ? leader_ : node,
            {.is_encrypted = true, .certificate_name = who},
            std::move(hello)};
  }
  [[nodiscard]] pb::SetPolicyRequest Change() const {
    pb::SetPolicyRequest request;
    FillPolicy(policy_, request.mutable_policy());
    return request;
  }
  void Enact() {
    As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, Change());
    env_.RunFor(100);
  }
  void Dismiss(const std::string& who) {
    std::erase_if(policy_.rules, [&](const Policy::Rule& rule) { return rule.who[0] == who; });
    Enact();
  }
  static bool IsDenial(const std::optional<Received>& answer) {
    return answer && answer->is_error() &&
           answer->As<pb::Error>().code() == pb::ERROR_CODE_PERMISSION_DENIED;
  }
  static bool MayRead(TestClient client, const std::string& name) {
    pb::GetLockRequest request;
    request.set_name(name);
    return !client.CallAny(Opcode::kGetLock, request).is_error();
  }
  static pb::AcquireRequest WaitingWith(Session& session, const std::string& name,
                                        const Session& holder) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, name, -1);
    request.add_waited_for_by()->set_session_id(holder.id);
    request.mutable_waited_for_by(0)->set_acquire_id(1);
    return request;
  }

  NodeEnv env_{3, [](NodeOptions& options) {
                 options.peer_features |= kPeerFeatureOnlyTls;
                 options.audit = AuditLevel::kChanges;
               }};
  int leader_ = 0;
  Policy policy_{.rules = {{{"admin"}, {Verb::kLock, Verb::kRead, Verb::kPolicy}, {""}},
                           {{"ann"}, {Verb::kLock, Verb::kWatch}, {"a/"}},
                           {{"blind"}, {Verb::kLock}, {"a/"}}},
                 .tokens = {{"ann", tls::Sha256("secret")}}};
  std::vector<Fields> audit_;
};

TEST_F(Access, AStrangerLearnsOnlyAboutTheClusterAndItself) {
  TestClient stranger = As("stranger");
  const size_t entries = env_.log(leader_).size();
  std::set<absl::string_view> passed;
  const auto ask = [&]<typename Kind>(const Kind& kind) {
    const Received answer = stranger.CallAny(kind.opcode, typename Kind::Request());
    EXPECT_EQ(answer.is_error(),
              kind.opcode != Opcode::kStatus && kind.opcode != Opcode::kGetSettings &&
                  kind.opcode != Opcode::kWhoAmI && kind.opcode != Opcode::kListUsage)
        << kind.name;
    if (!IsDenial(answer)) passed.insert(kind.name);
  };
  std::apply([&](const auto&... kinds) { (ask(kinds), ...); }, kClientRequests);
  // The session requests in this list pass the gate, but have no effect without a session.
  EXPECT_THAT(passed,
              ::testing::ElementsAre("abandon-session", "attach-session", "cancel", "close-session",
                                     "get-settings", "keep-alive", "list-usage", "ping",
                                     "reconcile", "release", "set-value", "status", "who-am-i"));
  EXPECT_EQ(env_.log(leader_).size(), entries);
  EXPECT_EQ(stranger.Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest()).digest(), "");
}

TEST_F(Access, AReleasedClientIsDeniedWithACodeThatItKnows) {
  EXPECT_EQ(
      TestClient(env_, leader_).CallError(Opcode::kOpenSession, pb::OpenSessionRequest()).code(),
      pb::ERROR_CODE_INVALID_ARGUMENT);
}

TEST_F(Access, ASessionIsOfNoUseToAnotherEvenWithItsNonce) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  const pb::AcquireRequest acquire = TestClient::AcquireOf(session, "a/1", 0);
  ann.Call<pb::AcquireReply>(Opcode::kAcquire, acquire);
  pb::AttachSessionRequest attach;
  attach.set_session_id(session.id);
  attach.set_nonce(session.nonce);
  EXPECT_TRUE(IsDenial(As("admin").CallAny(Opcode::kAttachSession, attach)));
  env_.RunFor(11'000);
  EXPECT_TRUE(IsDenial(As("admin").CallAny(Opcode::kAcquire, acquire))) << "its last words";
}

// The reply to a grant is lost, and the policy revokes the right before the client retries.
TEST_F(Access, ANewPolicyTakesNoLockAwayAndHidesNoGrant) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  const pb::AcquireRequest acquire = TestClient::AcquireOf(session, "a/1", 0);
  const uint64_t token = ann.Call<pb::AcquireReply>(Opcode::kAcquire, acquire).grant().token();
  Dismiss("ann");
  env_.Crash(leader_);
  leader_ = env_.AwaitLeader();
  TestClient again = As("ann");
  again.Attach(session);
  EXPECT_EQ(again.Call<pb::AcquireReply>(Opcode::kAcquire, acquire).grant().token(), token);
  again.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, TestClient::KeepAliveOf(session));
  EXPECT_TRUE(IsDenial(again.CallAny(Opcode::kAcquire, TestClient::AcquireOf(session, "a/2", 0))));
  EXPECT_EQ(again.Release(session, "a/1", token).result(), pb::RELEASE_RESULT_RELEASED);
}

TEST_F(Access, AFollowerWithAnOldPolicyLeavesTheDecisionToTheLeader) {
  EXPECT_EQ(As("newcomer", OtherThan(leader_))
                .CallError(Opcode::kOpenSession, pb::OpenSessionRequest())
                .code(),
            pb::ERROR_CODE_NOT_LEADER);
}

TEST_F(Access, AWatchThatWaitsEndsWithItsRight) {
  TestClient ann = As("ann", OtherThan(leader_));
  pb::WatchRequest watch;
  watch.set_prefix("a/");
  watch.set_after_index(ann.Call<pb::WatchReply>(Opcode::kWatch, watch).through_index());
  watch.set_wait_ms(10'000);
  const uint32_t request = ann.Send(Opcode::kWatch, watch);
  Dismiss("ann");
  TestClient admin = As("admin");
  Session session = admin.Open();
  admin.Acquire(session, "a/1");
  env_.RunFor(100);
  EXPECT_TRUE(IsDenial(ann.ReplyTo(request)));
}

TEST_F(Access, ListsAndQueuesTellNothingOfOthers) {
  TestClient admin = As("admin");
  Session others = admin.Open();
  for (const char* name : {"ab", "ac", "a/1", "a/1"}) admin.Acquire(others, name, -1);
  TestClient ann = As("ann");
  Session own = ann.Open();
  pb::ListLocksRequest list;
  list.set_prefix("a");
  list.set_count_max(1);
  const auto locks = ann.Call<pb::ListLocksReply>(Opcode::kListLocks, list);
  ASSERT_EQ(locks.locks_size(), 1);
  EXPECT_EQ(locks.locks(0).lock_id(), "a/1");
  const auto sessions =
      ann.Call<pb::ListSessionsReply>(Opcode::kListSessions, pb::ListSessionsRequest());
  ASSERT_EQ(sessions.sessions_size(), 1);
  EXPECT_EQ(sessions.sessions(0).session_id(), own.id);
  EXPECT_EQ(ann.Acquire(own, "a/1", -1).queue_position(), 1u);
  TestClient blind = As("blind");
  Session blinds = blind.Open();
  EXPECT_EQ(blind.Acquire(blinds, "a/1", -1).queue_position(), 0u);
}

// ann has a/0 ──► a/1 of one ──► secret of two ──► a/0
TEST_F(Access, ACycleShowsOnlyWhatMayBeRead) {
  TestClient ann = As("ann");
  TestClient admin = As("admin");
  Session anns = ann.Open();
  Session one = admin.Open();
  Session two = admin.Open();
  ann.Acquire(anns, "a/0");
  admin.Acquire(one, "a/1");
  admin.Acquire(two, "secret");
  admin.Call<pb::AcquireReply>(Opcode::kAcquire, WaitingWith(one, "secret", one));
  admin.Call<pb::AcquireReply>(Opcode::kAcquire, WaitingWith(two, "a/0", two));
  const auto reply = ann.Call<pb::AcquireReply>(Opcode::kAcquire, WaitingWith(anns, "a/1", anns));
  ASSERT_EQ(reply.cycle_size(), 3);
  EXPECT_EQ(reply.cycle(0).lock_id(), "a/1");
  EXPECT_EQ(reply.cycle(1).ByteSizeLong(), 0u);
  EXPECT_EQ(ann.Call<pb::AcquireReply>(Opcode::kAcquire, WaitingWith(anns, "a/1", two)).result(),
            pb::ACQUIRE_RESULT_QUEUED)
      << "nobody speaks for the holds of others";
}

TEST_F(Access, ATokenCountsOverTlsAndWhileThePolicyHasIt) {
  pb::ClientHello hello = HelloWith();
  hello.set_token("secret");
  EXPECT_TRUE(TestClient(env_, leader_, {}, hello).WasClosed());
  const TestClient client = As("admin", leader_, hello);
  EXPECT_TRUE(MayRead(client, "a/1"));
  EXPECT_FALSE(MayRead(client, "secret"));
  policy_.tokens.clear();
  Enact();
  EXPECT_FALSE(MayRead(client, "a/1"));
}

TEST_F(Access, OnlyTheDenialOfAnUnknownTokenHasACause) {
  const auto denial = [this](const std::string& token) {
    pb::ClientHello hello = HelloWith(kClientFeatureSimple);
    hello.set_token(token);
    pb::GetLockRequest request;
    request.set_name("secret");
    client::pb::Error error;
    EXPECT_TRUE(error.ParseFromString(As("", OtherThan(leader_), hello)
                                          .CallError(Opcode::kGetLock, request)
                                          .SerializeAsString()));
    return error;
  };
  EXPECT_EQ(denial("secret").code(), client::pb::ERROR_CODE_PERMISSION_DENIED);
  EXPECT_FALSE(IsUnknownToken(denial("secret")));
  client::pb::Error cause_only = denial("wrong");
  cause_only.clear_message();
  EXPECT_TRUE(IsUnknownToken(cause_only));
}

TEST_F(Access, OnlyAMemberSpeaksForAClient) {
  const int follower = OtherThan(leader_);
  pb::ClientHello hello = HelloWith(kClientFeatureSimple);
  hello.set_relayed_certificate_name("admin");
  EXPECT_TRUE(MayRead(As("ann", follower, hello), "a/1"));
  EXPECT_FALSE(MayRead(As("ann", follower, hello), "secret"));
  hello.set_relayed_by(static_cast<uint64_t>(follower));
  EXPECT_FALSE(MayRead(As("ann", leader_, hello), "secret"));
  EXPECT_TRUE(MayRead(TestClient(env_, leader_, {.is_node = true}, hello), "secret"));
  EXPECT_TRUE(
      TestClient(env_, leader_, {.is_node = true, .node_id = NodeId(9)}, hello).WasClosed());
  hello.set_relayed_by(9);
  EXPECT_TRUE(TestClient(env_, leader_, {.is_node = true}, hello).WasClosed());
}

TEST_F(Access, NoPolicyIsSetWhileAFollowerAcceptsPlainConnections) {
  const int follower = OtherThan(leader_);
  env_.Crash(follower);
  env_.options(follower).peer_features &= ~kPeerFeatureOnlyTls;
  env_.Start(follower);
  env_.RunFor(200);
  EXPECT_THAT(As("admin").CallError(Opcode::kSetPolicy, Change()).message(),
              ::testing::HasSubstr("plain connections"));
}

TEST_F(Access, OnlyTheFirstPolicyNeedsAllNodes) {
  env_.Crash(OtherThan(leader_));
  Enact();
  As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, pb::SetPolicyRequest());
  EXPECT_THAT(As("admin").CallError(Opcode::kSetPolicy, Change()).message(),
              ::testing::HasSubstr("all nodes up"));
}

TEST_F(Access, ASessionOfBeforeThePolicyGoesOnAsItWas) {
  As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, pb::SetPolicyRequest());
  pb::ClientHello hello = HelloWith();
  hello.set_token("secret");
  Session session = As("machine", leader_, hello).Open();
  Enact();
  TestClient ann = As("machine", leader_, hello);
  ann.Attach(session);
  ann.Acquire(session, "a/1");
  EXPECT_EQ(
      ann.Call<pb::AcquireReply>(Opcode::kAcquire, WaitingWith(session, "a/1", session)).result(),
      pb::ACQUIRE_RESULT_DEADLOCK);
}

TEST_F(Access, AWaiterWhoseTurnMeetsAQuotaIsToldWhich) {
  policy_.quotas = {{{"ann"}, {.locks = 0}}};
  Enact();
  TestClient admin = As("admin");
  TestClient ann = As("ann");
  Session holder = admin.Open();
  Session waiter = ann.Open();
  const uint64_t token = admin.Acquire(holder, "a/1").grant().token();
  ann.Acquire(waiter, "a/1", -1);
  admin.Release(holder, "a/1", token);
  EXPECT_EQ(ann.Push(Opcode::kAcquireOutcome).value().As<pb::AcquireOutcome>().limit_name(),
            "quota.locks");
}

TEST_F(Access, AChangeIsAuditedThoughItsAuthorHasGoneOrItsOutcomeIsUnknown) {
  for (const std::string result : {"done", "unknown"}) {
    audit_.clear();
    TestClient admin = As("admin");
    if (result == "unknown") env_.Isolate(leader_);
    admin.Send(Opcode::kSetPolicy, Change());
    admin.Disconnect();
    env_.RunFor(2'000);
    ASSERT_EQ(audit_.size(), 1u);
    EXPECT_THAT(audit_[0],
                ::testing::IsSupersetOf(
                    Fields{{"event", "set-policy"}, {"principal", "admin"}, {"result", result}}));
  }
}

TEST_F(Access, AParentMayBeClaimedOnlyWithAnIntentionAndAnAllowedChild) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  const auto is_denied = [&](const std::string& parent, pb::LockMode mode,
                             const std::string& child) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, parent, 0);
    request.set_mode(mode);
    if (!child.empty()) {
      request.add_also()->set_name(child);
      request.mutable_also(0)->set_mode(pb::LOCK_MODE_EXCLUSIVE);
    }
    return IsDenial(ann.CallAny(Opcode::kAcquire, request));
  };
  for (int number = pb::LOCK_MODE_EXCLUSIVE; number <= pb::LockMode_MAX; ++number) {
    const auto mode = static_cast<pb::LockMode>(number);
    EXPECT_EQ(is_denied("a", mode, "a/1"),
              mode != pb::LOCK_MODE_INTENT_SHARED && mode != pb::LOCK_MODE_INTENT_EXCLUSIVE);
    EXPECT_TRUE(is_denied("a", mode, ""));
    EXPECT_TRUE(is_denied("b", mode, "a/1"));
    EXPECT_TRUE(is_denied("b", mode, "b/1"));
  }
  EXPECT_EQ(As("admin").Get("a").status(), pb::LOCK_STATUS_HELD);
  EXPECT_FALSE(MayRead(As("ann"), "a"));
}

pb::StagePolicyRequest ChunkRequest(uint64_t upload_id, uint64_t number, const Policy& chunk) {
  pb::StagePolicyRequest request;
  request.set_upload_id(upload_id);
  request.set_number(number);
  FillPolicy(chunk, request.mutable_chunk());
  return request;
}

pb::SetPolicyRequest CommitRequest(uint64_t upload_id, uint64_t chunk_count) {
  pb::SetPolicyRequest request;
  request.set_upload_id(upload_id);
  request.set_chunk_count(chunk_count);
  return request;
}

TEST_F(Access, AnUploadContinuesAtEachNewLeaderAndIsReadOnlyInChunks) {
  const std::vector<Policy> chunks = SplitPolicy(testing::PolicyOfTeams(150));
  for (size_t i = 0; i < chunks.size(); ++i) {
    TestClient admin = As("admin");
    admin.Send(Opcode::kStagePolicy, ChunkRequest(7, i, chunks[i]));
    env_.RunFor(static_cast<int64_t>(i));
    env_.Crash(leader_);
    env_.Start(leader_);
    leader_ = env_.AwaitLeader();
    As("admin").Call<pb::StagePolicyReply>(Opcode::kStagePolicy, ChunkRequest(7, i, chunks[i]));
    EXPECT_FALSE(MayRead(As("team-0-a"), "team-0/x"));
  }
  As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, CommitRequest(7, chunks.size()));
  As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, CommitRequest(7, chunks.size()));
  EXPECT_TRUE(MayRead(As("team-0-a"), "team-0/x"));
  EXPECT_THAT(As("admin").CallError(Opcode::kGetPolicy, pb::GetPolicyRequest()).message(),
              ::testing::HasSubstr("get-policy-chunk"));
  env_.RunFor(500);
  env_.ExpectSameState();
}

TEST_F(Access, AnUploadThatIsInterruptedOrLocksItsAuthorOutIsRefused) {
  TestClient admin = As("admin");
  const auto refusal_of = [&](uint64_t upload_id) {
    return admin.CallError(Opcode::kSetPolicy, CommitRequest(upload_id, 1)).message();
  };
  admin.Call<pb::StagePolicyReply>(Opcode::kStagePolicy, ChunkRequest(1, 0, policy_));
  policy_.rules.erase(policy_.rules.begin());
  // The second upload is not applied yet when the leader checks the first one's commit.
  admin.Send(Opcode::kStagePolicy, ChunkRequest(2, 0, policy_));
  EXPECT_THAT(refusal_of(1), ::testing::HasSubstr("has interrupted this one"));
  EXPECT_THAT(refusal_of(1), ::testing::HasSubstr("has interrupted this one"));
  EXPECT_THAT(refusal_of(2), ::testing::HasSubstr("would lock you out"));
}

TEST_F(Access, TwoNodesWithLargeOverridesDoNotBlockEachOther) {
  for (const int id : {1, 2, 3}) env_.Crash(id);
  for (const uint64_t id : {1u, 2u}) {
    env_.options(static_cast<int>(id)).policy_override = {testing::PolicyOfTeams(150 + id), id};
  }
  env_.StartAll();
  EXPECT_TRUE(env_.RunUntil([&] {
    const state::LockDatabase& database = env_.node(3).database();
    return database.IsOverrideUsed(1) && database.IsOverrideUsed(2);
  }));
}

TEST_F(Access, TracesDoNotDrownTheLog) {
  TestClient ann = As("ann");
  Session session = ann.Open();
  for (int i = 0; i < 2 * Journal::kTracesPerSecondMax; ++i) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, "a/1", 0);
    request.set_trace_id("job-17");
    ann.Send(Opcode::kAcquire, request);
  }
  env_.RunFor(100);
  EXPECT_EQ(env_.CountNotes(leader_, "trace_id=job-17"), Journal::kTracesPerSecondMax);
  EXPECT_EQ(env_.CountNotes(leader_, "the rest are not logged"), 1);
}

}  // namespace
}  // namespace lockd::node
