#include "server/node/clients/requests/group_commit.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/state/command.h"

namespace lockd::node {
namespace {

using raft::Index;
using raft::Term;

constexpr int64_t kTimeLeftMs = 10'000;

NodeOptions SmallOptions() {
  NodeOptions options;
  options.batch_bytes_max = 1'000;
  options.pending_command_bytes_max = 1'000;
  options.uncommitted_bytes_max = 1'500;
  return options;
}

state::Command AcquireOf(uint64_t sequence, size_t name_bytes = 10) {
  state::Acquire acquire;
  acquire.mutation = {.session = SessionId{1},
                      .epoch = ConnectionEpoch{1},
                      .sequence = Sequence{sequence},
                      .acknowledged_through = {},
                      .acknowledged_acquires = {}};
  acquire.name = std::string(name_bytes, 'n');
  return acquire;
}

RequestRef RequestOf(uint32_t id) {
  return {.connection = ConnectionId{1},
          .request_id = id,
          .opcode = Opcode::kAcquire,
          .is_counted = true,
          .session = {},
          .target = {}};
}

KeepAliveRef KeepAliveOf(uint32_t id) {
  return {RequestOf(id), id};
}

state::KeepAlives::One OneOf(uint64_t session, uint64_t epoch = 1, size_t acknowledged = 0) {
  return {.session = SessionId{session},
          .epoch = ConnectionEpoch{epoch},
          .acknowledged_acquires = std::vector<Sequence>(acknowledged, Sequence{1})};
}

uint32_t RequestIdOf(const Waiter& waiter) {
  return std::get<RequestRef>(waiter).request_id;
}

TEST(GroupCommit, PutsEverythingThatWaitsIntoOneEntryInOrder) {
  GroupCommit group(NodeOptions{});
  KeepAliveCollector keep_alives;
  for (uint32_t i = 1; i <= 5; ++i) group.Add(AcquireOf(i), 100, RequestOf(i));
  const GroupCommit::Draft draft = group.Take(keep_alives, WallTime{77});
  const auto batch = state::DecodeBatch(draft.payload);
  ASSERT_TRUE(batch.ok()) << batch.status();
  EXPECT_EQ(batch->wall_time, WallTime{77});
  ASSERT_EQ(batch->commands.size(), 5u);
  ASSERT_EQ(draft.waiters.size(), 5u);
  for (uint32_t i = 0; i < 5; ++i) {
    EXPECT_EQ(std::get<state::Acquire>(batch->commands[i]).mutation.sequence, Sequence{i + 1});
    EXPECT_EQ(RequestIdOf(draft.waiters[i]), i + 1);
  }
  EXPECT_TRUE(group.empty());
  EXPECT_EQ(group.pending_bytes(), 0u);
}

TEST(GroupCommit, KeepAlivesGoFirst) {
  GroupCommit group(NodeOptions{});
  KeepAliveCollector keep_alives;
  group.Add(AcquireOf(1), 100, RequestOf(1));
  ASSERT_TRUE(keep_alives.Add(OneOf(9), KeepAliveOf(2), kTimeLeftMs));
  const GroupCommit::Draft draft = group.Take(keep_alives, WallTime{0});
  const auto batch = state::DecodeBatch(draft.payload);
  ASSERT_TRUE(batch.ok());
  ASSERT_EQ(batch->commands.size(), 2u);
  EXPECT_TRUE(std::holds_alternative<state::KeepAlives>(batch->commands[0]));
  EXPECT_TRUE(std::holds_alternative<KeepAliveRefs>(draft.waiters[0]));
  EXPECT_EQ(RequestIdOf(draft.waiters[1]), 1u);
}

TEST(GroupCommit, KeepAlivesThatFillEntriesAlternateWithCommands) {
  GroupCommit group(SmallOptions());
  KeepAliveCollector keep_alives;
  // The replies to each session weigh more than an entry, and so does each command.
  for (uint32_t id = 1; id <= 3; ++id) {
    for (int i = 0; i < 100; ++i)
      ASSERT_TRUE(keep_alives.Add(OneOf(id), KeepAliveOf(id), kTimeLeftMs));
    group.Add(AcquireOf(id), 100, RequestOf(id), /*clean_up_bytes=*/1'000);
  }
  for (uint32_t id = 1; id <= 3; ++id) {
    const GroupCommit::Draft first = group.Take(keep_alives, WallTime{0});
    ASSERT_EQ(first.waiters.size(), 1u);
    ASSERT_TRUE(std::holds_alternative<KeepAliveRefs>(first.waiters[0]));
    const GroupCommit::Draft second = group.Take(keep_alives, WallTime{0});
    ASSERT_EQ(second.waiters.size(), 1u);
    ASSERT_TRUE(std::holds_alternative<RequestRef>(second.waiters[0]));
    EXPECT_EQ(RequestIdOf(second.waiters[0]), id);
  }
  EXPECT_TRUE(group.empty());
  EXPECT_TRUE(keep_alives.empty());
}

TEST(GroupCommit, LeavesWhatIsTooMuchForOneEntryForTheNext) {
  GroupCommit group(SmallOptions());
  KeepAliveCollector keep_alives;
  for (uint32_t i = 1; i <= 4; ++i) group.Add(AcquireOf(i, 300), 400, RequestOf(i));
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 2u);
  EXPECT_EQ(group.pending_bytes(), 800u);
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 2u);
  EXPECT_TRUE(group.empty());
}

// Otherwise an entry of many closes would be a long turn, wherever it is applied.
TEST(GroupCommit, WhatACommandCleansUpTakesRoomInItsEntry) {
  GroupCommit group(SmallOptions());
  KeepAliveCollector keep_alives;
  for (uint32_t i = 1; i <= 5; ++i) {
    group.Add(AcquireOf(i), 100, RequestOf(i), /*clean_up_bytes=*/400);
  }
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 2u);
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 2u);
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 1u);
  EXPECT_TRUE(group.empty());
}

TEST(GroupCommit, TakesACommandThatAloneIsLargerThanABatch) {
  GroupCommit group(SmallOptions());
  KeepAliveCollector keep_alives;
  group.Add(AcquireOf(1, 1'024), 5'000, RequestOf(1));
  EXPECT_EQ(group.Take(keep_alives, WallTime{0}).waiters.size(), 1u);
}

TEST(GroupCommit, WithNothingToSayMakesATimeEntry) {
  GroupCommit group(NodeOptions{});
  KeepAliveCollector keep_alives;
  const auto batch = state::DecodeBatch(group.Take(keep_alives, WallTime{5}).payload);
  ASSERT_TRUE(batch.ok());
  EXPECT_TRUE(batch->commands.empty());
}

TEST(GroupCommit, ShedsNewWorkFirstThenWindDownNeverItsOwn) {
  GroupCommit group(SmallOptions());
  group.Add(AcquireOf(1), 900, RequestOf(1));
  EXPECT_TRUE(group.Admits(Admission::kNewWork, 100, 0));
  EXPECT_FALSE(group.Admits(Admission::kNewWork, 101, 0)) << "pending bytes";
  EXPECT_TRUE(group.Admits(Admission::kWindDown, 101, 0));
  EXPECT_FALSE(group.Admits(Admission::kWindDown, 1'101, 0));
  EXPECT_TRUE(group.Admits(Admission::kAlways, 1'000'000, 0));
  EXPECT_FALSE(group.Admits(Admission::kNewWork, 100, 501)) << "uncommitted bytes";
  EXPECT_TRUE(group.Admits(Admission::kWindDown, 100, 501));
  EXPECT_FALSE(group.Admits(Admission::kWindDown, 100, 2'001));
}

TEST(KeepAliveCollector, TheFirstIsDueAtOnceAndAFewAfterItWaitForCompany) {
  KeepAliveCollector keep_alives;
  const LocalTime now{100};
  keep_alives.OnTime(now);
  EXPECT_EQ(keep_alives.NextWakeup(), kNeverLocal);
  ASSERT_TRUE(keep_alives.Add(OneOf(1), KeepAliveOf(1), kTimeLeftMs));
  EXPECT_LE(keep_alives.NextWakeup(), now);
  EXPECT_EQ(keep_alives.Take(100'000).command.sessions.size(), 1u);
  EXPECT_EQ(keep_alives.NextWakeup(), kNeverLocal);
  for (uint64_t session = 1; session <= KeepAliveCollector::kBurst; ++session) {
    ASSERT_TRUE(keep_alives.Add(OneOf(session), KeepAliveOf(2), kTimeLeftMs));
    const bool has_company = session == KeepAliveCollector::kBurst;
    ASSERT_EQ(keep_alives.NextWakeup(),
              has_company ? now : AddMs(now, KeepAliveCollector::kPauseMs));
  }
}

// L-16
TEST(KeepAliveCollector, OneSlotPerSessionAnswersAll) {
  KeepAliveCollector keep_alives;
  ASSERT_TRUE(keep_alives.Add(OneOf(1, 3, 2), KeepAliveOf(1), kTimeLeftMs));
  ASSERT_TRUE(keep_alives.Add(OneOf(1, 4, 1), KeepAliveOf(2), kTimeLeftMs));
  const KeepAliveCollector::Taken taken = keep_alives.Take(100'000);
  ASSERT_EQ(taken.command.sessions.size(), 1u);
  EXPECT_EQ(taken.command.sessions[0].epoch, ConnectionEpoch{4}) << "the current binding's";
  EXPECT_EQ(taken.command.sessions[0].acknowledged_acquires.size(), 3u);
  EXPECT_EQ(taken.waiters.size(), 2u);
}

TEST(KeepAliveCollector, ASlotHoldsABoundedNumberOfAcknowledgements) {
  KeepAliveCollector keep_alives;
  ASSERT_TRUE(keep_alives.Add(OneOf(1, 1, 1'000), KeepAliveOf(1), kTimeLeftMs));
  EXPECT_FALSE(keep_alives.Add(OneOf(1, 1, 25), KeepAliveOf(2), kTimeLeftMs));
  EXPECT_TRUE(keep_alives.Add(OneOf(1, 1, 24), KeepAliveOf(3), kTimeLeftMs));
}

TEST(KeepAliveCollector, SessionsThatFloodGoAfterTheOthers) {
  KeepAliveCollector keep_alives;
  for (uint64_t session = 1; session <= 20; ++session) {
    for (uint32_t i = 0; i < 100; ++i)
      ASSERT_TRUE(keep_alives.Add(OneOf(session), KeepAliveOf(i), kTimeLeftMs));
  }
  ASSERT_TRUE(keep_alives.Add(OneOf(21), KeepAliveOf(1), kTimeLeftMs));
  KeepAliveCollector::Taken taken = keep_alives.Take(4'000);
  EXPECT_EQ(taken.command.sessions.at(0).session, SessionId{21});
  ASSERT_TRUE(keep_alives.Add(OneOf(20), KeepAliveOf(100), kTimeLeftMs));
  size_t replies = taken.waiters.size();
  replies += keep_alives.Take(4'000).waiters.size();
  replies += keep_alives.TakeAllWaiters().size();
  EXPECT_EQ(replies, 2'002u);
  EXPECT_TRUE(keep_alives.empty());
}

TEST(KeepAliveCollector, WhatDoesNotFitIsDueAtOnce) {
  KeepAliveCollector keep_alives;
  for (uint64_t session = 1; session <= 10; ++session) {
    ASSERT_TRUE(keep_alives.Add(OneOf(session), KeepAliveOf(1), kTimeLeftMs));
  }
  keep_alives.OnTime(LocalTime{0});
  EXPECT_EQ(keep_alives.Take(100).command.sessions.size(), 4u);
  EXPECT_EQ(keep_alives.NextWakeup(), LocalTime{0});
  ASSERT_TRUE(keep_alives.Add(OneOf(10), KeepAliveOf(2), kTimeLeftMs));
  const KeepAliveCollector::Taken rest = keep_alives.Take(100'000);
  EXPECT_EQ(rest.command.sessions.size(), 6u);
  ASSERT_EQ(rest.waiters.size(), 7u);
  EXPECT_EQ(rest.waiters[0].place, 0u);
  EXPECT_EQ(rest.waiters[5].place, 5u);
  EXPECT_EQ(rest.waiters[6].place, 5u) << "still one slot";
}

TEST(PendingRequests, AnswersTheEntryThatWasProposedHere) {
  PendingRequests pending;
  pending.Add({.term = Term{2}, .index = Index{5}, .waiters = {RequestOf(1)}, .at = LocalTime(50)});
  pending.Add({.term = Term{2}, .index = Index{7}, .waiters = {RequestOf(2), Nobody{}}});
  std::vector<Waiter> superseded;
  EXPECT_FALSE(pending.Take(Term{2}, Index{4}, &superseded));
  EXPECT_EQ(pending.Take(Term{2}, Index{5}, &superseded).value().at, LocalTime(50));
  EXPECT_FALSE(pending.Take(Term{2}, Index{6}, &superseded));
  EXPECT_EQ(pending.Take(Term{2}, Index{7}, &superseded).value().waiters.size(), 2u);
  EXPECT_TRUE(superseded.empty());
}

TEST(PendingRequests, AnotherLeadersEntrySupersedes) {
  PendingRequests pending;
  pending.Add({.term = Term{2}, .index = Index{5}, .waiters = {RequestOf(1)}});
  std::vector<Waiter> superseded;
  EXPECT_FALSE(pending.Take(Term{3}, Index{5}, &superseded));
  ASSERT_EQ(superseded.size(), 1u);
  EXPECT_EQ(RequestIdOf(superseded[0]), 1u);
  EXPECT_TRUE(pending.TakeAll().empty());
}

}  // namespace
}  // namespace lockd::node
