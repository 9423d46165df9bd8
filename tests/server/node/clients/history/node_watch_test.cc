// Tests of watches on a cluster: any node serves them, a failover loses no events, and a client
// that starts before the node's history learns of the gap.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "protocol/metrics.h"
#include "tests/server/node/node_env.h"
#include "tests/server/node/snapshots/snapshot_cluster.h"

namespace lockd::node {
namespace {

using ::testing::ElementsAre;

pb::WatchRequest WatchOf(const std::string& name, uint64_t after, uint32_t wait_ms = 10'000) {
  pb::WatchRequest request;
  request.set_name(name);
  request.set_after_index(after);
  request.set_wait_ms(wait_ms);
  return request;
}

uint64_t FromNowOn(TestClient& client) {
  return client.Call<pb::WatchReply>(Opcode::kWatch, WatchOf("a", 0)).through_index();
}

std::vector<pb::LockEventKind> KindsIn(const pb::WatchReply& reply) {
  std::vector<pb::LockEventKind> kinds;
  for (const pb::LockEvent& event : reply.events()) kinds.push_back(event.kind());
  return kinds;
}

class NodeWatch : public ::testing::Test {
 protected:
  NodeWatch() {
    env_.StartAll();
    leader_ = env_.AwaitLeader();
    env_.RunFor(200);
  }

  NodeEnv env_{3};
  int leader_ = 0;
};

TEST_F(NodeWatch, EveryNodeTellsWhatHappensToALock) {
  std::vector<TestClient> watchers;
  std::vector<uint32_t> requests;
  for (int id = 1; id <= 3; ++id) {
    watchers.emplace_back(env_, id);
    requests.push_back(
        watchers.back().Send(Opcode::kWatch, WatchOf("a", FromNowOn(watchers.back()))));
  }
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open();
  client.Acquire(session, "b");
  env_.RunFor(500);
  for (TestClient& watcher : watchers) EXPECT_TRUE(watcher.Receive().empty());
  const uint64_t token = client.Acquire(session, "a").grant().token();
  env_.RunFor(200);
  for (size_t i = 0; i < watchers.size(); ++i) {
    const auto received = watchers[i].ReplyTo(requests[i]);
    ASSERT_TRUE(received.has_value()) << i;
    const auto reply = received->As<pb::WatchReply>();
    ASSERT_THAT(KindsIn(reply), ElementsAre(pb::LOCK_EVENT_KIND_GRANTED)) << i;
    EXPECT_EQ(reply.events(0).lock_id(), "a");
    EXPECT_EQ(reply.events(0).token(), token);
    EXPECT_EQ(reply.events(0).session_id(), session.id);
    EXPECT_EQ(reply.events(0).owner_id(), "tester");
    EXPECT_GE(reply.stamp().applied_index(), reply.through_index());
  }
}

TEST_F(NodeWatch, WhoGoesOnAtAnotherNodeAfterAFailoverMissesNothing) {
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open(60'000);
  TestClient watcher(env_, leader_);
  const uint64_t after = FromNowOn(watcher);
  const uint64_t token = client.Acquire(session, "a").grant().token();
  env_.Crash(leader_);
  const int next = AwaitLeaderOtherThan(env_, leader_);
  ASSERT_NE(next, 0);
  TestClient client_again(env_, next);
  client_again.Attach(session);
  client_again.Release(session, "a", token);
  env_.RunFor(200);
  TestClient watcher_again(env_, OtherThan(leader_, next));
  const auto reply = watcher_again.Call<pb::WatchReply>(Opcode::kWatch, WatchOf("a", after));
  EXPECT_THAT(KindsIn(reply),
              ElementsAre(pb::LOCK_EVENT_KIND_GRANTED, pb::LOCK_EVENT_KIND_RELEASED));
}

TEST_F(NodeWatch, AWatchIsAnsweredWhenItsTimeIsOver) {
  TestClient watcher(env_, OtherThan(leader_));
  const uint32_t request =
      watcher.Send(Opcode::kWatch, WatchOf("a", FromNowOn(watcher), /*wait_ms=*/1'000));
  env_.RunFor(990);
  EXPECT_FALSE(watcher.ReplyTo(request).has_value());
  env_.RunFor(20);
  const auto reply = watcher.ReplyTo(request);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->As<pb::WatchReply>().events_size(), 0);
}

TEST_F(NodeWatch, ASimpleClientIsAnsweredByTheNodeThatItAsks) {
  const int follower = OtherThan(leader_);
  TestClient client(env_, follower, TestClient::Simple{});
  env_.Isolate(follower);
  EXPECT_GT(FromNowOn(client), 0u);
}

TEST_F(NodeWatch, FieldsOutOfRangeAreRefused) {
  TestClient client(env_, leader_);
  pb::WatchRequest both = WatchOf("a", 1);
  both.set_prefix("a");
  for (const pb::WatchRequest& request :
       {both, WatchOf(std::string(kLockNameBytesMax + 1, 'a'), 1),
        WatchOf("a", 1, static_cast<uint32_t>(kWatchWaitMsMax + 1)), WatchOf("a", kIdMax + 1)}) {
    EXPECT_EQ(client.CallError(Opcode::kWatch, request).code(), pb::ERROR_CODE_INVALID_ARGUMENT);
  }
}

TEST_F(NodeWatch, TheStatusOfANodeCountsWatchesAndEvents) {
  TestClient client(env_, leader_);
  TestClient::Session session = client.Open();
  client.Acquire(session, "b");
  client.Send(Opcode::kWatch, WatchOf("a", FromNowOn(client)));
  env_.Settle();
  EXPECT_EQ(env_.node(leader_).metrics().Get("watches"), 1u);
  EXPECT_EQ(env_.node(leader_).metrics().Get("lock_events"), 1u);
  client.Disconnect();
  env_.RunFor(100);
  EXPECT_EQ(env_.node(leader_).metrics().Get("watches"), 0u);
}

// Returns the numbers of granted, released and lost locks in the status of node 1.
std::vector<uint64_t> LockCountersOf(NodeEnv& env) {
  std::map<std::string, uint64_t> values;
  ReadMetrics(TestClient(env, 1).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest()),
              [&](absl::string_view name, uint64_t value) { values[std::string(name)] = value; });
  return {values.at("locks_granted"), values.at("locks_released"), values.at("locks_lost")};
}

TEST(NodeHistory, ARestartResetsTheCountersButKeepsTheLostHolds) {
  NodeEnv env(1);
  env.StartAll();
  env.AwaitLeader();
  TestClient client(env, 1);
  TestClient::Session session = client.Open(/*ttl_ms=*/10'000);
  for (const char* name : {"a", "b"}) {
    client.Release(session, name, client.Acquire(session, name).grant().token());
  }
  client.Acquire(session, "lost");
  env.RunFor(12'000);
  EXPECT_THAT(LockCountersOf(env), ElementsAre(3, 2, 1));

  env.Crash(1);
  env.Start(1);
  env.AwaitLeader();
  EXPECT_THAT(LockCountersOf(env), ElementsAre(0, 0, 0));
  const Diagnostics insight = env.node(1).insight({});
  ASSERT_EQ(insight.last_lost.size(), 1u);
  EXPECT_EQ(insight.last_lost[0].lock_id(), "lost");
}

// Events from before the snapshot are no longer available.
TEST(NodeWatchSnapshot, ANodeThatStartsFromASnapshotSaysWhatIsGone) {
  SnapshotCluster cluster(1);
  NodeEnv& env = cluster.env();
  env.StartAll();
  env.AwaitLeader();
  TestClient client(env, 1);
  TestClient::Session session = client.Open(600'000);
  const uint64_t after = FromNowOn(client);
  Fill(env, client, session, "long", 100);
  ASSERT_TRUE(env.RunUntil([&] { return env.node(1).snapshots_taken() > 0; }));
  EXPECT_FALSE(client.Call<pb::WatchReply>(Opcode::kWatch, WatchOf("a", after, 0)).is_gone());
  env.Crash(1);
  env.Start(1);
  env.AwaitLeader();
  TestClient again(env, 1);
  const auto gone = again.Call<pb::WatchReply>(Opcode::kWatch, WatchOf("a", after));
  EXPECT_TRUE(gone.is_gone());
  again.Attach(session);
  const uint32_t request = again.Send(Opcode::kWatch, WatchOf("a", gone.through_index()));
  again.Acquire(session, "a");
  env.Settle();
  const auto reply = again.ReplyTo(request);
  ASSERT_TRUE(reply.has_value());
  EXPECT_THAT(KindsIn(reply->As<pb::WatchReply>()), ElementsAre(pb::LOCK_EVENT_KIND_GRANTED));
}

}  // namespace
}  // namespace lockd::node
