// Tests which lock events count as a change of the leader.
#include "tools/lockctl/watch/leader_changes.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace lockd::lockctl {
namespace {

LockEvent EventOf(LockEventKind kind, uint64_t token, uint64_t session = 5) {
  return {.kind = kind, .token = FencingToken(token), .session_id = SessionId(session)};
}

TEST(LeaderChanges, TellsWhoLeadsAndWhenNobodyDoes) {
  LeaderChanges changes;
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kState, 0)));
  EXPECT_FALSE(changes.ChangeOf(EventOf(LockEventKind::kQueued, 0)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kGranted, 7)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kValue, 7)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kReleased, 7)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kGranted, 9)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kEnded, 9)));
}

LockEvent SharedEventOf(LockEventKind kind, uint64_t token, uint64_t session = 5) {
  LockEvent event = EventOf(kind, token, session);
  event.mode = LockMode::kShared;
  return event;
}

TEST(LeaderChanges, ASharedHolderDoesNotLead) {
  LeaderChanges changes;
  LockEvent first = SharedEventOf(LockEventKind::kState, 7);
  first.starts_over = true;
  EXPECT_TRUE(changes.ChangeOf(first).value().token.is_zero());
  EXPECT_FALSE(changes.ChangeOf(SharedEventOf(LockEventKind::kState, 8, 6)));
  EXPECT_FALSE(changes.ChangeOf(SharedEventOf(LockEventKind::kGranted, 9, 7)));
  EXPECT_FALSE(changes.ChangeOf(SharedEventOf(LockEventKind::kValue, 7)));
  EXPECT_FALSE(changes.ChangeOf(SharedEventOf(LockEventKind::kReleased, 7)));
}

TEST(LeaderChanges, AnUpgradeBeginsATermAndADowngradeEndsIt) {
  LeaderChanges changes;
  LockEvent granted = SharedEventOf(LockEventKind::kGranted, 7);
  granted.value = "here";
  EXPECT_FALSE(changes.ChangeOf(granted));
  EXPECT_EQ(changes.ChangeOf(EventOf(LockEventKind::kConverted, 8)).value().value, "here");
  EXPECT_TRUE(
      changes.ChangeOf(SharedEventOf(LockEventKind::kConverted, 8)).value().token.is_zero());
  EXPECT_FALSE(changes.ChangeOf(SharedEventOf(LockEventKind::kReleased, 8)));
}

TEST(LeaderChanges, ALeaderWithANewTokenIsTheSame) {
  LeaderChanges changes;
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kState, 7)));
  EXPECT_FALSE(changes.ChangeOf(EventOf(LockEventKind::kConverted, 8)));
  EXPECT_TRUE(changes.ChangeOf(EventOf(LockEventKind::kReleased, 8)));
}

}  // namespace
}  // namespace lockd::lockctl
