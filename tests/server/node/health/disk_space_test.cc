// A disk whose reserve is gone: what a node refuses then, what goes on, and how it ends.
#include "server/node/health/disk_space.h"

#include <gmock/gmock.h>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kMib = 1024 * 1024;
constexpr uint64_t kReserve = 100 * kMib;

void Reserve(NodeOptions& options) {
  options.disk_reserve_bytes = kReserve;
}

// One to three nodes with a reserve, whose clients wait long enough for anything.
class DiskReserve : public ::testing::Test {
 protected:
  void Measure(int id, uint64_t free_bytes) {
    env_.node(id).OnFreeBytes(free_bytes);
    env_.RunFor(1);
  }
  pb::StatusReply Status(int id) {
    return TestClient(env_, id).Call<pb::StatusReply>(Opcode::kStatus, pb::StatusRequest());
  }
  static pb::OpenSessionRequest OpenRequest() {
    pb::OpenSessionRequest request;
    request.set_nonce("a nonce of 16 b.");
    request.set_ttl_ms(60'000);
    return request;
  }

  NodeEnv env_{3, Reserve};
};

TEST_F(DiskReserve, ALeaderWithoutItRefusesNewSessionsAndAcquires) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  Measure(leader, kReserve - 1);

  const auto acquire = TestClient::AcquireOf(session, "a", 0);
  const pb::Error refused = client.CallError(Opcode::kAcquire, acquire);
  EXPECT_EQ(refused.code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  EXPECT_THAT(refused.message(), HasSubstr("99 MiB free, less than its reserve of 100 MiB"));
  EXPECT_EQ(refused.retry_after_ms(), DiskSpace::kRetryAfterMs);
  EXPECT_EQ(client.CallError(Opcode::kOpenSession, OpenRequest()).code(),
            pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  EXPECT_EQ(env_.node(leader).database().lock_count(), 0u);
}

TEST_F(DiskReserve, WhatGivesBackAndKeepsAliveGoesOnWithoutIt) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  const uint64_t token = client.Acquire(session, "a").grant().token();
  TestClient::Session waiting = client.Open(60'000);
  ASSERT_EQ(client.Acquire(waiting, "a", -1).result(), pb::ACQUIRE_RESULT_QUEUED);
  Measure(leader, 0);

  pb::KeepAliveRequest keep_alive;
  keep_alive.set_session_id(session.id);
  keep_alive.set_transmission(7);
  EXPECT_EQ(client.Call<pb::KeepAliveReply>(Opcode::kKeepAlive, keep_alive).transmission(), 7u);
  // The waiter was there before: the release hands the lock on to it.
  EXPECT_EQ(client.Release(session, "a", token).result(), pb::RELEASE_RESULT_RELEASED);
  EXPECT_TRUE(client.Push(Opcode::kAcquireOutcome).has_value());
  pb::CancelRequest cancel;
  cancel.mutable_mutation()->set_session_id(waiting.id);
  cancel.mutable_mutation()->set_sequence(++waiting.sequence);
  cancel.set_acquire_id(1);
  EXPECT_EQ(client.Call<pb::CancelReply>(Opcode::kCancel, cancel).result(),
            pb::CANCEL_RESULT_TOO_LATE);
  TestClient elsewhere(env_, leader);
  elsewhere.Attach(waiting);
  pb::CloseSessionRequest close;
  close.set_session_id(session.id);
  (void)client.Call<pb::CloseSessionReply>(Opcode::kCloseSession, close);
}

TEST_F(DiskReserve, ComesBackByItselfWithAQuarterMore) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  Measure(leader, kReserve / 2);
  Measure(leader, kReserve + kReserve / 4 - 1);
  const auto acquire = TestClient::AcquireOf(session, "a", 0);
  const pb::Error refused = client.CallError(Opcode::kAcquire, acquire);
  EXPECT_EQ(refused.code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  EXPECT_THAT(refused.message(), HasSubstr("plus the quarter that it needs to resume"));
  Measure(leader, kReserve + kReserve / 4);
  EXPECT_EQ(client.Call<pb::AcquireReply>(Opcode::kAcquire, acquire).result(),
            pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(DiskReserve, IsInTheStatusAndEachChangeIsNotedOnce) {
  env_.StartAll();
  const int node = env_.AwaitLeader() % 3 + 1;  // a follower alarms too
  EXPECT_EQ(Status(node).disk_free_bytes(), 0u);
  Measure(node, 3 * kReserve);
  EXPECT_EQ(Status(node).disk_free_bytes(), 3 * kReserve);
  EXPECT_FALSE(Status(node).disk_is_low());
  for (const uint64_t mib : {90u, 80u, 110u, 70u}) Measure(node, mib * kMib);
  EXPECT_TRUE(Status(node).disk_is_low());
  for (const uint64_t mib : {126u, 110u, 130u}) Measure(node, mib * kMib);
  EXPECT_FALSE(Status(node).disk_is_low());
  std::vector<std::string> about_disk;
  for (const NodeNote& note : env_.notes(node)) {
    if (note.text.find("disk space") != std::string::npos) about_disk.push_back(note.text);
  }
  EXPECT_THAT(about_disk, ::testing::ElementsAre(HasSubstr("is low: 90 MiB free"),
                                                 HasSubstr("has recovered: 126 MiB free")));
}

TEST_F(DiskReserve, AFollowerWithoutItHoldsUpNobody) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  Measure(leader % 3 + 1, 0);
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  EXPECT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
}

// ---- Who leads

constexpr uint64_t kPlenty = 3 * kReserve;

TEST_F(DiskReserve, ALeaderWithoutItHandsOverToANodeThatHasIt) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  const int roomy = leader % 3 + 1;
  for (int id = 1; id <= 3; ++id) Measure(id, id == roomy || id == leader ? kPlenty : 0);
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  Measure(leader, 0);
  env_.RunFor(200);
  ASSERT_EQ(env_.leader(), roomy);
  TestClient next(env_, roomy);
  next.Attach(session);
  EXPECT_EQ(next.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(DiskReserve, WhereNobodyHasItTheLeaderStays) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  const raft::Term term = env_.node(leader).raft().term();
  for (int id = 1; id <= 3; ++id) Measure(id, 0);
  env_.RunFor(30'000);
  EXPECT_EQ(env_.leader(), leader);
  EXPECT_EQ(env_.node(leader).raft().term(), term);
  env_.Crash(leader);
  EXPECT_NE(env_.AwaitLeader(), leader);  // still somebody
}

// Each has its turn when the other one's disk is full, and only then.
TEST_F(DiskReserve, LeadershipDoesNotComeAndGoWithSpaceNearTheMark) {
  env_.StartAll();
  const int first = env_.AwaitLeader();
  const int second = first % 3 + 1;
  const int third = second % 3 + 1;
  Measure(second, kPlenty);
  Measure(third, 0);
  Measure(first, kReserve - 1);
  env_.RunFor(200);
  ASSERT_EQ(env_.leader(), second);
  const raft::Term term = env_.node(second).raft().term();
  for (int i = 0; i < 20; ++i) {
    Measure(first, kReserve - 1 + static_cast<uint64_t>(i % 2) * kReserve / 5);
    Measure(second, kReserve + static_cast<uint64_t>(i % 2) * kMib);
    env_.RunFor(500);
  }
  EXPECT_EQ(env_.leader(), second);
  EXPECT_EQ(env_.node(second).raft().term(), term);
}

// The one with space is up and does not take over: clients are held up for an election timeout now
// and then, not all the time.
TEST_F(DiskReserve, AHandOverThatWasGivenUpIsNotTriedAgainAtOnce) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  const int roomy = leader % 3 + 1;
  Measure(roomy, kPlenty);
  env_.HoldDisk(roomy);  // never has the whole log durably
  TestClient client(env_, leader);
  (void)client.Open(60'000);
  Measure(leader, 0);
  env_.RunFor(5'000);
  EXPECT_EQ(env_.leader(), leader);
  EXPECT_EQ(env_.CountNotes(leader, "transferring leadership"), 1);
  EXPECT_TRUE(env_.Noted(leader, "failed: its disk has the log only up to entry"));
  env_.ReleaseDisk(roomy);
  EXPECT_TRUE(env_.RunUntil([&] { return env_.leader() == roomy; }, 15'000));
}

TEST_F(DiskReserve, WhoeverHasItIsElectedBeforeWhoeverHasNot) {
  for (int round = 0; round < 10; ++round) {
    NodeEnv env(3, [round](NodeOptions& options) {
      Reserve(options);
      options.seed += static_cast<uint64_t>(round) * 1'000;
    });
    env.StartAll();
    const int leader = env.AwaitLeader();
    const int roomy = leader % 3 + 1;
    env.node(roomy).OnFreeBytes(kPlenty);
    env.node(roomy % 3 + 1).OnFreeBytes(0);
    env.RunFor(500);
    env.Crash(leader);
    bool others_led = false;
    env.after_turn = [&](int id) { others_led |= id != roomy && env.node(id).raft().is_leader(); };
    EXPECT_EQ(env.AwaitLeader(), roomy);
    EXPECT_FALSE(others_led);
  }
}

// Only the node without space has the newest entries: it has to lead before the other one can.
TEST_F(DiskReserve, WhereOnlyANodeWithoutItCanWinItLeadsUntilAnotherHasItsLog) {
  env_.StartAll();
  const int leader = env_.AwaitLeader();
  const int roomy = leader % 3 + 1;
  const int full = roomy % 3 + 1;
  Measure(roomy, kPlenty);
  Measure(full, 0);
  env_.Cut(leader, roomy);
  TestClient client(env_, leader);
  TestClient::Session session = client.Open(60'000);
  ASSERT_EQ(client.Acquire(session, "a").result(), pb::ACQUIRE_RESULT_GRANTED);
  env_.Crash(leader);
  bool full_led = false;
  env_.after_turn = [&](int id) { full_led |= id == full && env_.node(id).raft().is_leader(); };
  EXPECT_TRUE(env_.RunUntil([&] { return env_.leader() == roomy; }, 5'000));
  EXPECT_TRUE(full_led);
}

TEST_F(DiskReserve, AnOrderlyStopHandsOverToANodeThatHasIt) {
  for (const int step : {1, 2}) {
    NodeEnv env(3, Reserve);
    env.StartAll();
    const int leader = env.AwaitLeader();
    const int roomy = (leader + step - 1) % 3 + 1;
    for (int id = 1; id <= 3; ++id) env.node(id).OnFreeBytes(id == roomy ? kPlenty : 0);
    env.node(leader).OnFreeBytes(kPlenty);
    env.RunFor(100);
    env.Stop(leader);
    env.RunFor(100);
    EXPECT_EQ(env.leader(), roomy);
  }
}

TEST(DiskSpace, WithoutAReserveNothingIsEverLow) {
  Outbox outbox;
  DiskSpace space(0);
  space.OnFreeBytes(0, &outbox);
  EXPECT_FALSE(space.is_low());
  EXPECT_TRUE(space.is_known_to_suffice());
  EXPECT_EQ(space.free_bytes(), 0u);
}

TEST(DiskSpace, IsNotKnownToSufficeBeforeItIsMeasured) {
  Outbox outbox;
  DiskSpace space(kReserve);
  EXPECT_FALSE(space.is_low());
  EXPECT_FALSE(space.is_known_to_suffice());
  space.OnFreeBytes(kReserve, &outbox);
  EXPECT_TRUE(space.is_known_to_suffice());
  space.OnFreeBytes(kReserve - 1, &outbox);
  EXPECT_FALSE(space.is_known_to_suffice());
}

}  // namespace
}  // namespace lockd::node
