// Lists of locks and sessions do a bounded amount of work in each loop iteration. The tests count
// the work: a cursor is a position in the node's table, so it shows how many records a page
// examined.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/policy_wire.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class ListBudget : public ::testing::Test {
 protected:
  static constexpr uint64_t kScannedPerPageMax = 4'096;  // if the policy may hide locks
  static constexpr size_t kPendingReadsMax = 200;

  // The principal "reader" may read 1,000 prefixes, from "team0/" to "team999/".
  ListBudget() {
    env_.StartAll();
    env_.AwaitLeader();
    Policy policy{.rules = {{{"admin"}, {Verb::kLock, Verb::kRead, Verb::kPolicy}, {""}},
                            {{"reader"}, {Verb::kRead}, {}}}};
    for (int i = 0; i < 1'000; ++i) policy.rules[1].names.push_back(absl::StrCat("team", i, "/"));
    pb::SetPolicyRequest request;
    FillPolicy(policy, request.mutable_policy());
    As("admin").Call<pb::SetPolicyReply>(Opcode::kSetPolicy, request);
  }

  TestClient As(const std::string& principal) {
    pb::ClientHello hello;
    hello.set_features(kClientFeatureDenials);
    TestClient client(env_, 1, {.is_encrypted = true, .certificate_name = principal}, hello);
    client.Receive();  // Discards the node's hello.
    return client;
  }

  // Acquires `count` locks. The reader may read one in 10,000 of them.
  void AcquireLocks(int count) {
    TestClient admin = As("admin");
    TestClient::Session session = admin.Open(600'000);
    for (int i = 1; i <= count; ++i) {
      const std::string name =
          i % 10'000 == 0 ? absl::StrCat("team", i / 10'000, "/a") : absl::StrCat("teams/", i);
      admin.Send(Opcode::kAcquire, TestClient::AcquireOf(session, name, /*wait_ms=*/0));
      if (i % 200 != 0) continue;
      env_.Settle();
      admin.Receive();
    }
    env_.Settle();
    ASSERT_EQ(env_.node(1).database().lock_count(), static_cast<uint64_t>(count));
  }

  // Runs the node until it is idle. Returns the replies to `client`, grouped by loop iteration.
  std::vector<std::vector<Received>> RepliesByIteration(TestClient& client) {
    std::vector<std::vector<Received>> groups;
    const auto collect = [&](int /*node*/) { groups.push_back(client.Receive()); };
    env_.after_turn = collect;
    env_.Settle();
    env_.after_turn = {};
    collect(1);
    return groups;
  }

  NodeEnv env_{1, [](NodeOptions& options) {
                 options.peer_features |= kPeerFeatureOnlyTls;
                 options.pending_reads_max = kPendingReadsMax;
               }};
};

TEST_F(ListBudget, APageExaminesABoundedNumberOfLocks) {
  constexpr uint64_t kLockCount = 100'000;
  AcquireLocks(kLockCount);
  TestClient reader = As("reader");
  std::multiset<std::string> readable;
  for (int team = 1; team <= 10; ++team) readable.insert(absl::StrCat("team", team, "/a"));
  for (const bool each_hold : {false, true}) {
    pb::ListLocksRequest request;
    request.set_each_hold(each_hold);
    std::multiset<std::string> names;
    do {
      const auto page = reader.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
      const uint64_t end = page.next_cursor() == 0 ? kLockCount : page.next_cursor();
      ASSERT_GT(end, request.cursor());
      EXPECT_LE(end - request.cursor(), kScannedPerPageMax);
      for (const pb::LockRecord& lock : page.locks()) names.insert(lock.lock_id());
      request.set_cursor(page.next_cursor());
    } while (request.cursor() != 0);
    EXPECT_EQ(names, readable);
  }
}

TEST_F(ListBudget, ASmallFolderBesideManyLocksTakesOnePage) {
  AcquireLocks(100'000);
  for (const char* const principal : {"admin", "reader"}) {
    TestClient client = As(principal);
    pb::ListLocksRequest request;
    request.set_prefix("team7/");
    for (const bool each_hold : {false, true}) {
      request.set_each_hold(each_hold);
      const auto page = client.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
      EXPECT_EQ(page.next_cursor(), 0U);
      ASSERT_EQ(page.locks_size(), 1);
      EXPECT_EQ(page.locks(0).lock_id(), "team7/a");
    }
    request.set_each_hold(false);
    request.set_as_folder(true);
    const auto page = client.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
    EXPECT_EQ(page.next_cursor(), 0U);
    EXPECT_EQ(page.folder().locks(), 1U);
  }
}

TEST_F(ListBudget, ClosedLocksBesideManyOthersTakeOnePage) {
  AcquireLocks(100'000);
  TestClient admin = As("admin");
  TestClient::Session session = admin.Open(600'000);
  for (const char* const name : {"report/done/1", "running"}) {
    pb::AcquireRequest acquire = TestClient::AcquireOf(session, name, /*wait_ms=*/0);
    acquire.set_at_least_ms(3'600'000);
    const auto grant = admin.Call<pb::AcquireReply>(Opcode::kAcquire, acquire);
    if (acquire.name() != "running") admin.Release(session, name, grant.grant().token());
  }
  pb::ListLocksRequest request;
  request.set_only_closed(true);
  const auto page = admin.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
  EXPECT_EQ(page.next_cursor(), 0U);
  ASSERT_EQ(page.locks_size(), 1);
  EXPECT_EQ(page.locks(0).lock_id(), "report/done/1");
}

TEST_F(ListBudget, TheCursorOfAPartialListDoesNotRevealHiddenFolders) {
  AcquireLocks(10'000);
  TestClient reader = As("reader");
  pb::ListLocksRequest request;
  request.set_only_closed(true);
  const auto page = reader.Call<pb::ListLocksReply>(Opcode::kListLocks, request);
  EXPECT_EQ(page.locks_size(), 0);
  EXPECT_EQ(page.next_cursor(), kScannedPerPageMax);
}

TEST_F(ListBudget, FoldersAndTimelinesAreReadInBoundedSteps) {
  constexpr uint64_t kLockCount = 20'000;
  AcquireLocks(kLockCount);
  TestClient reader = As("reader");
  pb::ListLocksRequest folder;
  folder.set_as_folder(true);
  const auto page = reader.Call<pb::ListLocksReply>(Opcode::kListLocks, folder);
  EXPECT_GT(page.next_cursor(), 0U);
  EXPECT_LE(page.next_cursor(), kScannedPerPageMax);

  pb::GetLockRequest timeline;
  timeline.set_name("team1/a");
  timeline.set_events_max(10);
  const auto newest = reader.Call<pb::GetLockReply>(Opcode::kGetLock, timeline);
  EXPECT_EQ(newest.events_size(), 1);
  EXPECT_NE(newest.events_next_index(), 0U);

  for (int i = 0; i < 3; ++i) {
    reader.Send(Opcode::kListLocks, folder);
    reader.Send(Opcode::kGetLock, timeline);
  }
  size_t total = 0;
  for (const std::vector<Received>& replies : RepliesByIteration(reader)) {
    EXPECT_LE(replies.size(), 1U);
    total += replies.size();
  }
  EXPECT_EQ(total, 6U);
}

TEST_F(ListBudget, PipelinedListsOfLocksAreSpreadOverIterations) {
  AcquireLocks(10'000);
  TestClient reader = As("reader");
  for (const bool is_stale : {false, true}) {
    pb::ListLocksRequest request;
    request.set_stale(is_stale);
    for (int i = 0; i < 20; ++i) reader.Send(Opcode::kListLocks, request);
    size_t total = 0;
    for (const std::vector<Received>& replies : RepliesByIteration(reader)) {
      EXPECT_LE(replies.size(), 1u) << "each page examines 4,096 locks";
      total += replies.size();
      for (const Received& reply : replies) {
        ASSERT_FALSE(reply.is_error());
        EXPECT_EQ(reply.As<pb::ListLocksReply>().next_cursor(), kScannedPerPageMax);
      }
    }
    EXPECT_EQ(total, 20u);
  }
}

TEST_F(ListBudget, PipelinedListsOfSessionsAreSpreadOverIterations) {
  TestClient admin = As("admin");
  for (int i = 0; i < 500; ++i) admin.Open(600'000);
  TestClient reader = As("reader");
  for (int i = 0; i < 20; ++i) reader.Send(Opcode::kListSessions, pb::ListSessionsRequest());
  size_t total = 0;
  for (const std::vector<Received>& replies : RepliesByIteration(reader)) {
    EXPECT_LE(replies.size(), 2u) << "each page builds and discards 500 records";
    total += replies.size();
  }
  EXPECT_EQ(total, 20u);
}

TEST_F(ListBudget, AListDoesNotWaitForAllListsOfAnotherConnection) {
  AcquireLocks(10'000);
  TestClient greedy = As("reader");
  TestClient modest = As("reader");
  for (int i = 0; i < 100; ++i) greedy.Send(Opcode::kListLocks, pb::ListLocksRequest());
  const uint32_t request = modest.Send(Opcode::kListLocks, pb::ListLocksRequest());
  size_t answered_before = 100;
  env_.after_turn = [&](int /*node*/) {
    if (modest.ReplyTo(request)) answered_before = greedy.Receive().size();
  };
  env_.Settle();
  env_.after_turn = {};
  EXPECT_LE(answered_before, 2u);
}

TEST_F(ListBudget, TheNumberOfDeferredListsIsLimited) {
  AcquireLocks(10'000);
  TestClient reader = As("reader");
  pb::ListLocksRequest request;
  request.set_stale(true);
  // The first is answered at once, and the last three exceed the limit.
  for (size_t i = 0; i < 1 + kPendingReadsMax + 3; ++i) reader.Send(Opcode::kListLocks, request);
  env_.Settle();
  const std::vector<Received> replies = reader.Receive();
  const auto is_refusal = [](const Received& reply) {
    return reply.is_error() && reply.As<pb::Error>().code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED;
  };
  EXPECT_EQ(replies.size(), 1 + kPendingReadsMax + 3);
  EXPECT_EQ(std::count_if(replies.begin(), replies.end(), is_refusal), 3);
}

TEST_F(ListBudget, AFullQueueHasRoomForTheFirstReadOfAnotherConnection) {
  AcquireLocks(10'000);
  TestClient greedy = As("reader");
  TestClient modest = As("reader");
  pb::ListLocksRequest request;
  request.set_stale(true);
  for (size_t i = 0; i < 2 * kPendingReadsMax; ++i) greedy.Send(Opcode::kListLocks, request);
  EXPECT_EQ(modest.Call<pb::ListLocksReply>(Opcode::kListLocks, request).next_cursor(),
            kScannedPerPageMax);
}

TEST_F(ListBudget, DeferredListsOfAClosedConnectionAreDropped) {
  AcquireLocks(10'000);
  TestClient reader = As("reader");
  for (int i = 0; i < 100; ++i) reader.Send(Opcode::kListLocks, pb::ListLocksRequest());
  reader.Disconnect();
  const int64_t before = env_.turns(1);
  env_.Settle();
  EXPECT_LE(env_.turns(1) - before, 3);
}

}  // namespace
}  // namespace lockd::node
