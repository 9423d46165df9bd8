// Tests of modes, permits, multi-name requests, values and queues, as clients see them.
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/limits.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::HasSubstr;

using Session = TestClient::Session;

void Also(pb::AcquireRequest* request, const std::string& name, pb::LockMode mode) {
  pb::Claim* const claim = request->add_also();
  claim->set_name(name);
  claim->set_mode(mode);
}

class SharedLocks : public testing::Test {
 protected:
  void Start(int count = 1, NodeEnv::Tweak tweak = {}) {
    env_.emplace(count, std::move(tweak));
    env_->StartAll();
    leader_ = env_->AwaitLeader();
    ASSERT_NE(leader_, 0);
    env_->RunFor(200);  // until all nodes know the leader
  }
  static pb::AcquireRequest RequestFor(Session& session, const std::string& name, pb::LockMode mode,
                                       int64_t wait_ms = 0) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, name, wait_ms);
    request.set_mode(mode);
    return request;
  }
  static pb::AcquireRequest PermitsOf(Session& session, const std::string& name, uint64_t permits,
                                      uint64_t of, int64_t wait_ms = 0) {
    pb::AcquireRequest request = RequestFor(session, name, pb::LOCK_MODE_PERMITS, wait_ms);
    request.set_permits(permits);
    request.set_of(of);
    return request;
  }
  // Builds a release that identifies the hold by its acquire id.
  static pb::ReleaseRequest ReleaseOf(Session& session, uint64_t acquire_id) {
    pb::ReleaseRequest request = TestClient::ReleaseOf(session, "", 0);
    request.set_acquire_id(acquire_id);
    return request;
  }
  static pb::SetValueRequest ValueOf(Session& session, uint64_t acquire_id,
                                     const std::string& value) {
    pb::SetValueRequest request;
    *request.mutable_mutation() = TestClient::ReleaseOf(session, "", 0).mutation();
    request.set_acquire_id(acquire_id);
    request.set_value(value);
    return request;
  }
  static pb::AcquireReply Acquire(TestClient& client, const pb::AcquireRequest& request) {
    return client.Call<pb::AcquireReply>(Opcode::kAcquire, request);
  }
  static pb::GetLockReply GetWithQueue(TestClient& client, const std::string& name,
                                       uint32_t queue_max) {
    pb::GetLockRequest request;
    request.set_name(name);
    request.set_queue_max(queue_max);
    return client.Call<pb::GetLockReply>(Opcode::kGetLock, request);
  }

  std::optional<NodeEnv> env_;
  int leader_ = 0;
};

TEST_F(SharedLocks, TwoClientsHoldASharedLock) {
  Start(3);
  TestClient first(*env_, leader_);
  TestClient second(*env_, leader_);
  Session one = first.Open();
  Session two = second.Open();
  const auto granted = Acquire(first, RequestFor(one, "a", pb::LOCK_MODE_SHARED));
  const auto also_granted = Acquire(second, RequestFor(two, "a", pb::LOCK_MODE_SHARED));
  ASSERT_EQ(granted.result(), pb::ACQUIRE_RESULT_GRANTED);
  ASSERT_EQ(also_granted.result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(also_granted.grant().mode(), pb::LOCK_MODE_SHARED);
  EXPECT_EQ(also_granted.grant().fence_floor(), granted.grant().token());

  const pb::LockRecord record = first.Get("a");
  EXPECT_EQ(record.hold_count(), 2u);
  ASSERT_EQ(record.holds_size(), 2);
  EXPECT_EQ(record.holds(0).session_id(), one.id);
  EXPECT_EQ(record.holds(1).session_id(), two.id);
  EXPECT_EQ(record.holds(1).token(), also_granted.grant().token());
  EXPECT_EQ(record.holds(1).mode(), pb::LOCK_MODE_SHARED);

  // A writer waits for both.
  Session writer = first.Open();
  EXPECT_EQ(first.Acquire(writer, "a", -1).result(), pb::ACQUIRE_RESULT_QUEUED);
  first.Release(one, "a", granted.grant().token());
  EXPECT_FALSE(first.Push(Opcode::kAcquireOutcome).has_value());
  second.Release(two, "a", also_granted.grant().token());
  const auto push = first.Push(Opcode::kAcquireOutcome);
  ASSERT_TRUE(push.has_value());
  EXPECT_EQ(push->As<pb::AcquireOutcome>().result(), pb::ACQUIRE_RESULT_GRANTED);
}

TEST_F(SharedLocks, AReadShowsTheLastEndsIfAskedAndAtMostTen) {
  Start();
  TestClient client(*env_, leader_);
  Session session = client.Open();
  uint64_t token = 0;
  for (int i = 0; i < 11; ++i) {
    token = client.Acquire(session, "a").grant().token();
    client.Release(session, "a", token);
  }
  EXPECT_EQ(GetWithQueue(client, "a", 1).last_ends_size(), 0);
  pb::GetLockRequest request;
  request.set_name("a");
  request.set_ends_max(1'000);
  const auto reply = client.Call<pb::GetLockReply>(Opcode::kGetLock, request);
  ASSERT_EQ(reply.last_ends_size(), 10);
  EXPECT_EQ(reply.last_ends(0).kind(), pb::LOCK_EVENT_KIND_RELEASED);
  EXPECT_EQ(reply.last_ends(0).token(), token);
  EXPECT_EQ(reply.last_ends(0).session_id(), session.id);
}

TEST_F(SharedLocks, ASemaphoreGivesAsManyPermitsAsItHas) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  const auto two = Acquire(client, PermitsOf(session, "s", 2, 3));
  EXPECT_EQ(two.grant().mode(), pb::LOCK_MODE_PERMITS);
  EXPECT_EQ(Acquire(client, PermitsOf(session, "s", 2, 3)).result(), pb::ACQUIRE_RESULT_BUSY);
  EXPECT_EQ(Acquire(client, PermitsOf(session, "s", 1, 3)).result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(Acquire(client, PermitsOf(session, "s", 2, 3, -1)).result(), pb::ACQUIRE_RESULT_QUEUED);
  const pb::GetLockReply read = GetWithQueue(client, "s", 5);
  ASSERT_EQ(read.lock().holds_size(), 2);
  EXPECT_EQ(read.lock().holds(0).permits(), 2u);
  EXPECT_EQ(read.lock().holds(1).permits(), 1u);
  ASSERT_EQ(read.queue_size(), 1);
  EXPECT_EQ(read.queue(0).permits(), 2u);
  EXPECT_EQ(read.queue(0).of(), 3u);
  client.Release(session, "s", two.grant().token());
  EXPECT_TRUE(client.Push(Opcode::kAcquireOutcome).has_value());
}

TEST_F(SharedLocks, TwoNamesAreGrantedAtOnceInWhateverOrderTheyAreSent) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  for (const bool is_ascending : {true, false}) {
    pb::AcquireRequest request = is_ascending ? RequestFor(session, "a", pb::LOCK_MODE_SHARED)
                                              : RequestFor(session, "b", pb::LOCK_MODE_UPDATE);
    if (is_ascending) {
      Also(&request, "b", pb::LOCK_MODE_UPDATE);
    } else {
      Also(&request, "a", pb::LOCK_MODE_SHARED);
    }
    const uint64_t acquire_id = session.sequence;
    const pb::AcquireReply reply = Acquire(client, request);
    ASSERT_EQ(reply.result(), pb::ACQUIRE_RESULT_GRANTED);
    EXPECT_EQ(reply.grant().mode(), pb::LOCK_MODE_UPDATE) << "that of the last name";
    const pb::LockRecord a = client.Get("a");
    const pb::LockRecord b = client.Get("b");
    ASSERT_EQ(a.holds_size(), 1);
    ASSERT_EQ(b.holds_size(), 1);
    EXPECT_EQ(a.holds(0).mode(), pb::LOCK_MODE_SHARED);
    EXPECT_EQ(b.holds(0).mode(), pb::LOCK_MODE_UPDATE);
    EXPECT_EQ(a.token(), reply.grant().token());
    EXPECT_EQ(b.token(), reply.grant().token());

    const auto released =
        client.Call<pb::ReleaseReply>(Opcode::kRelease, ReleaseOf(session, acquire_id));
    EXPECT_EQ(released.result(), pb::RELEASE_RESULT_RELEASED);
    EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
    EXPECT_EQ(client.Get("b").status(), pb::LOCK_STATUS_FREE);
  }
}

TEST_F(SharedLocks, ANameThatStandsTwiceInARequestIsRefused) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  pb::AcquireRequest request = RequestFor(session, "b", pb::LOCK_MODE_SHARED);
  Also(&request, "a", pb::LOCK_MODE_SHARED);
  Also(&request, "b", pb::LOCK_MODE_SHARED);
  EXPECT_EQ(client.CallError(Opcode::kAcquire, request).code(), pb::ERROR_CODE_INVALID_ARGUMENT);
  EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
}

// The fields up to `waiters` know only exclusive mode.
TEST_F(SharedLocks, ClientsOfBeforeSeeAnExclusiveHold) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  Session other = client.Open();
  const auto expect_held = [&](const std::string& name, uint64_t token) {
    const pb::LockRecord record = client.Get(name);
    EXPECT_EQ(record.status(), pb::LOCK_STATUS_HELD) << name;
    EXPECT_EQ(record.mode(), pb::LOCK_MODE_EXCLUSIVE) << name;
    EXPECT_EQ(record.session_id(), session.id) << name;
    EXPECT_EQ(record.owner_id(), "tester") << name;
    EXPECT_EQ(record.token(), token) << name;
    EXPECT_GT(record.timestamp(), 0) << name;
    EXPECT_GT(record.expiration_time(), record.timestamp()) << name;
    EXPECT_EQ(client.Acquire(other, name).result(), pb::ACQUIRE_RESULT_BUSY) << name;
  };

  const auto shared = Acquire(client, RequestFor(session, "shared", pb::LOCK_MODE_SHARED));
  ASSERT_EQ(Acquire(client, RequestFor(other, "shared", pb::LOCK_MODE_SHARED)).result(),
            pb::ACQUIRE_RESULT_GRANTED);
  expect_held("shared", shared.grant().token());

  // Reserve a name with a request that still waits for its second name.
  pb::AcquireRequest waits = RequestFor(session, "reserved", pb::LOCK_MODE_SHARED, -1);
  Also(&waits, "shared", pb::LOCK_MODE_EXCLUSIVE);
  ASSERT_EQ(Acquire(client, waits).result(), pb::ACQUIRE_RESULT_QUEUED);
  expect_held("reserved", 0);

  pb::AcquireRequest at_least = RequestFor(session, "closed", pb::LOCK_MODE_EXCLUSIVE);
  at_least.set_at_least_ms(5'000);
  const uint64_t token = Acquire(client, at_least).grant().token();
  EXPECT_EQ(client.Release(session, "closed", token).result(), pb::RELEASE_RESULT_RELEASED);
  expect_held("closed", token);
  EXPECT_TRUE(client.Get("closed").holds(0).is_closed());
}

TEST_F(SharedLocks, AHoldThatIsGivenBackUnusedClosesNothing) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  pb::AcquireRequest request = RequestFor(session, "a", pb::LOCK_MODE_EXCLUSIVE);
  request.set_at_least_ms(5'000);
  pb::ReleaseRequest release =
      TestClient::ReleaseOf(session, "a", Acquire(client, request).grant().token());
  release.set_is_unused(true);
  client.Call<pb::ReleaseReply>(Opcode::kRelease, release);
  EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
}

TEST_F(SharedLocks, ALockDelayKeepsTheNameOfADeadHolderClosed) {
  Start();
  TestClient client(*env_, 1);
  Session holder = client.Open(1'000);
  pb::AcquireRequest request = RequestFor(holder, "a", pb::LOCK_MODE_EXCLUSIVE);
  request.set_lock_delay_ms(5'000);
  ASSERT_EQ(Acquire(client, request).result(), pb::ACQUIRE_RESULT_GRANTED);
  env_->RunFor(3'000);
  ASSERT_TRUE(client.Push(Opcode::kSessionEnded).has_value());
  EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_HELD);
  env_->RunFor(4'000);
  EXPECT_EQ(client.Get("a").status(), pb::LOCK_STATUS_FREE);
}

// ---- Values

TEST_F(SharedLocks, AHoldShowsItsValue) {
  Start();
  TestClient client(*env_, 1);
  Session session = client.Open();
  Session other = client.Open();
  pb::AcquireRequest request = RequestFor(session, "a", pb::LOCK_MODE_EXCLUSIVE);
  request.set_value("one");
  const uint64_t acquire_id = session.sequence;
  ASSERT_EQ(Acquire(client, request).result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(client.Get("a").holds(0).value(), "one");

  const auto set = [&](const pb::SetValueRequest& wire) {
    return client.Call<pb::SetValueReply>(Opcode::kSetValue, wire);
  };
  const pb::SetValueRequest two = ValueOf(session, acquire_id, "two");
  const pb::SetValueReply reply = set(two);
  EXPECT_EQ(reply.result(), pb::SET_VALUE_RESULT_DONE);
  EXPECT_GT(reply.stamp().applied_index(), 0u);
  EXPECT_EQ(client.Get("a").holds(0).value(), "two");
  EXPECT_EQ(set(ValueOf(other, acquire_id, "three")).result(), pb::SET_VALUE_RESULT_STALE);
  EXPECT_EQ(client.Get("a").holds(0).value(), "two");

  // A retry after a newer request gets its original reply and changes nothing.
  pb::SetValueRequest newer = ValueOf(session, acquire_id, "four");
  newer.mutable_mutation()->set_acknowledged_through(0);
  EXPECT_EQ(set(newer).result(), pb::SET_VALUE_RESULT_DONE);
  EXPECT_EQ(set(two).result(), pb::SET_VALUE_RESULT_DONE);
  EXPECT_EQ(client.Get("a").holds(0).value(), "four");

  const std::string too_long(kValueBytesMax + 1, 'v');
  EXPECT_EQ(client.CallError(Opcode::kSetValue, ValueOf(session, acquire_id, too_long)).code(),
            pb::ERROR_CODE_INVALID_ARGUMENT);
}

// ---- Reads

TEST_F(SharedLocks, AQueueIsShownInOrderWithHowLongEachWaits) {
  Start();
  TestClient client(*env_, 1);
  Session holder = client.Open(60'000);
  Session first = client.Open(60'000);
  Session second = client.Open(60'000);
  client.Acquire(holder, "a");
  Acquire(client, RequestFor(first, "a", pb::LOCK_MODE_SHARED, -1));
  env_->RunFor(1'000);
  client.Acquire(second, "a", -1);

  const pb::GetLockReply both = GetWithQueue(client, "a", 1'000);
  ASSERT_EQ(both.queue_size(), 2);
  EXPECT_EQ(both.queue(0).session_id(), first.id);
  EXPECT_EQ(both.queue(0).owner_id(), "tester");
  EXPECT_EQ(both.queue(0).acquire_id(), first.sequence);
  EXPECT_EQ(both.queue(0).mode(), pb::LOCK_MODE_SHARED);
  EXPECT_GE(both.queue(0).waiting_ms(), 990);
  EXPECT_LE(both.queue(0).waiting_ms(), 1'010);
  EXPECT_EQ(both.queue(1).session_id(), second.id);
  EXPECT_EQ(both.queue(1).mode(), pb::LOCK_MODE_EXCLUSIVE);
  EXPECT_LE(both.queue(1).waiting_ms(), 10);

  EXPECT_EQ(GetWithQueue(client, "a", 1).queue_size(), 1);
  EXPECT_EQ(GetWithQueue(client, "a", 0).queue_size(), 0) << "nobody asked";
}

// Uses the longest owner id and value, with many holders and waiters.
TEST_F(SharedLocks, WhatIsShownOfALockFitsIntoAFrame) {
  Start();
  TestClient client(*env_, 1);
  pb::OpenSessionRequest open;
  open.set_nonce(std::string(kNonceBytes, 'n'));
  open.set_ttl_ms(60'000);
  open.set_owner_id(std::string(kOwnerIdBytesMax, 'o'));
  Session session;
  session.id = client.Call<pb::OpenSessionReply>(Opcode::kOpenSession, open).session_id();
  const std::string name(kLockNameBytesMax, 'a');
  constexpr int kHolders = 120;
  for (int i = 0; i < kHolders; ++i) {
    pb::AcquireRequest request = RequestFor(session, name, pb::LOCK_MODE_SHARED);
    request.set_value(std::string(kValueBytesMax, 'v'));
    ASSERT_EQ(Acquire(client, request).result(), pb::ACQUIRE_RESULT_GRANTED);
  }
  const int alone = client.Get(name).holds_size();
  EXPECT_GE(alone, 13) << "most of a frame is used";
  for (int i = 0; i < kHolders; ++i) {
    ASSERT_EQ(client.Acquire(session, name, -1).result(), pb::ACQUIRE_RESULT_QUEUED);
  }
  const pb::GetLockReply reply = GetWithQueue(client, name, 1'000);
  EXPECT_EQ(reply.queue_size(), 100);
  EXPECT_GE(reply.lock().holds_size(), 1);
  EXPECT_LT(reply.lock().holds_size(), alone);
  EXPECT_EQ(reply.lock().hold_count(), static_cast<uint64_t>(kHolders));

  const auto page =
      client.Call<pb::ListLocksReply>(Opcode::kListLocks, pb::ListLocksRequest::default_instance());
  ASSERT_EQ(page.locks_size(), 1);
  EXPECT_EQ(page.locks(0).holds_size(), 1);
  EXPECT_EQ(page.locks(0).hold_count(), static_cast<uint64_t>(kHolders));
  EXPECT_EQ(page.locks(0).holds(0).value().size(), kValueBytesMax);
  EXPECT_LT(page.ByteSizeLong(), kLockNameBytesMax + 2 * kOwnerIdBytesMax + kValueBytesMax + 256);
}

TEST_F(SharedLocks, PagesListEachHoldOnceWhileHoldsEnd) {
  Start();
  TestClient client(*env_, 1);
  pb::OpenSessionRequest open;
  open.set_nonce(std::string(kNonceBytes, 'n'));
  open.set_ttl_ms(60'000);
  open.set_owner_id(std::string(kOwnerIdBytesMax, 'o'));
  Session session;
  session.id = client.Call<pb::OpenSessionReply>(Opcode::kOpenSession, open).session_id();
  const std::string name(kLockNameBytesMax - 1, 'a');
  ASSERT_EQ(client.Acquire(session, name + "b", 0).result(), pb::ACQUIRE_RESULT_GRANTED);
  std::set<uint64_t> unlisted;
  for (int i = 0; i < 120; ++i) {
    pb::AcquireRequest request = PermitsOf(session, name, 1, 200);
    request.set_value(std::string(kValueBytesMax, 'v'));
    unlisted.insert(Acquire(client, request).grant().token());
  }

  pb::ListLocksRequest request;
  request.set_prefix(name);
  request.set_each_hold(true);
  request.set_whole_name(true);
  do {
    const auto page = client.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
    EXPECT_LE(kFrameHeaderBytes + page.ByteSizeLong(), kClientFrameBytesMax);
    for (const pb::LockRecord& lock : page.locks()) {
      ASSERT_EQ(lock.holds_size(), 1);
      const pb::HoldRecord& hold = lock.holds(0);
      EXPECT_EQ(hold.value().size(), kValueBytesMax);
      EXPECT_EQ(hold.of(), 200u);
      EXPECT_EQ(unlisted.erase(hold.token()), 1u);
      client.Call<pb::ReleaseReply>(Opcode::kRelease,
                                    TestClient::ReleaseOf(session, name, hold.token()));
    }
    request.set_cursor(page.next_cursor());
  } while (request.cursor() != 0);
  EXPECT_TRUE(unlisted.empty());
  EXPECT_EQ(client.Get(name).hold_count(), 0u);
}

// ---- Limits, levels, relays

// Many short names make a small request, but a large log entry that is expensive to apply.
TEST_F(SharedLocks, EachNameOfARequestCountsForAdmissionAndForTheSizeOfAnEntry) {
  Start(1, [](NodeOptions& options) {
    options.pending_command_bytes_max = 4'000;
    options.batch_bytes_max = 8'000;
  });
  TestClient client(*env_, 1);
  Session session = client.Open();
  const auto request_for = [&session](char prefix) {
    pb::AcquireRequest request = TestClient::AcquireOf(session, std::string(1, prefix), 0);
    for (int i = 0; i < 60; ++i) {
      Also(&request, prefix + std::to_string(i), pb::LOCK_MODE_EXCLUSIVE);
    }
    return request;
  };
  env_->HoldDisk(1);
  std::vector<uint32_t> ids;
  // The other requests queue up while the first is being written.
  for (const char prefix : {'a', 'b', 'c', 'd'}) {
    const pb::AcquireRequest request = request_for(prefix);
    EXPECT_LT(request.ByteSizeLong(), 800u);
    ids.push_back(client.Send(Opcode::kAcquire, request));
    env_->Settle();
  }
  const std::optional<Received> refused = client.ReplyTo(ids[3]);
  ASSERT_TRUE(refused.has_value()) << "three times 800 bytes would have been admitted";
  EXPECT_EQ(refused->As<pb::Error>().code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  const size_t before = env_->log(1).size();
  env_->ReleaseDisk(1);
  env_->Settle();
  EXPECT_EQ(env_->log(1).size(), before + 3) << "each in an entry of its own";
}

TEST_F(SharedLocks, AnyNodeServesSimpleClients) {
  Start(3);
  const int follower = OtherThan(leader_);
  TestClient client(*env_, follower, TestClient::Simple{});
  TestClient waiter(*env_, follower, TestClient::Simple{});
  Session session = client.Open();
  Session waiting = waiter.Open();
  pb::AcquireRequest request = RequestFor(session, "b", pb::LOCK_MODE_SHARED);
  Also(&request, "a", pb::LOCK_MODE_EXCLUSIVE);
  const uint64_t acquire_id = session.sequence;
  ASSERT_EQ(Acquire(client, request).result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_EQ(
      client.Call<pb::SetValueReply>(Opcode::kSetValue, ValueOf(session, acquire_id, "v")).result(),
      pb::SET_VALUE_RESULT_DONE);
  EXPECT_EQ(client.Get("b").holds(0).value(), "v");
  EXPECT_EQ(client.Get("b").holds(0).mode(), pb::LOCK_MODE_SHARED);

  const uint32_t queued = waiter.Send(Opcode::kAcquire, TestClient::AcquireOf(waiting, "b", -1));
  env_->RunFor(100);
  EXPECT_TRUE(waiter.Receive().empty()) << "it still waits";
  EXPECT_EQ(GetWithQueue(client, "b", 10).queue(0).session_id(), waiting.id);
  client.Call<pb::ReleaseReply>(Opcode::kRelease, ReleaseOf(session, acquire_id));
  env_->RunFor(100);
  const std::optional<Received> reply = waiter.ReplyTo(queued);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->As<pb::AcquireReply>().result(), pb::ACQUIRE_RESULT_GRANTED);
  EXPECT_TRUE(client.Receive().empty()) << "answers only";
}

}  // namespace
}  // namespace lockd::node
