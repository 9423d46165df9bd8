// A lock that passes quickly between clients: a new waiter shares an entry with the next release.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class HotLock : public testing::Test {
 protected:
  void SetUp() override {
    env.StartAll();
    leader = env.AwaitLeader();
    ASSERT_NE(leader, 0);
    client.emplace(env, leader);
    session = client->Open();
  }

  // Queues `waiters` sessions for the lock "a", and hands it from `session` to the first of them.
  void HandOverToFirstOf(size_t waiters) {
    const uint64_t token = client->Acquire(session, "a").grant().token();
    for (size_t i = 0; i < waiters; ++i) {
      TestClient::Session waiter = client->Open();
      client->Acquire(waiter, "a", -1);
      sessions.push_back(waiter);
    }
    client->Release(session, "a", token);
    TakeGrant();
  }

  void TakeGrant() {
    const std::optional<Received> push = client->Push(Opcode::kAcquireOutcome);
    ASSERT_TRUE(push.has_value());
    granted = push->As<pb::AcquireOutcome>();
    ASSERT_EQ(granted.result(), pb::ACQUIRE_RESULT_GRANTED);
  }

  // These let the nodes react, but no time pass.
  uint32_t SendAcquire(const std::string& name = "a", int64_t wait_ms = -1) {
    const uint32_t request =
        client->Send(Opcode::kAcquire, TestClient::AcquireOf(session, name, wait_ms));
    env.Settle();
    return request;
  }
  void SendRelease(TestClient::Session& holder) {
    client->Send(Opcode::kRelease, TestClient::ReleaseOf(holder, "a", granted.grant().token()));
    env.Settle();
  }

  std::optional<pb::AcquireResult> ResultOf(uint32_t request) {
    const std::optional<Received> reply = client->ReplyTo(request);
    if (!reply) return std::nullopt;
    return reply->As<pb::AcquireReply>().result();
  }
  // The leader's writes still complete, so its pace allows further entries.
  void HoldFollowers() {
    env.HoldDisk(OtherThan(leader));
    env.HoldDisk(OtherThan(leader, OtherThan(leader)));
  }
  [[nodiscard]] size_t Entries() const { return env.log(leader).size(); }

  NodeEnv env{3};
  int leader = 0;
  std::optional<TestClient> client;
  TestClient::Session session;
  std::vector<TestClient::Session> sessions;  // in the order of the queue
  pb::AcquireOutcome granted;
};

TEST_F(HotLock, NewWaiterSharesAnEntryWithTheNextRelease) {
  HandOverToFirstOf(1);
  const size_t before = Entries();
  const uint32_t acquire = SendAcquire();
  EXPECT_EQ(Entries(), before);
  SendRelease(sessions[0]);
  EXPECT_EQ(Entries(), before + 1);
  EXPECT_EQ(ResultOf(acquire), pb::ACQUIRE_RESULT_QUEUED);
  TakeGrant();
  EXPECT_EQ(granted.session_id(), session.id);
}

TEST_F(HotLock, NewWaiterIsQueuedAfterTwoMillisecondsWithoutARelease) {
  HandOverToFirstOf(1);
  const uint32_t acquire = SendAcquire();
  env.RunFor(1);
  EXPECT_EQ(ResultOf(acquire), std::nullopt);
  env.RunFor(1);
  EXPECT_EQ(ResultOf(acquire), pb::ACQUIRE_RESULT_QUEUED);
}

TEST_F(HotLock, NewWaiterBehindASlowReleaseWaitsForTheReleaseAfterIt) {
  HandOverToFirstOf(2);
  const size_t before = Entries();
  HoldFollowers();
  SendRelease(sessions[0]);
  const uint32_t acquire = SendAcquire();
  env.RunFor(5);
  env.ReleaseDisk(OtherThan(leader));
  env.Settle();
  TakeGrant();
  EXPECT_EQ(Entries(), before + 1);
  SendRelease(sessions[1]);
  EXPECT_EQ(Entries(), before + 2);
  EXPECT_EQ(ResultOf(acquire), pb::ACQUIRE_RESULT_QUEUED);
  TakeGrant();
  EXPECT_EQ(granted.session_id(), session.id);
}

TEST_F(HotLock, AcquireDoesNotWaitForAReleaseThatFreesTheLock) {
  HandOverToFirstOf(1);
  const size_t before = Entries();
  HoldFollowers();
  SendRelease(sessions[0]);
  SendAcquire();
  EXPECT_EQ(Entries(), before + 2);
}

TEST_F(HotLock, AcquiresThatDoNotQueueAreAnsweredAtOnce) {
  HandOverToFirstOf(1);
  EXPECT_EQ(ResultOf(SendAcquire("free")), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_NE(ResultOf(SendAcquire("a", /*wait_ms=*/0)), std::nullopt);
}

TEST_F(HotLock, WaiterForACachedLockIsQueuedAtOnce) {
  TestClient::Session holder = client->Open();
  pb::AcquireRequest cached = TestClient::AcquireOf(holder, "cached", 0);
  cached.set_wants_notice(true);
  ASSERT_EQ(client->Call<pb::AcquireReply>(Opcode::kAcquire, cached).result(),
            pb::ACQUIRE_RESULT_GRANTED);
  HandOverToFirstOf(1);
  EXPECT_EQ(ResultOf(SendAcquire("cached")), pb::ACQUIRE_RESULT_QUEUED);
}

TEST_F(HotLock, WaiterIsQueuedAtOnceWithoutARecentHandOver) {
  HandOverToFirstOf(1);
  env.RunFor(2);
  EXPECT_EQ(ResultOf(SendAcquire()), pb::ACQUIRE_RESULT_QUEUED);
}

TEST_F(HotLock, SecondWaiterEndsTheWaitAndKeepsTheOrder) {
  TestClient::Session other = client->Open();
  HandOverToFirstOf(1);
  const uint32_t acquire = SendAcquire();
  const LocalTime before = env.now();
  EXPECT_EQ(client->Acquire(other, "a", -1).queue_position(), 1u);
  EXPECT_EQ(env.now(), before);
  EXPECT_EQ(ResultOf(acquire), pb::ACQUIRE_RESULT_QUEUED);
}

}  // namespace
}  // namespace lockd::node
